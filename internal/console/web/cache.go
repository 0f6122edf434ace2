package web

import (
	"context"
	"errors"
	"sync"
	"time"
)

// An answer is reused for cacheFactor times as long as it took, within these bounds. So a large cluster is asked less often,
// however many tabs are open.
const (
	cacheFactor = 10
	minCacheAge = time.Second
	maxCacheAge = 15 * time.Second
)

// cache holds a session's last answer for each cached route. The zero value is empty.
type cache struct {
	mu      sync.Mutex
	entries map[string]*cacheEntry
}

type cacheEntry struct {
	lock    semaphore
	body    []byte
	expires time.Time
}

// get computes an answer once for all concurrent callers.
func (c *cache) get(ctx context.Context, key string, compute func() ([]byte, error)) ([]byte, error) {
	e := c.entry(key)
	if err := e.lock.acquire(ctx); err != nil {
		return nil, err
	}
	defer e.lock.release()
	began := time.Now()
	if began.Before(e.expires) {
		return e.body, nil
	}
	body, err := compute()
	if err == nil && !errors.Is(ctx.Err(), context.Canceled) { // an abandoned request leaves gaps in its answer
		e.body, e.expires = body, time.Now().Add(min(max(cacheFactor*time.Since(began), minCacheAge), maxCacheAge))
	}
	return body, err
}

func (c *cache) entry(key string) *cacheEntry {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil {
		c.entries = map[string]*cacheEntry{}
	}
	if c.entries[key] == nil {
		c.entries[key] = &cacheEntry{lock: make(semaphore, 1)}
	}
	return c.entries[key]
}

func (c *cache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries = nil
}
