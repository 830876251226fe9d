package metad

import (
	"testing"
	"time"
)

func TestConfirmationsFallOnStepsOfTheWallClock(t *testing.T) {
	// The Node client has the same step for this interval.
	const interval, step = 2 * time.Second / 3, 221 * time.Millisecond
	for wall := time.Hour; wall < time.Hour+time.Second; wall += 700 * time.Microsecond {
		delay := delayOfNextConfirmation(wall, interval)
		if (wall+delay)%step != 0 || delay > interval || delay <= 2*step {
			t.Fatalf("the request after %v is delayed by %v", wall, delay)
		}
	}
}
