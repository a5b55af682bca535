package gateway

import (
	"context"
	"crypto/sha256"
	"errors"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// An event stream checks every probeInterval that its server can still read from the cluster.
	// The stream is closed if a check takes longer than probeTimeout, which is long enough for a
	// leader election.
	probeInterval = 2 * time.Second
	probeTimeout  = 5 * time.Second
)

// follow runs serve, which streams events until r.ctx is done. It cancels r.ctx if the server loses
// its quorum, the login is revoked or one of paths becomes unreadable. If the stream stayed open,
// the client would wrongly assume that nothing is changing.
func (r *request) follow(paths []string, serve func() error) error {
	if r.caller.Stale {
		return problem.BadRequest("an event stream cannot use level=stale")
	}
	r.body.release()
	done, err := r.admitStream()
	if err != nil {
		return err
	}
	defer done()
	if r.shared.Lasting {
		// Switch from the client of the request's session to the caller's pooled client, so that
		// the stream continues if the session moves to another server.
		if err := r.client.Ping(r.ctx); err != nil {
			return err
		}
		pooled, release, err := r.gateway.clients.Share(r.ctx, r.caller.WithoutSession())
		if err != nil {
			return err
		}
		defer release()
		r.shared, r.client = pooled, r.rooted(pooled)
	}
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
	// Do not return the error, because the response has already begun and its status cannot be
	// changed. The client gets the error when it reconnects.
	r.events.end()
	return nil
}

// position returns the zxid after which a stream starts. resumed reports whether the request
// specified that zxid; if not, it is this server's current zxid.
func (r *request) position() (zxid client.Zxid, resumed bool, err error) {
	if zxid, resumed, err = r.since(); resumed && err == nil {
		return zxid, true, r.client.Ping(r.ctx, client.AtLeast(zxid))
	} else if err == nil { // a local read suffices, because follow has just made a linearizable one
		err = r.client.Ping(r.ctx, client.AtLevel(client.Session), client.WithZxid(&zxid))
	}
	return zxid, false, err
}

// followNode is like follow for a single node. It also rejects a new stream if the node does not
// exist and the caller could not read it if it did. A resumed stream is not rejected, because the
// node may have been deleted along with an ACL that allowed the read.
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
		// If memory is short, wait before fetching the latest state. Changes made meanwhile are
		// merged, so slow followers do not each keep a different state in memory.
		if memory := r.memory(); size >= largeResponseBytes && !memory.Fits(budget.Output, 0) {
			r.expecting = memory.Await(r.ctx.Done(), budget.Output, size)
		}
		e, changed, stale, err := from.latest(filter)
		switch {
		case err != nil:
			return err
		case isClosed(from.Done()):
			// The source has stopped. Do not send its last state, which may be only a result of
			// stopping.
			return from.Err()
		case stale != nil && !from.reportsErrors, seat.borrowed && errors.Is(stale, client.ErrNoAuth):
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

// monitor probes paths periodically. It returns the first failure, or nil when ctx is done. If the
// request's client ends, for example because its login is revoked, monitor probes at once: the feed
// may be reading through another client and would not notice.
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

// probe makes a linearizable read of paths, which proves that this server is up to date and that
// the caller may still read them.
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
		// Retry after a session expiry: a pooled client opens a new session and keeps its watches.
		if !errors.Is(err, client.ErrSessionExpired) || r.shared.Ended() || ctx.Err() != nil {
			return err
		}
	}
}
