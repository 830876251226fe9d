package main

import (
	"sync"
	"time"
)

// Cache holds the node of each resource that matches a filter. Client.Watch fills it. The zero
// value is ready to use, and it is safe for concurrent use.
type Cache struct {
	// MaxStale, unless it is zero, makes Get reflect every write that was acknowledged longer ago
	// than this. Set it before the watch starts.
	MaxStale time.Duration

	mu          sync.RWMutex
	nodes       map[string]string
	liveUntil   time.Time
	confirmedAt time.Time // When the latest confirmed request was sent.
}

// Get returns the node of a resource, or false if the cache lacks the resource or is stale.
func (c *Cache) Get(tenant, resource string) (string, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	node, ok := c.nodes[tenant+"/"+resource]
	if c.MaxStale > 0 && time.Since(c.confirmedAt) > c.MaxStale {
		return "", false
	}
	return node, ok && time.Now().Before(c.liveUntil)
}

// replace installs a complete snapshot.
func (c *Cache) replace(snapshot []message) {
	nodes := make(map[string]string, len(snapshot))
	for _, m := range snapshot {
		nodes[m.Record.ID] = m.Record.Data.Node
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = nodes
}

// apply makes all changes of one log entry at once, so that no reader sees half of a Batch.
func (c *Cache) apply(changes []message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range changes {
		if m.Record == nil || m.Left {
			delete(c.nodes, m.ID)
		} else {
			c.nodes[m.ID] = m.Record.Data.Node
		}
	}
}

// confirm records that the cache has every write that was acknowledged before sentAt.
func (c *Cache) confirm(sentAt time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if sentAt.After(c.confirmedAt) {
		c.confirmedAt = sentAt
	}
}

// expireIn sets the time after which the cache is stale.
func (c *Cache) expireIn(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.liveUntil = time.Now().Add(d)
}
