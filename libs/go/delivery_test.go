package metad

import (
	"strings"
	"testing"
)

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

func TestCacheWithoutARouteIsLiveUntilItsWindowIsFull(t *testing.T) {
	for name, fill := range map[string]func(c *testCache){
		"by messages": func(c *testCache) {
			for c.stream.received < windowMessagesMax {
				equal(t, c.Status().Live, true)
				must(t, c.send(progress(c.stream.received, "")))
			}
		},
		"by bytes": func(c *testCache) {
			must(t, c.send(change("a", strings.Repeat("x", windowBytesMax), 10, 11, "")))
		},
	} {
		t.Log(name)
		c := newTestCache(t, CacheConfig[site]{})
		c.load(record("a", "eu"))
		c.stream.lacksRoute = true
		must(t, c.send(`{"event":"heartbeat"}`))
		equal(t, c.Status().Live, true)
		fill(c)
		equal(t, c.Status().Live, false)
	}
}
