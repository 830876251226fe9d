package metad

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestReaderIdentity(t *testing.T) {
	long := strings.Repeat("a", 65)
	for _, names := range [][2]string{{"a.b", ""}, {long, ""}, {"a", "pod/1"}, {"a", long}} {
		_, err := NewCache(&Client{}, "site", CacheConfig[site]{Reader: names[0], Instance: names[1]})
		is(t, err, ErrInvalidArgument)
	}
	first := newTestCache(t, CacheConfig[site]{Reader: "a", Instance: "pod.1", MaxStale: time.Second}).reader
	second := newTestCache(t, CacheConfig[site]{Reader: "a"}).reader
	equal(t, *first, readerIdentity{"a", first.ID, "pod.1", true, 1000})
	equal(t, *second, readerIdentity{"a", second.ID, hostInstance(), false, 0})
	equal(t, first.ID == second.ID, false)
}

func TestReaderReportsOnlyWhatItsReadsReturn(t *testing.T) {
	c := newTestCache(t, CacheConfig[site]{Reader: "gateway"})
	const report = `,"report":true`
	for _, messages := range [][]string{
		{batch(record("a", "us")), progress(1, report)},
		{snapshotEnd(0), progress(2, report)},
		{snapshotEnd(0), change("a", "us", 10, 11, `,"more":true`), progress(2, report)},
	} {
		c.load(record("a", "eu"))
		must(t, c.open(true, ""))
		is(t, c.send(messages...), errMessageLost)
		equal(t, c.stream.toReport.isEmpty(), true)
	}
	c.load(record("a", "eu"))
	must(t, c.send(progress(2, report)))
	equal(t, c.stream.toReport.String(), "m1.aa.1.10,2.20")
	must(t, c.send(progress(3, "")))
	equal(t, c.stream.toReport.isEmpty(), true)
}

func TestReaderGoesBackBehindItsReportOnlyAfterARestore(t *testing.T) {
	c := newTestCache(t, CacheConfig[site]{Reader: "gateway"})
	c.load(record("a", "eu"))
	must(t, c.send(progress(2, `,"report":true`)))
	must(t, c.open(true, ""))
	is(t, c.send(batch(record("a", "old")), snapshotEnd(1)), errSnapshotBehind)
	c.wantRecords("a=eu")
	must(t, c.open(true, ""))
	must(t, c.send(batch(record("a", "restored")), strings.Replace(snapshotEnd(1), ".aa.", ".bb.", 1)))
	c.wantRecords("a=restored")
}

func TestReadsFailBeforeTheRegistrationIsRemoved(t *testing.T) {
	b := startBroker(t, routerRole)
	c := runCacheWith(t, b.client(WatchKinds()), CacheConfig[site]{Reader: "gateway", Instance: "pod-1"})
	reads := make(chan error, 10)
	b.serve("watch.prod.site", func(request Fields) string {
		if request["unregister"] != c.reader.ID {
			return b.serveWatch(request)
		}
		_, err := c.Get("a")
		reads <- err
		return `{"error":{"code":"FORBIDDEN"}}`
	})
	must(t, c.Ready(testContext(t)))
	c.client.Close()
	mentions(t, c.reports[len(c.reports)-1], "metactl reader forget -n prod gateway pod-1/"+c.reader.ID[:8])
	is(t, <-reads, ErrStale)
}

func TestWaitKeepsItsPositionAndNamesThePendingReaders(t *testing.T) {
	b := startBroker(t, routerRole)
	ctx, cancel := context.WithCancel(testContext(t))
	defer cancel()
	repeated := make(chan Fields, 1)
	b.serve("watch.prod.site", func(request Fields) string {
		if request["position"] == nil {
			return `{"position":"m1.aa.1.7","reason":"gateway pod/1 is missing",
				"pending":[{"reader":"gateway","instance":"pod/1","state":"missing"}]}`
		}
		repeated <- request
		cancel()
		return ""
	})
	config := WaitConfig{Expect: []string{"gateway"}, AssumeBound: time.Second}
	result, err := b.client(WatchKinds()).WaitForReaders(ctx, "site", config)
	is(t, err, context.Canceled)
	mentions(t, err, "gateway pod/1 is missing")
	equal(t, result.Pending, []PendingReader{{"gateway", "pod/1", "missing"}})
	request := <-repeated
	equal(t, []any{request["position"], request["expect"], request["assumeBoundMs"]}, []any{"m1.aa.1.7", []any{"gateway"}, 1000.0})
	equal(t, request["waitedMs"].(float64) > 0, true)

	_, err = b.client().WaitForReaders(testContext(t), "site", config)
	mentions(t, err, "needs the option WatchKinds")
}

func TestRemovalIsSentAgainWhileNodesAreFrozen(t *testing.T) {
	answered, attempts := errors.New("answered"), atomic.Int32{}
	is(t, resendUntilAnswered(testContext(t), time.Millisecond, func(ctx context.Context) error {
		if attempts.Add(1) == 5 {
			return answered
		}
		<-ctx.Done()
		return ctx.Err()
	}), answered)
}

func TestLimitOnRegistrationsIsReportedOnce(t *testing.T) {
	c := newTestCache(t, CacheConfig[site]{Reader: "job"})
	w := newWatcher(c.Cache)
	for _, isUnnamed := range []bool{true, true, false} {
		w.recordRegistration(isUnnamed, "one name can have 4096")
	}
	w.recordRegistration(false, "")
	equal(t, len(c.reports), 2)
	mentions(t, c.reports[0], "works without its Reader name until there is room to register it: one name")
	mentions(t, c.reports[1], "cannot be read until there is room")
}

func TestWaitRequiresSuccessUnlessFailuresAreAllowed(t *testing.T) {
	b := startBroker(t, routerRole)
	b.serve("watch.prod.site", func(request Fields) string {
		if request["requireSuccess"] == true {
			return `{"done":true}`
		}
		return `{"done":true,"failed":[{"reader":"gateway","instance":"pod/1","failure":"a: no"}]}`
	})
	client := b.client(WatchKinds())
	result, err := client.WaitForReaders(testContext(t), "site", WaitConfig{AllowFailures: true})
	must(t, err)
	equal(t, result.Failed, []FailedReader{{"gateway", "pod/1", "a: no"}})
	result, err = client.WaitForReaders(testContext(t), "site", WaitConfig{})
	must(t, err)
	equal(t, len(result.Failed), 0)
}
