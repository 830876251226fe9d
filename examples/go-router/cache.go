package main

import (
	"sync"
	"time"
)

// Cache holds the node of each resource that matches a filter. Client.Watch fills it. The zero
// value is ready to use, and it is safe for concurrent use.
type Cache struct {
	mu        sync.RWMutex
	nodes     map[string]string
	liveUntil time.Time
}

// Get returns the node of a resource, or false if the cache lacks the resource or is stale.
func (c *Cache) Get(tenant, resource string) (string, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	node, ok := c.nodes[tenant+"/"+resource]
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

// expireIn sets the time after which the cache is stale.
func (c *Cache) expireIn(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.liveUntil = time.Now().Add(d)
}
