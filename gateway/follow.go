package gateway

import (
	"context"
	"crypto/sha256"
	"errors"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/budget"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// A stream probes the cluster every probeInterval and closes if that takes longer than
	// probeTimeout, which allows for a leader election.
	probeInterval = 2 * time.Second
	probeTimeout  = 5 * time.Second
)

// follow runs serve, which streams events until r.ctx is done. r.ctx is canceled when the server
// loses its quorum, the login is revoked or one of paths becomes unreadable, because the client
// would take the silence to mean that nothing changes.
func (r *request) follow(paths []string, serve func() error) error {
	if r.caller.stale {
		return badRequest("an event stream cannot use level=stale")
	}
	r.body.release()
	done, err := r.admitStream()
	if err != nil {
		return err
	}
	defer done()
	if r.shared.lasting {
		// Use the pooled client, so that the stream continues when the session moves.
		if err := r.client.Ping(r.ctx); err != nil {
			return err
		}
		pooled, release, err := r.gateway.clients.share(r.ctx, r.caller.withoutSession())
		if err != nil {
			return err
		}
		defer release()
		r.shared, r.client = pooled, r.rooted(pooled)
	}
	defer r.keepSession()()
	if err := r.probe(r.ctx, paths); err != nil {
		return err
	}
	var monitor sync.WaitGroup
	defer monitor.Wait()
	ctx, cancel := context.WithCancelCause(r.lifetime)
	defer cancel(nil)
	r.ctx = ctx
	monitor.Go(func() { cancel(r.monitor(ctx, paths)) })
	if err := serve(); r.events == nil {
		return err
	}
	r.events.end() // the response to the client's next request reports any error
	return nil
}

// position returns the zxid after which a stream starts, and whether the request has named it.
func (r *request) position() (zxid client.Zxid, resumed bool, err error) {
	if zxid, resumed, err = r.since(); resumed && err == nil {
		return zxid, true, r.client.Ping(r.ctx, client.AtLeast(zxid))
	} else if err == nil { // the probe has brought this server up to date
		err = r.client.Ping(r.ctx, client.AtLevel(client.Session), client.WithZxid(&zxid))
	}
	return zxid, false, err
}

// followNode is follow for a single node. A new stream is also rejected if the node is absent and
// would be unreadable. A resumed stream is not, because the deleted node may have had an ACL.
func (r *request) followNode(path string, serve func() error) error {
	return r.follow([]string{path}, func() error {
		if _, resumed, _ := r.since(); !resumed {
			if allowed, why, err := r.client.May(r.ctx, "", access.Read, path); err == nil && !allowed {
				return &client.Error{Code: wire.CodeNoAuth, Path: path, Detail: why}
			}
		}
		return serve()
	})
}

// streamLatest sends the latest state of from, and again whenever it changes. Each event is
// complete, so a reconnecting client needs no position.
func (r *request) streamLatest(from *snapshots, seat *seat, filter instanceFilter) error {
	defer from.use(filter)()
	silent := time.NewTicker(streamAlive)
	defer silent.Stop()
	var sent [sha256.Size]byte
	for size := 0; ; {
		// Waiting merges changes, so that slow followers do not each keep a different state.
		if memory := r.memory(); size >= largeResponseBytes && !memory.Fits(budget.Output, 0) {
			r.expecting = memory.Await(r.ctx.Done(), budget.Output, size)
		}
		e, changed, stale, err := from.latest(filter)
		switch {
		case err != nil:
			return err
		case isClosed(from.Done()): // the state may describe the shutdown
			return from.Err()
		case seat.borrowed && errors.Is(stale, client.ErrNoAuth):
			return stale
		}
		s := r.events
		if e.digest != sent {
			if err := seat.authorized(); err != nil {
				return err
			}
			s, sent, size = r.stream(), e.digest, len(e.data)
			done := s.share(e.data)
			r.endExpecting()
			s.addEncoded("", 0, e.data)
			done()
		}
		r.endExpecting()
		if !s.flush() {
			return nil
		}
		select {
		case <-changed:
		case <-from.Done():
		case <-silent.C:
			s.addNothing()
		case <-r.ctx.Done():
			return nil
		}
	}
}

// monitor returns the first probe failure, or nil when ctx is done. It probes at once when the
// client ends, as on revocation, because a feed may be reading through another client.
func (r *request) monitor(ctx context.Context, paths []string) error {
	ticker := time.NewTicker(probeInterval)
	defer ticker.Stop()
	for {
		if state, changed := r.client.State(); !state.Final() {
			select {
			case <-ticker.C:
			case <-changed:
				continue
			case <-ctx.Done():
				return nil
			}
		}
		if r.gateway.limits.streamsScarce() {
			r.memory().EvictIfStalled(stallMax)
		}
		limited, cancel := context.WithTimeout(ctx, probeTimeout)
		err := r.probe(limited, paths)
		cancel()
		if err != nil {
			return r.problem(err)
		}
	}
}

// probe makes a linearizable read, which proves that this server is up to date.
func (r *request) probe(ctx context.Context, paths []string) error {
	reads := make([]client.ReadOp, len(paths))
	for i, path := range paths {
		reads[i] = client.ExistsOf(path)
	}
	for {
		results, _, err := r.client.MultiRead(ctx, reads)
		for _, result := range results {
			if result.Err != nil && !errors.Is(result.Err, client.ErrNoNode) {
				return result.Err
			}
		}
		// A pooled client replaces an expired session, and its watches continue.
		if !errors.Is(err, client.ErrSessionExpired) || r.shared.ended() || ctx.Err() != nil {
			return err
		}
	}
}
