package contract

import (
	"context"
	"sync"
	"testing"
	"time"
)

// The holder keeps renewing, and reconnects or retries as its protocol allows.
func TestRevokedTokenLosesLock(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: waits for a session timeout")
	}
	const ttl = 8 * time.Second
	test := func(s *scenario, p Protocol) {
		options := s.options(0)
		token, revoke := s.newToken()
		options.Token, options.TTL = token, ttl
		holder := s.dial(p, options)
		_, err := holder.Lock(s.ctx, s.lock, long)
		s.ok("lock", err)
		revoke()
		var renewing sync.WaitGroup
		defer renewing.Wait()
		ctx, stop := context.WithCancel(s.ctx)
		defer stop()
		renewing.Go(func() {
			for pause(ctx, ttl/16) {
				_ = holder.Renew(ctx) // only its effect on the lock matters
			}
		})
		contender := Native
		if !contender.sharesLocks(p) {
			contender = p
		}
		_, err = s.dial(contender, s.options(1)).Lock(s.ctx, s.lock, 5*ttl)
		s.ok("lock of a revoked token", err)
	}
	var subtests sync.WaitGroup // they mostly wait, so -parallel should not limit them
	for _, p := range tokenProtocols {
		for _, user := range testUsers() {
			subtests.Go(func() {
				t.Run(p.Name+"/"+user, func(t *testing.T) { test(newScenario(t, user), p) })
			})
		}
	}
	subtests.Wait()
}
