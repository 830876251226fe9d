package metad

import (
	"testing"
	"time"
)

func TestCacheHasNoAbsentRecordsBeforeItsSnapshotEnds(t *testing.T) {
	c := newTestCache(t, CacheConfig[site]{})
	c.wantError("a", ErrNotLoaded)
	must(t, c.open(true, ""))
	must(t, c.send(batch(record("a", "eu")), `{"event":"snapshot","record":`+record("b", "us")+`}`))
	c.wantError("a", ErrNotLoaded)
	c.wantError("missing", ErrNotLoaded)
	_, err := c.All()
	is(t, err, ErrNotLoaded)
	equal(t, c.Status(), Status{})

	must(t, c.send(snapshotEnd(2)))
	c.wantRecords("a=eu b=us")
	c.wantChanges("a:>eu b:>us")
	c.wantError("missing", ErrNotFound)
	equal(t, c.Status(), Status{Loaded: true, Live: true, Records: 2})
}

func TestLogEntryIsAppliedAtOnce(t *testing.T) {
	c := newTestCache(t, CacheConfig[site]{})
	c.load(record("a", "eu"), record("b", "eu"), record("c", "eu"))
	c.changes = nil
	must(t, c.send(change("a", "us", 10, 12, `,"more":true`), change("b", nil, 12, 12, `,"ordinal":1,"more":true`)))
	c.wantRecords("a=eu b=eu c=eu")
	c.wantChanges("")
	must(t, c.send(change("c", "us", 12, 12, `,"ordinal":2,"left":true`)))
	c.wantRecords("a=us")
	c.wantChanges("a:eu>us b:eu> c:eu>")
	equal(t, c.content.position.String(), "m1.aa.1.12,2.10")
}

func TestLostMessagesAreDetected(t *testing.T) {
	first, third := change("a", "us", 10, 11, `,"more":true`), change("a", "us", 11, 11, `,"ordinal":2`)
	for name, messages := range map[string][]string{
		"a change before a change":       {change("a", "us", 11, 12, "")},
		"a change before a progress":     {progress(3, "")},
		"the start of an entry":          {change("a", "us", 11, 11, `,"ordinal":1`)},
		"the middle of an entry":         {first, third},
		"the end of an entry":            {first, change("a", "us", 11, 12, "")},
		"an end and the next start":      {first, change("a", "us", 12, 12, `,"ordinal":1`)},
		"a change before a confirmation": {progress(3, `,"confirmed":"1/1"`)},
	} {
		t.Run(name, func(t *testing.T) {
			c := newTestCache(t, CacheConfig[site]{})
			c.load(record("a", "eu"))
			is(t, c.send(messages...), errMessageLost)
			c.wantRecords("a=eu")
			equal(t, c.content.position.String(), "m1.aa.1.10,2.10")
			equal(t, c.confirmedAt, nil)
		})
	}
	for name, next := range map[string]string{
		"a part of the snapshot":  snapshotEnd(2),
		"the end of the snapshot": change("a", "us", 10, 11, ""),
	} {
		t.Run(name, func(t *testing.T) {
			c := newTestCache(t, CacheConfig[site]{})
			must(t, c.open(true, ""))
			is(t, c.send(batch(record("a", "eu")), next), errMessageLost)
			c.wantError("a", ErrNotLoaded)
		})
	}
}

func TestUnknownEventsAreCountedAndHeartbeatsAreNot(t *testing.T) {
	c := newTestCache(t, CacheConfig[site]{})
	c.load()
	must(t, c.send(`{"event":"heartbeat"}`, `{"event":"later","position":7}`, progress(3, "")))
	equal(t, c.content.position.String(), "m1.aa.1.10,2.20")
}

func TestMalformedMessagesEndTheWatch(t *testing.T) {
	for _, message := range []string{
		``, `{`, `{"event":"change"}`, `{"event":"progress","position":"m2.aa.1.1"}`,
		`{"event":"change","position":"m1.aa.1.x"}`, batch(record("a", "us")), snapshotEnd(2),
	} {
		c := newTestCache(t, CacheConfig[site]{})
		c.load(record("a", "eu"))
		if c.send(message) == nil {
			t.Errorf("the message %q was accepted", message)
		}
		c.wantRecords("a=eu")
	}
}

func TestRepeatedEntryDoesNotMoveARecordBack(t *testing.T) {
	c := newTestCache(t, CacheConfig[site]{})
	c.load(record("a", "eu"))
	must(t, c.send(change("a", "old", 3, 9, "")))
	c.wantRecords("a=eu")
}

func TestReloadServesTheOldRecordsAndThenReportsTheDifferences(t *testing.T) {
	c := newTestCache(t, CacheConfig[site]{})
	c.load(record("same", "eu"), record("gone", "eu"), record("default", ""))
	c.changes = nil
	must(t, c.open(true, ""))
	must(t, c.send(batch(record("same", "eu"), record("new", "us"), record("default", "eu"))))
	c.wantRecords("default= gone=eu same=eu")
	must(t, c.send(snapshotEnd(1)))
	c.wantRecords("default=eu new=us same=eu")
	c.wantChanges("default:>eu gone:eu> new:>us")
}

func TestWatchResumesOnlyWithTheSameDefaults(t *testing.T) {
	for fields, mayResume := range map[string]bool{
		`,"defaultsHash":"h1","kindGeneration":9`: true,
		`,"defaultsHash":"h2","kindGeneration":3`: false,
		`,"kindGeneration":3`:                     true,
		`,"kindGeneration":4`:                     false,
		`,"kindGeneration":2`:                     false,
	} {
		c := newTestCache(t, CacheConfig[site]{})
		c.load()
		if err := c.open(false, fields); (err == nil) != mayResume {
			t.Errorf("the reply with %s gave the error %v", fields, err)
		}
	}
}

func TestCacheIsLiveOnlyWhileACurrentNodeSendsMessages(t *testing.T) {
	c := newTestCache(t, CacheConfig[site]{})
	c.load()
	wantLive := func(want bool, messages ...string) {
		t.Helper()
		must(t, c.send(messages...))
		equal(t, c.Status().Live, want)
	}
	c.pass(1249 * time.Millisecond)
	wantLive(true)
	c.pass(time.Millisecond)
	wantLive(false)
	wantLive(true, `{"event":"heartbeat"}`)
	wantLive(false, `{"event":"heartbeat","staleMs":4520.5}`)
	wantLive(false, `{"event":"heartbeat"}`)
	wantLive(false, progress(2, `,"behind":true`))
	wantLive(true, progress(3, ""))

	must(t, c.open(true, `,"staleMs":5000`))
	wantLive(false, `{"event":"heartbeat"}`, snapshotEnd(0))
	wantLive(true, progress(1, ""))
}

func TestRecordThatDoesNotFitItsTypeIsNotAbsent(t *testing.T) {
	c := newTestCache(t, CacheConfig[site]{})
	c.load(record("a", "eu"), record("b", 1), record("c", 2))
	c.wantError("b", ErrDecode)
	c.wantChanges("a:>eu")
	records, err := c.All()
	is(t, err, ErrDecode)
	equal(t, len(records), 1)
	equal(t, len(c.reports), 1)
	mentions(t, c.reports[0], "2 of 3 records")

	must(t, c.send(change("a", 3, 10, 11, ""), change("a", 4, 11, 12, "")))
	c.wantError("a", ErrDecode)
	c.wantChanges("")
	equal(t, len(c.reports), 3)
	must(t, c.send(change("a", "us", 12, 13, ""), change("b", nil, 13, 14, "")))
	c.wantChanges("a:eu>us")
}
