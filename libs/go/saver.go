package metad

import (
	"context"
	"fmt"
	"path/filepath"
	"time"
)

const (
	saveInterval = time.Second
	// positionSaveInterval is the time between saves if only the position has advanced, or after a
	// save has failed. A recent position lets the next cache resume without a reload.
	positionSaveInterval = time.Minute
	// A save writes all records, so it is followed by a pause of savePauseFactor times its duration.
	savePauseFactor = 10
)

// loadFile fills a new cache from its file.
func (c *Cache[T]) loadFile() {
	path := c.config.File
	// The program may change its working directory later.
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	file := &cacheFile{path: path, identity: fileIdentity{c.client.subjectPrefix, c.client.namespace, c.filter}}
	saved, err := file.read()
	c.fileErr = err
	if !file.isForbidden {
		c.file = file
	}
	if saved == nil {
		return
	}
	c.source = sourceFile
	if transport := c.client.transport; transport != nil && transport.conn.IsConnected() {
		c.source = sourceWithheldFile
	}
	c.revision++
	c.content = content[T]{make(map[string]*entry[T], len(saved.records)), saved.position, saved.defaults}
	for _, wire := range saved.records {
		added := c.newEntry(wire)
		c.content.entries[added.record.ID] = added
	}
}

// saver writes the file of a cache in the background.
type saver[T any] struct {
	cache *Cache[T]
	// The file has this revision and position of the cache.
	revision uint64
	position position
	// attemptedAt is the time of the latest attempt to save.
	attemptedAt time.Time
	hasFailed   bool
}

// startSaving returns a function that ends the saving, after a last save.
func (c *Cache[T]) startSaving() func() {
	s := &saver[T]{cache: c, revision: c.revision, position: c.content.position.clone(), attemptedAt: time.Now()}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for pause := time.Duration(0); sleep(ctx, saveInterval+pause); {
			startedAt := time.Now()
			s.save(startedAt.Sub(s.attemptedAt) >= positionSaveInterval)
			pause = savePauseFactor * time.Since(startedAt)
		}
		s.save(true)
	}()
	return func() {
		cancel()
		<-done
	}
}

// save writes the file if a record has changed. If isOverdue is true, it also does so if only the
// position has advanced, or if the last attempt has failed.
func (s *saver[T]) save(isOverdue bool) {
	saved, revision := s.capture(isOverdue)
	if saved == nil {
		return
	}
	s.attemptedAt = time.Now()
	err := s.cache.file.write(saved)
	if err == nil {
		s.revision, s.position = revision, saved.position
	} else if !s.hasFailed {
		s.cache.report(fmt.Errorf("cannot save the file %s: %w", s.cache.file.path, err))
	}
	s.hasFailed = err != nil
}

// capture returns the content of the cache and its revision, or nil if no save is due.
func (s *saver[T]) capture(isOverdue bool) (*savedContent, uint64) {
	c := s.cache
	c.mu.RLock()
	defer c.mu.RUnlock()
	isDue := c.revision != s.revision && !s.hasFailed
	if isOverdue {
		isDue = c.revision != s.revision || !s.position.includes(c.content.position)
	}
	if !isDue {
		return nil, 0
	}
	saved := &savedContent{c.content.position.clone(), c.content.defaults, make([]*wireRecord, 0, len(c.content.entries))}
	for _, found := range c.content.entries {
		saved.records = append(saved.records, found.wire)
	}
	return saved, c.revision
}
