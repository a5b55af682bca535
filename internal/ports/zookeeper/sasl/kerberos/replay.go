package kerberos

import (
	"crypto/sha256"
	"errors"
	"sync"
	"time"
)

const (
	// clockSkewMax is how far a client's clock may differ from the server's. It is the default of
	// MIT Kerberos and Java.
	clockSkewMax = 5 * time.Minute
	// replayWindow is the length of the period in which an authenticator's timestamp is within
	// clockSkewMax of the server's clock, and so in which it could be replayed.
	replayWindow = 2 * clockSkewMax
	// generationMax is the most entries in each of the cache's two generations. It limits the cache
	// to about 40 MB, and allows a sustained 660 logins per second.
	generationMax = 400_000
)

// ErrCacheFull means that a login was rejected because the cache has no space to detect a replay of
// it.
var ErrCacheFull = errors.New("the Kerberos replay cache is full")

var errReplay = errors.New("replayed Kerberos authenticator")

type fingerprint [16]byte

// ReplayCache remembers verified authenticators for at least replayWindow. It compares ciphertexts
// rather than timestamps, which collide when many clients share a principal. The zero value is
// ready for concurrent use.
type ReplayCache struct {
	mu                sync.Mutex
	current, previous map[fingerprint]bool
	rotated           time.Time
}

func (c *ReplayCache) add(ciphertext []byte, now time.Time) error {
	sum := sha256.Sum256(ciphertext)
	key := fingerprint(sum[:])
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.rotated) > replayWindow {
		c.previous, c.current, c.rotated = c.current, map[fingerprint]bool{}, now
	}
	switch {
	case c.current[key] || c.previous[key]:
		return errReplay
	case len(c.current) >= generationMax:
		return ErrCacheFull
	}
	c.current[key] = true
	return nil
}
