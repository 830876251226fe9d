package metad

import "testing"

func TestAcknowledgementsLackARouteOnlyIfNoneWasDelivered(t *testing.T) {
	for name, c := range map[string]struct {
		acks           ackCounter
		previous, want bool
	}{
		"none was sent":           {ackCounter{}, false, false},
		"all were lost":           {ackCounter{sent: 3, undelivered: 3}, false, true},
		"some were lost":          {ackCounter{sent: 3, undelivered: 2}, false, false},
		"a report may still come": {ackCounter{sent: 1}, true, true},
		"one was delivered":       {ackCounter{sent: 3, sentAtHeartbeat: 3, undelivered: 2}, true, false},
	} {
		t.Run(name, func(t *testing.T) { equal(t, c.acks.recordHeartbeat(c.previous), c.want) })
	}
}
