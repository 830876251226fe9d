package metad

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// newReadingCache returns a cache with a bound of one second, whose OnChange reads it and takes callTime.
func newReadingCache(t *testing.T, callTime time.Duration) (*testCache, *[]error) {
	c, reads := newTestCache(t, CacheConfig[site]{MaxStale: time.Second, Reader: "gateway"}), new([]error)
	recordChange := c.config.OnChange
	c.config.OnChange = func(change Change[site]) {
		recordChange(change)
		c.pass(callTime)
		_, err := c.Get(change.ID)
		*reads = append(*reads, err)
	}
	return c, reads
}

func TestFirstCallsCanReadACacheWithABound(t *testing.T) {
	c, reads := newReadingCache(t, 0)
	c.load(record("a", "eu"))
	must(t, c.send(change("a", "us", 10, 11, ""), progress(3, `,"report":true`)))
	equal(t, c.stream.toReport.isEmpty(), true)
	c.sendConfirmation(c.clocks)
	equal(t, *reads, []error{nil, nil})
	equal(t, c.changes, []string{"a:>eu", "a:eu>us"})
	must(t, c.WaitForOnChange(testContext(t)))
}

func TestLongLoadPausesForConfirmations(t *testing.T) {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	c, reads := newReadingCache(t, 300*time.Millisecond)
	c.load(record("a", "eu"), record("b", "eu"), record("c", "eu"), record("d", "eu"))
	c.sendConfirmation(c.clocks)
	is(t, c.WaitForOnChange(ended), errCallsPending)
	c.sendConfirmation(c.clocks)
	must(t, c.WaitForOnChange(ended))
	equal(t, *reads, make([]error, 4))
}

func TestFirstCallsDoNotWaitForEver(t *testing.T) {
	c, reads := newReadingCache(t, 0)
	c.load(record("a", "eu"))
	c.pass(holdMax)
	must(t, c.send(`{"event":"heartbeat"}`, change("b", "eu", 10, 11, "")))
	c.wantChanges("a:>eu b:>eu")
	is(t, (*reads)[0], ErrStale)
}

func TestFailureLastsUntilItsRecordSucceeds(t *testing.T) {
	c, failed := newTestCache(t, CacheConfig[site]{Reader: "gateway"}), errors.New("reload failed")
	c.config.OnChange = nil
	c.config.OnChangeWithError = func(change Change[site]) error {
		if cellOf(change.After) == "bad" {
			return failed
		}
		return nil
	}
	c.load(record("a", "bad"), record("b", "bad"))
	is(t, c.reports[0], failed)
	equal(t, c.calls.describeFailure(), "2 records, such as a: reload failed")
	must(t, c.send(change("a", "eu", 10, 11, ""), change("c", "eu", 11, 12, "")))
	equal(t, c.calls.describeFailure(), "b: reload failed")
	must(t, c.send(change("b", nil, 12, 13, ""), change("d", 7, 13, 14, "")))
	equal(t, strings.HasPrefix(c.calls.describeFailure(), "d: "+ErrDecode.Error()), true)
	must(t, c.send(change("d", nil, 14, 15, "")))
	equal(t, c.calls.describeFailure(), "")

	for at := 0; at <= failedRecordsMax; at++ {
		c.calls.recordOutcome(fmt.Sprint(at), failed)
	}
	equal(t, len(c.calls.failures), failedRecordsMax)
	equal(t, c.calls.describeFailure(), "onChange has failed for over 10000 records")

	c.config.OnChange = func(Change[site]) {}
	_, err := NewCache(c.client, "site", c.config)
	is(t, err, ErrInvalidArgument)
}

func TestFailureIsReportedToTheNode(t *testing.T) {
	b, failures := startBroker(t, routerRole), make(chan any, 1)
	b.serve("watch.prod.site", func(request Fields) string {
		if request["report"] != nil {
			failures <- request["failure"]
		}
		if request["watchId"] != nil {
			for _, message := range []string{batch(record("a", "eu")), snapshotEnd(1), progress(2, `,"report":true`)} {
				b.node.Publish(request["inbox"].(string), []byte(message))
			}
		}
		return `{"node":"n1","heartbeatMs":60000}`
	})
	fail := func(Change[site]) error { return errors.New("reload failed") }
	runCacheWith(t, b.client(WatchKinds()), CacheConfig[site]{Reader: "gateway", OnChangeWithError: fail})
	equal(t, <-failures, any("a: reload failed"))
}

// A program for release 0.9 may write a Change without field names, and compare it.
var _ = Change[site]{"a", nil, nil} == Change[site]{}
