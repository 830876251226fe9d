package metad

import (
	"context"
	"encoding/json"
	"testing"
	"time"
)

// newBoundedCache returns a loaded cache with a bound of one second.
func newBoundedCache(t *testing.T) *testCache {
	c := newTestCache(t, CacheConfig[site]{MaxStale: time.Second})
	c.load(record("a", "eu"))
	return c
}

func (c *testCache) sendConfirmation(sentAt instant) {
	c.t.Helper()
	must(c.t, c.send(progress(c.stream.received, `,"confirmed":"`+sentAt.token()+`"`)))
}

func TestBoundCountsFromTheRequest(t *testing.T) {
	c := newBoundedCache(t)
	c.wantError("a", ErrStale)
	sentAt := c.clocks
	c.pass(900 * time.Millisecond)
	c.sendConfirmation(sentAt)
	c.wantRecords("a=eu")
	c.pass(time.Nanosecond)
	c.wantError("a", ErrStale)
	c.wantError("missing", ErrStale)
}

func TestBoundUsesTheClockThatHasAdvancedMore(t *testing.T) {
	for name, step := range map[string]instant{
		"the machine was suspended":   {0, time.Second},
		"the wall clock was set back": {time.Second, -time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			c := newBoundedCache(t)
			sentAt := c.clocks
			c.sendConfirmation(sentAt)
			c.clocks = instant{sentAt.monotonic + step.monotonic, sentAt.wall + step.wall}
			c.wantError("a", ErrStale)
			c.sendConfirmation(sentAt) // This confirmation has waited in the socket.
			c.wantError("a", ErrStale)
			c.pass(time.Millisecond)
			c.sendConfirmation(c.clocks)
			c.wantRecords("a=eu")
		})
	}
}

func TestOlderAndImpossibleConfirmationsAreIgnored(t *testing.T) {
	c := newBoundedCache(t)
	first := c.clocks
	c.sendConfirmation(instant{first.monotonic + time.Hour, first.wall + time.Hour})
	must(t, c.send(progress(3, `,"confirmed":"nonsense"`)))
	c.wantError("a", ErrStale)
	c.pass(time.Minute)
	c.sendConfirmation(c.clocks)
	c.sendConfirmation(first)
	c.wantRecords("a=eu")
}

func TestMissingWatchIsNotAMissingRecord(t *testing.T) {
	c := newBoundedCache(t)
	newWatcher(c.Cache).recordConfirmationFailure("n1", &Error{Code: "NOT_FOUND", Message: "no such watch"})
	c.wantError("a", ErrStale)
	_, err := c.Get("a")
	mentions(t, err, "no such watch")
}

func TestLastingFailureToConfirmIsReportedOnce(t *testing.T) {
	c := newBoundedCache(t)
	w, denied := newWatcher(c.Cache), &publishDeniedError{"metad.v1.watch.prod"}
	for _, err := range []error{noLeader, denied, denied} {
		w.recordConfirmationFailure("n1", err)
	}
	equal(t, len(c.reports), 1)
	mentions(t, c.reports[0], "denies publishing")
}

func TestReadyWaitsForTheFirstConfirmation(t *testing.T) {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	c := newBoundedCache(t)
	is(t, c.Ready(ended), context.Canceled)
	is(t, c.Ready(ended), ErrStale)
	c.sendConfirmation(c.clocks)
	must(t, c.Ready(ended))
}

func TestWaitForOnChangeCoversEveryCallOfAChangeOrReload(t *testing.T) {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	c, calls := newTestCache(t, CacheConfig[site]{}), 0
	c.config.OnChange = func(Change[site]) {
		calls++
		is(t, c.WaitForOnChange(ended), errCallsPending)
	}
	c.load(record("a", "eu"), record("b", "eu"))
	must(t, c.send(change("a", "us", 10, 11, "")))
	must(t, c.WaitForOnChange(ended))
	c.load()
	must(t, c.WaitForOnChange(ended))
	equal(t, calls, 5)
}

func TestInvalidSettingsAreRejected(t *testing.T) {
	client := &Client{}
	for _, config := range []CacheConfig[site]{
		{MaxStale: 2000}, {MaxStale: -time.Second}, {Filter: Fields{"kind": "other"}}, {Filter: Fields{"a": t.Log}},
	} {
		_, err := NewCache(client, "site", config)
		is(t, err, ErrInvalidArgument)
	}
	for _, name := range []string{"", "a.b", "a b", "*", "a\r\nPUB"} {
		_, err := NewCache(client, name, CacheConfig[site]{})
		is(t, err, ErrInvalidArgument)
		_, err = Lookup[site](context.Background(), client, name, nil)
		is(t, err, ErrInvalidArgument)
		_, err = client.Command(context.Background(), name, nil)
		is(t, err, ErrInvalidArgument)
		_, err = New(nil, name)
		mentions(t, err, "namespace")
	}
}

func TestWhichErrorsCauseAReload(t *testing.T) {
	horizon := json.RawMessage(`{"horizon":{"index":7}}`)
	for _, test := range []struct {
		err error
		// reloadsAfter is the number of errors after which the cache reloads, or 0 for never.
		reloadsAfter int
	}{
		{errMessageLost, 0},
		{&resetError{reason: "SLOW_CONSUMER"}, 0},
		{&resetError{reason: "A_LATER_REASON"}, 0},
		{&Error{Code: "UNKNOWN_KIND"}, 0},
		{&resetError{reason: "DEFAULTS_CHANGED"}, 1},
		{&resetError{reason: "INCARNATION_CHANGED"}, 1},
		{&Error{Code: "INCARNATION_CHANGED"}, 1},
		{&resetError{"POSITION_COMPACTED", true}, 1},
		{&Error{Code: "POSITION_COMPACTED", Details: horizon}, 1},
		{&resetError{reason: "POSITION_COMPACTED"}, compactedMax},
	} {
		c := newTestCache(t, CacheConfig[site]{})
		c.load(record("a", "eu"))
		w := newWatcher(c.Cache)
		for count := 1; count <= compactedMax; count++ {
			equal(t, w.prepareRetry(test.err), true)
			if want := test.reloadsAfter > 0 && count >= test.reloadsAfter; w.needsSnapshot != want {
				t.Errorf("after %d times %v, needsSnapshot is %v", count, test.err, w.needsSnapshot)
			}
		}
		c.wantRecords("a=eu")
	}
}
