package metad

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"sync"
	"sync/atomic"
	"time"
)

// maxStaleMin is the smallest bound that outlasts an ordinary round trip to the leaders.
const maxStaleMin = 100 * time.Millisecond

var errCallsPending = errors.New("OnChange has not received all records yet")

// CacheConfig configures a [Cache]. All fields are optional.
type CacheConfig[T any] struct {
	// Filter limits the cache to the records that meet its conditions, such as {"cell": "eu-1"} or
	// {"selector": "tier=gold"}. The page docs/reference/filters.md lists the conditions.
	Filter Fields

	// MaxStale makes every read either reflect all writes that were acknowledged, to any client,
	// more than this long ago, or fail with ErrStale. It must be at least 100 ms.
	//
	// The cache asks the leaders for a confirmation three times per bound, and at least every 5 s.
	// It relies on a confirmation for 90% of the bound, which allows for drift between clocks. That
	// time counts from the sending of the request, on the monotonic clock or the wall clock,
	// whichever has advanced more. Reads therefore fail during an election that lasts longer than
	// about half of the bound, and after the process or its machine has been suspended.
	MaxStale time.Duration

	// Reader is the name of the service, under which the cluster registers the cache. WaitForReaders then
	// waits until the cache has a write and OnChange has returned for it, or else until MaxStale has passed.
	// At a limit on registrations, a cache without MaxStale works without its name, and reports that to
	// OnError. One with MaxStale is not ready until there is room.
	//
	// When Run ends, reads begin to fail with ErrStale, and Run tries for 3 s to remove the registration.
	// Call Client.Close before the program closes its connection or exits.
	//
	// Without MaxStale, the cache serves even before it is registered, and waits cover it only afterwards.
	// If its process is killed, waits fail until "metactl reader forget" or a successor removes it.
	Reader string

	// Instance is a name that stays the same when the process restarts, and that no other running cache
	// with this Reader and kind has. The cache then succeeds a killed predecessor without MaxStale.
	// By default, the cache is listed under the name of its host, and succeeds no other.
	Instance string

	// File is the path of a file in which the cache saves its records, readable only by its user.
	// The next cache with this path starts from the file, even without a broker, and then catches up.
	// Until then, its records are as old as the file. With MaxStale, it serves them only once it has
	// caught up. If the client is connected to a broker, the cache first gives a node one attempt to
	// check the file, so call Run and Ready as without a file. Give each cache a path of its own.
	//
	// The cache saves about a second after a change, and when Run returns. Each save writes all
	// records, and is followed by a pause of ten times its duration.
	//
	// A file that cannot be used is reported to OnError, and the cache starts without records. If
	// the file is damaged, or has another version, subject prefix, namespace, kind or filter, the
	// first save renames it to File + ".ignored", in place of any earlier such file. If the file is
	// unreadable or was not written by this package, the cache leaves it alone and saves nothing.
	// If a node says that the file is from another cluster or from before a restore, reads fail
	// with ErrNotLoaded until the cache has reloaded.
	File string

	// OnChange is called for each record that the cache first loads, and then after each change.
	// After a reload, it is called for each record that differs. Applying all calls to an empty map
	// thus gives the records of the cache. Readers see a load or a change before its calls are made, so
	// use WaitForOnChange instead of Ready before you read what the calls build.
	//
	// The calls are made one at a time by Run, and may read the cache. While a call runs, the cache
	// receives no changes. A version of a record that cannot be decoded goes to OnError instead.
	//
	// With MaxStale, the first calls wait for up to 10 s until the cache is confirmed, so that their reads
	// succeed. A later call gets ErrStale whenever any other reader would.
	OnChange func(Change[T])

	// OnChangeWithError can be set in place of OnChange, and its errors go to OnError. A cache with a Reader
	// name also reports a failure to the cluster, until a later call for the same record succeeds. So does
	// one with either function for a record that it cannot decode. See [WaitResult].Failed.
	OnChangeWithError func(Change[T]) error

	// OnChangeWithOrigin can be set in place of OnChangeWithError. It also receives the origin of each change,
	// such as the declared command that made it. A cache that reloads does not receive the changes that it has
	// missed, so do not rely on it for work that must happen after every such command.
	OnChangeWithOrigin func(Change[T], Origin) error

	// SkipChanges lets a cache with OnChange reload when it resumes far behind, which is faster than
	// receiving every change that it has missed. A cache without OnChange always allows that.
	SkipChanges bool

	// OnOpen is called by Run each time that a node accepts the cache's watch. The argument from is
	// "snapshot" or the position at which the watch resumes.
	OnOpen func(node, from string)

	// OnError receives the reason for each interruption of the watch, including denials by the
	// broker, a missing route between accounts, and the errors of the file and of decoding. An error is
	// not repeated while it lasts. The calls are made one at a time. By default, the errors go to
	// the standard logger.
	OnError func(error)
}

// Change describes how a record of a cache has changed.
type Change[T any] struct {
	ID string
	// Before is nil if the record is new to the cache.
	Before *Record[T]
	// After is nil if the record was deleted or no longer matches the filter.
	After *Record[T]
}

// Status describes the condition of a cache.
type Status struct {
	// Loaded is true if the cache has a complete set of records, from the cluster or from its file.
	Loaded bool
	// Live is true while the cache has caught up with a node that sends its heartbeats on time and
	// believes itself to be current. A node takes about 4 s to notice that it is cut off, so only
	// MaxStale gives a guarantee.
	Live bool
	// Records is the number of records in the cache.
	Records int
	// Err is the reason for the latest interruption of the watch, or nil if it has been live since.
	Err error
}

// recordSource says where the records of a cache come from.
type recordSource int

const (
	sourceNone recordSource = iota
	// sourceWithheldFile is a file that is not served until the first attempt to open a watch has ended,
	// because it may be another cluster's.
	sourceWithheldFile
	// sourceFile is a file whose position no node has accepted yet.
	sourceFile
	// sourceForeignFile is a file of another cluster or incarnation. Its records are not served.
	sourceForeignFile
	sourceCluster
)

// Cache is a copy in memory of the records of one kind, which [Cache.Run] keeps up to date. It is
// safe for concurrent use. All readers share the maps, slices and pointers in the records, and must
// not modify them.
//
// Reads do not contact the cluster, so a write reaches the cache shortly after it is acknowledged.
// Use [Lookup] to read your own write. Readers see all changes of a log entry at once, such as
// those of a batch. They see a transaction over several partitions one partition at a time.
//
// While the cluster is unreachable, and during a reload, the cache serves the records that it has.
// Set [CacheConfig].MaxStale if these may not be of any age.
type Cache[T any] struct {
	client *Client
	kind   string
	// filter is the filter of the watch, which includes the kind.
	filter json.RawMessage
	config CacheConfig[T]
	// reader is nil if the cache has no name.
	reader *readerIdentity
	// reported is the position of the cache at its latest report. A wait may have relied on that report,
	// so the cache accepts no older snapshot. Only the goroutine of Run uses this field.
	reported position
	calls    changeCalls[T]
	// file is nil if the cache saves nothing. fileErr is the problem that reading the file has shown.
	file    *cacheFile
	fileErr error
	now     func() instant

	hasRun   atomic.Bool
	reportMu sync.Mutex

	mu sync.RWMutex
	// Only the goroutine of Run changes content and source, so it reads them without the lock.
	content content[T]
	source  recordSource
	// holdsCalls is true until a cache with a bound has made its first calls of OnChange. Only Run changes it too.
	holdsCalls bool
	// revision counts the changes of content.entries.
	revision uint64
	// notifiedRevision is the latest revision whose calls of OnChange have all returned.
	notifiedRevision uint64
	// The cache is live for liveFor after receivedAt.
	receivedAt instant
	liveFor    time.Duration
	// The cache has every write that was acknowledged before confirmedAt, unless that is nil.
	confirmedAt *instant
	watchErr    error
	confirmErr  error
	// isUnregistered is true once a named cache has begun to remove its registration.
	isUnregistered bool
	// runErr is nil until Run returns.
	runErr error
	// isAbandoned is true if Run has returned although its context had not ended.
	isAbandoned bool
	// progressed is closed and replaced whenever await may have a result.
	progressed chan struct{}
}

// NewCache returns a cache of a kind, and reads its file if there is one. Call [Cache.Run] next.
func NewCache[T any](client *Client, kind string, config CacheConfig[T]) (*Cache[T], error) {
	if err := checkName("kind", kind); err != nil {
		return nil, err
	}
	if config.MaxStale != 0 && config.MaxStale < maxStaleMin {
		return nil, fmt.Errorf("%w: MaxStale is %v, but must be at least %v", ErrInvalidArgument, config.MaxStale, maxStaleMin)
	}
	if config.countOnChange() > 1 {
		return nil, fmt.Errorf("%w: only one of OnChange, OnChangeWithError and OnChangeWithOrigin may be set", ErrInvalidArgument)
	}
	if _, hasKind := config.Filter["kind"]; hasKind {
		return nil, fmt.Errorf("%w: the filter must not name a kind", ErrInvalidArgument)
	}
	conditions := Fields{"kind": kind}
	for name, value := range config.Filter {
		conditions[name] = value
	}
	filter, err := json.Marshal(conditions)
	if err != nil {
		return nil, &causedError{ErrInvalidArgument, err}
	}
	reader, err := newReaderIdentity(config.Reader, config.Instance, config.MaxStale)
	if err != nil {
		return nil, err
	}
	c := &Cache[T]{
		client:     client,
		kind:       kind,
		filter:     filter,
		config:     config,
		reader:     reader,
		now:        readClocks,
		holdsCalls: config.MaxStale > 0 && config.hasOnChange(),
		progressed: make(chan struct{}),
	}
	if config.File != "" {
		c.loadFile()
	}
	return c, nil
}

// Run loads the records and keeps them up to date until ctx ends. Call it once. After ctx has
// ended, the records remain readable, within MaxStale if that is set, unless the cache has a Reader name.
// If Run returns for another reason, reads fail with ErrStale.
//
// Run recovers from lost messages, from nodes that fail, freeze or are cut off, and from the loss of
// the broker. It reloads all records after a restore, after the kind's defaults have changed, and if
// the changes that it has missed are no longer stored. A load includes every acknowledged write, and
// therefore needs a leader in each partition. Run keeps trying if the broker denies a subject,
// because the permissions may be corrected.
//
// Run returns the error of ctx, or [ErrClosed] after [Client.Close]. It returns earlier, and also calls
// OnError, if the connection is closed, or if a node rejects the kind or the filter of a cache that has
// no records.
func (c *Cache[T]) Run(ctx context.Context) error {
	if c.hasRun.Swap(true) {
		return errors.New("the cache has already been run")
	}
	err := c.client.lifetime.run(ctx, c.run)
	c.update(func() { c.runErr, c.isAbandoned = err, ctx.Err() == nil })
	return err
}

func (c *Cache[T]) run(ctx context.Context) error {
	if c.fileErr != nil {
		c.report(c.fileErr)
	}
	if c.source != sourceWithheldFile {
		c.notifyFirstContent()
	}
	if c.file != nil {
		defer c.startSaving()()
	}
	defer c.releaseCalls(true)
	defer c.setLive(0)
	return newWatcher(c).run(ctx)
}

func (c *Cache[T]) notifyFirstContent() {
	c.notifyDifferences(nil, c.content.entries)
	c.markNotified()
}

// stopWithholding serves a withheld file, because a node has accepted it or no node can check it.
func (c *Cache[T]) stopWithholding() {
	if c.source == sourceWithheldFile {
		c.update(func() { c.source = sourceFile })
		c.notifyFirstContent()
	}
}

// Ready waits until the cache can be read: it has loaded its records and, with MaxStale, has been
// confirmed. Ready fails if Run returns or ctx ends first. The error then also matches the reason
// for the delay, such as [ErrPermissionDenied].
//
// Ready need not wait for the calls of OnChange; [Cache.WaitForOnChange] does.
func (c *Cache[T]) Ready(ctx context.Context) error {
	return c.await(ctx, func() error {
		// The first calls delay the next confirmation, so reads could fail again right after Ready.
		if err := c.checkReadable(); err != nil || !c.holdsCalls {
			return err
		}
		return errCallsPending
	})
}

// WaitForOnChange waits as [Cache.Ready] does, and then until OnChange has returned for everything that
// the cache contains at that moment. Later changes do not prolong the wait. A callback of the cache must
// not call it, because the callback would wait for itself.
func (c *Cache[T]) WaitForOnChange(ctx context.Context) error {
	if err := c.Ready(ctx); err != nil {
		return err
	}
	return c.awaitNotified(ctx)
}

// awaitNotified waits until OnChange has returned for the current content, and thus for every position
// that the cache has reached before the call.
func (c *Cache[T]) awaitNotified(ctx context.Context) error {
	c.mu.RLock()
	revision := c.revision
	c.mu.RUnlock()
	return c.await(ctx, func() error {
		if c.notifiedRevision < revision {
			return errCallsPending
		}
		return nil
	})
}

// await waits until check, which runs under the lock, returns nil. It fails if Run or ctx ends first.
func (c *Cache[T]) await(ctx context.Context, check func() error) error {
	for {
		c.mu.RLock()
		checkErr, runErr, watchErr, progressed := check(), c.runErr, c.watchErr, c.progressed
		c.mu.RUnlock()
		switch {
		case checkErr == nil:
			return nil
		case runErr != nil:
			return runErr
		case ctx.Err() != nil && watchErr != nil:
			return &causedError{ctx.Err(), watchErr}
		case ctx.Err() != nil:
			return &causedError{ctx.Err(), checkErr}
		}
		select {
		case <-progressed:
		case <-ctx.Done():
		}
	}
}

// Get returns the record with an id. The error is [ErrNotFound] only if the cache has loaded its
// records and none has this id. The other errors are [ErrNotLoaded], [ErrStale] and [ErrDecode].
func (c *Cache[T]) Get(id string) (Record[T], error) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if err := c.checkReadable(); err != nil {
		return Record[T]{}, err
	}
	found, ok := c.content.entries[id]
	if !ok {
		return Record[T]{}, ErrNotFound
	}
	if found.err != nil {
		return Record[T]{}, found.err
	}
	return found.record, nil
}

// All returns the records in no particular order, or fails with [ErrNotLoaded] or [ErrStale]. If
// some records cannot be decoded, it returns the others together with [ErrDecode].
func (c *Cache[T]) All() (records []Record[T], err error) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if err := c.checkReadable(); err != nil {
		return nil, err
	}
	records = make([]Record[T], 0, len(c.content.entries))
	for _, found := range c.content.entries {
		if found.err != nil {
			err = found.err
		} else {
			records = append(records, found.record)
		}
	}
	return records, err
}

// Status returns the current condition of the cache.
func (c *Cache[T]) Status() Status {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return Status{
		Loaded:  c.isLoaded(),
		Live:    c.liveFor > 0 && c.now().since(c.receivedAt) < c.liveFor,
		Records: len(c.content.entries),
		Err:     c.watchErr,
	}
}

func (c *Cache[T]) isLoaded() bool { return c.source == sourceFile || c.source == sourceCluster }

// checkReadable returns the error of a read. The caller holds the lock.
func (c *Cache[T]) checkReadable() error {
	var err error
	switch bound := c.config.MaxStale; {
	case c.source == sourceForeignFile:
		err = fmt.Errorf("%w: its file is from another cluster or from before a restore", ErrNotLoaded)
	case !c.isLoaded():
		err = ErrNotLoaded
	case c.isUnregistered:
		err = fmt.Errorf("%w: it has a Reader name, and has stopped", ErrStale)
	case c.isAbandoned:
		err = fmt.Errorf("%w: it is no longer updated", ErrStale)
	case bound == 0:
		return nil
	case c.confirmedAt == nil:
		err = fmt.Errorf("%w: it has not been confirmed yet", ErrStale)
	default:
		age := c.now().since(*c.confirmedAt)
		if age <= bound-bound/10 {
			return nil
		}
		err = fmt.Errorf("%w: it was last confirmed %v ago, and MaxStale is %v", ErrStale, age.Round(time.Millisecond), bound)
	}
	// The cause is added as text only. It can be a node's NOT_FOUND for a watch, and the caller must
	// not take that for a missing record.
	for _, cause := range []error{c.runErr, c.watchErr, c.confirmErr} {
		if cause != nil {
			return fmt.Errorf("%w: %v", err, cause)
		}
	}
	return err
}

// update makes a change under the lock, and wakes the callers of await.
func (c *Cache[T]) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
	close(c.progressed)
	c.progressed = make(chan struct{})
}

// setLive makes the cache live for the given time from now, or ends its being live if that is zero.
func (c *Cache[T]) setLive(liveFor time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.setLiveLocked(liveFor)
}

func (c *Cache[T]) setLiveLocked(liveFor time.Duration) {
	c.receivedAt, c.liveFor = c.now(), liveFor
	if liveFor > 0 {
		c.watchErr = nil
	}
}

// confirm records that the cache has every write that was acknowledged before the token's time. A
// confirmation stays valid after a reload, because no snapshot is older than the cache: it is either
// linearizable, or a node has chosen it in place of the changes after the cache's position.
func (c *Cache[T]) confirm(token string) {
	sentAt, ok := parseToken(token)
	if !ok || sentAt.monotonic > c.now().monotonic {
		return
	}
	c.update(func() {
		if c.confirmedAt == nil || sentAt.monotonic > c.confirmedAt.monotonic {
			c.confirmedAt = &sentAt
		}
		c.confirmErr = nil
	})
}

func (c *Cache[T]) report(err error) {
	c.reportMu.Lock()
	defer c.reportMu.Unlock()
	if c.config.OnError != nil {
		c.config.OnError(err)
	} else {
		log.Printf("metad: the cache of %s: %v", c.kind, err)
	}
}
