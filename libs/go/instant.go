package metad

import (
	"fmt"
	"time"
)

var processStart = time.Now()

// instant is a reading of the monotonic clock and of the wall clock.
type instant struct{ monotonic, wall time.Duration }

func readClocks() instant {
	now := time.Now()
	return instant{now.Sub(processStart), time.Duration(now.UnixNano())}
}

// since returns the time that has passed on the clock that has advanced more. The monotonic clock
// stops while the machine is suspended, and the wall clock can be set back.
func (i instant) since(earlier instant) time.Duration {
	monotonic, wall := i.monotonic-earlier.monotonic, i.wall-earlier.wall
	if wall > monotonic {
		return wall
	}
	return monotonic
}

// token returns the instant as the token of a request for a confirmation.
func (i instant) token() string { return fmt.Sprintf("%d/%d", i.monotonic, i.wall) }

func parseToken(token string) (i instant, ok bool) {
	_, err := fmt.Sscanf(token, "%d/%d", &i.monotonic, &i.wall)
	return i, err == nil
}
