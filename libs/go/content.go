package metad

import (
	"fmt"
	"reflect"
	"time"
)

// content is a complete set of records, and the point in the cluster's history that it reflects.
type content[T any] struct {
	entries  map[string]*entry[T]
	position position
	defaults kindDefaults
}

// kindDefaults identifies the defaults that the node filled in when it sent a snapshot. A change
// of the defaults alters records without events.
type kindDefaults struct {
	Hash       string `json:"defaultsHash,omitempty"`
	Generation int64  `json:"kindGeneration,omitempty"`
}

// equals compares the hashes if it can. A file that was saved before release 0.7 has only the generation
// of the kind, which also grows with changes that leave the defaults alone.
func (d kindDefaults) equals(other kindDefaults) bool {
	if d.Hash != "" && other.Hash != "" {
		return d.Hash == other.Hash
	}
	return d.Generation == other.Generation
}

// entry is one version of a record in a cache.
type entry[T any] struct {
	record Record[T]
	// err is set if the record's data does not fit T. lastDecoded is then the version that OnChange
	// has last received, or nil.
	err         error
	lastDecoded *Record[T]
	// wire is kept only by a cache with a file. The file must have the fields that T lacks, because
	// the next release of the program may need them.
	wire *wireRecord
}

// notified returns the record as OnChange knows it. A nil entry stands for a missing record.
func (e *entry[T]) notified() *Record[T] {
	switch {
	case e == nil:
		return nil
	case e.err != nil:
		return e.lastDecoded
	}
	return &e.record
}

// entryChange sets the entry of an id, or removes it if after is nil.
type entryChange[T any] struct {
	id            string
	before, after *entry[T]
	origin        Origin
}

func (c *Cache[T]) newEntry(wire *wireRecord) *entry[T] {
	e := &entry[T]{}
	e.err = decodeRecordInto(wire, &e.record)
	if c.file != nil {
		// The copy lets the garbage collector free the message, which has many other records.
		kept := *wire
		kept.Data = append([]byte(nil), wire.Data...)
		e.wire = &kept
	}
	return e
}

// replace installs a complete snapshot.
func (c *Cache[T]) replace(snapshot content[T], liveFor time.Duration) {
	previous := c.content.entries
	c.update(func() {
		c.content, c.source = snapshot, sourceCluster
		c.revision++
		c.setLiveLocked(liveFor)
	})
	c.notifyDifferences(previous, snapshot.entries)
	c.markNotified()
}

// apply makes all changes of one log entry at once.
func (c *Cache[T]) apply(changes []entryChange[T], reached position) {
	c.mu.Lock()
	for i, change := range changes {
		changes[i].before = c.content.entries[change.id]
		if change.after == nil {
			delete(c.content.entries, change.id)
		} else {
			c.content.entries[change.id] = change.after
		}
	}
	c.content.position.advance(reached)
	c.revision++
	c.mu.Unlock()

	for _, change := range changes {
		if err := c.notify(change); err != nil {
			c.report(err)
		}
	}
	c.markNotified()
}

// markNotified records that OnChange has returned for all changes of the content, unless calls are held.
func (c *Cache[T]) markNotified() {
	if len(c.calls.held) == 0 {
		c.update(func() { c.notifiedRevision = c.revision })
	}
}

// advance records that no change up to a position is missing.
func (c *Cache[T]) advance(reached position) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.content.position.advance(reached)
}

// notifyDifferences calls OnChange for each record that a load has added, changed or removed.
func (c *Cache[T]) notifyDifferences(previous, current map[string]*entry[T]) {
	for id, before := range previous {
		if current[id] == nil {
			_ = c.notify(entryChange[T]{id: id, before: before}) // A removal has nothing to decode.
		}
	}
	var lastErr error
	failures := 0
	for id, after := range current {
		if before := previous[id]; after.err != nil || !isSameRevision(before.notified(), &after.record) {
			if err := c.notify(entryChange[T]{id: id, before: before, after: after}); err != nil {
				lastErr = err
				failures++
			}
		}
	}
	if failures > 0 {
		c.report(fmt.Errorf("%w (%d of %d records cannot be decoded)", lastErr, failures, len(current)))
	}
}

// notify calls OnChange. If the new version of the record cannot be decoded, it returns that error.
func (c *Cache[T]) notify(change entryChange[T]) error {
	before := change.before.notified()
	if change.after != nil && change.after.err != nil {
		change.after.lastDecoded = before
		c.schedule(changeCall[T]{change: Change[T]{ID: change.id}, decodeErr: change.after.err})
		return change.after.err
	}
	if after := change.after.notified(); before != nil || after != nil {
		c.schedule(changeCall[T]{change: Change[T]{change.id, before, after}, origin: change.origin})
	} else if change.before != nil {
		c.schedule(changeCall[T]{change: Change[T]{ID: change.id}})
	}
	return nil
}

// isSameRevision ignores the ends of leases, which a renewal moves without a change. It compares the
// data too, because a new default or a restore can alter a record and leave its version.
func isSameRevision[T any](before, after *Record[T]) bool {
	return before != nil && before.Version == after.Version && before.Fence == after.Fence &&
		reflect.DeepEqual(before.Data, after.Data)
}
