package metad

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"sort"
	"strings"
	"testing"
	"time"
)

type site struct {
	Cell string `json:"cell"`
}

// testCache is a cache without a connection. The test sends its messages and moves its clocks.
type testCache struct {
	*Cache[site]
	t       *testing.T
	stream  *stream[site]
	clocks  instant
	changes []string
	reports []error
}

func newTestCache(t *testing.T, config CacheConfig[site]) *testCache {
	t.Helper()
	c := &testCache{t: t, clocks: instant{time.Hour, 1000 * time.Hour}}
	config.OnError = func(err error) { c.reports = append(c.reports, err) }
	config.OnChange = func(change Change[site]) {
		c.changes = append(c.changes, change.ID+":"+cellOf(change.Before)+">"+cellOf(change.After))
	}
	cache, err := NewCache(&Client{subjectPrefix: "metad.v1", namespace: "prod"}, "site", config)
	must(t, err)
	c.Cache, cache.now = cache, func() instant { return c.clocks }
	return c
}

func cellOf(record *Record[site]) string {
	if record == nil {
		return ""
	}
	return record.Data.Cell
}

// open begins a watch. The argument has further fields of the node's reply, each after a comma.
func (c *testCache) open(isSnapshot bool, fields string) (err error) {
	var reply openReply
	must(c.t, json.Unmarshal([]byte(`{"node":"n1","heartbeatMs":500`+fields+`}`), &reply))
	c.stream, err = newStream(c.Cache, reply, isSnapshot)
	return err
}

// send delivers messages until one of them fails.
func (c *testCache) send(messages ...string) error {
	for _, message := range messages {
		if err := c.stream.accept([]byte(message)); err != nil {
			return err
		}
	}
	return nil
}

// load delivers a snapshot at the index 10 of the partitions 1 and 2.
func (c *testCache) load(records ...string) {
	c.t.Helper()
	must(c.t, c.open(true, `,"defaultsHash":"h1","kindGeneration":3`))
	must(c.t, c.send(batch(records...), snapshotEnd(1)))
}

func (c *testCache) pass(d time.Duration) {
	c.clocks = instant{c.clocks.monotonic + d, c.clocks.wall + d}
}

// wantRecords compares the cache with a text such as "a=eu b=us".
func (c *testCache) wantRecords(want string) {
	c.t.Helper()
	equal(c.t, describeRecords(c.t, c.Cache), want)
}

// wantChanges compares the calls of OnChange since the last comparison, in any order.
func (c *testCache) wantChanges(want string) {
	c.t.Helper()
	sort.Strings(c.changes)
	equal(c.t, strings.Join(c.changes, " "), want)
	c.changes = nil
}

func (c *testCache) wantError(id string, want error) {
	c.t.Helper()
	_, err := c.Get(id)
	is(c.t, err, want)
	if want != ErrNotFound && errors.Is(err, ErrNotFound) {
		c.t.Fatalf("%v also matches ErrNotFound", err)
	}
}

func describeRecords(t *testing.T, cache *Cache[site]) string {
	t.Helper()
	records, err := cache.All()
	must(t, err)
	var pairs []string
	for _, record := range records {
		pairs = append(pairs, record.ID+"="+record.Data.Cell)
	}
	sort.Strings(pairs)
	return strings.Join(pairs, " ")
}

func record(id string, cell any) string {
	value, _ := json.Marshal(cell)
	return fmt.Sprintf(`{"kind":"site","id":%q,"version":1,"data":{"cell":%s}}`, id, value)
}

func batch(records ...string) string {
	return `{"event":"snapshot-batch","records":[` + strings.Join(records, ",") + `],"position":"m1.aa.1.10"}`
}

func snapshotEnd(messages int) string {
	return fmt.Sprintf(`{"event":"snapshot-end","position":"m1.aa.1.10,2.10","messages":%d}`, messages)
}

// change returns a change in partition 1. A nil cell deletes the record.
func change(id string, cell any, previous, index int, fields string) string {
	after := "null"
	if cell != nil {
		after = record(id, cell)
	}
	return fmt.Sprintf(`{"event":"change","id":%q,"record":%s,"previous":"m1.aa.1.%d","position":"m1.aa.1.%d"%s}`,
		id, after, previous, index, fields)
}

func progress(messages int, fields string) string {
	return fmt.Sprintf(`{"event":"progress","position":"m1.aa.1.10,2.20","messages":%d%s}`, messages, fields)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func is(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got the error %v, want %v", err, want)
	}
}

func mentions(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got the error %v, want one with %q", err, text)
	}
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}
