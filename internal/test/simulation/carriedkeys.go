package simulation

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/test/support/overlay"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// receiptsName is the node within a site below which each application of a keyed write adds a child.
	receiptsName = "receipts"
	// recentWrites is how many of the latest keyed writes are retried.
	recentWrites = 6
)

// carriedKeys makes writes with idempotency keys, and retries them at either site.
type carriedKeys struct {
	*world
	sites    []site
	writes   []*carriedWrite
	sequence uint64 // of the latest write that has one
}

type carriedWrite struct {
	name     string // the prefix of its receipts
	key      string
	sequence uint64
	wide     bool // it also involves a node outside the site's subtree
	created  time.Time
}

// write makes a new write at s.
func (k *carriedKeys) write(ctx context.Context, s site, c *client.Client) {
	name := fmt.Sprintf("w%d-", len(k.writes))
	w := &carriedWrite{name: name, key: name, wide: k.oneIn(2), created: time.Now()}
	if k.oneIn(2) {
		k.sequence++
		w.key, w.sequence = "sender", k.sequence
	}
	k.writes = append(k.writes, w)
	k.send(ctx, s, c, w)
}

// retryRecent retries the latest writes at s.
func (k *carriedKeys) retryRecent(ctx context.Context, s site, c *client.Client) {
	for _, w := range k.writes[max(len(k.writes)-recentWrites, 0):] {
		if w.sequence == 0 || w.sequence == k.sequence { // a sender retries only its latest write
			k.send(ctx, s, c, w)
		}
	}
}

func (k *carriedKeys) send(ctx context.Context, s site, c *client.Client, w *carriedWrite) {
	ops := []client.Op{client.CreateOp(nodepath.Join(nodepath.Join(s.root, receiptsName), w.name), nil, client.Sequential(), client.Parents())}
	if w.wide {
		ops = append(ops, client.CheckOp("/"))
	}
	before, decided, wasStandby := s.receipts(w), s.truth.st.Zxid(), s.isStandby()
	results, err := c.Multi(client.WithKeySequence(client.WithIdempotencyKey(ctx, w.key), w.sequence), ops...)
	switch {
	case errors.Is(err, client.ErrForgotten) && !wasStandby:
		k.count("keyed retry stopped after a failover")
	case err != nil:
	case results[0].Stat.Czxid > decided:
		if before > 0 && !wasStandby && k.retained(w) {
			k.fail("M9: the write with key %s and sequence %d is applied again, as %s", w.key, w.sequence, results[0].Path)
		}
	case wasStandby || before == 0:
		k.fail("M9: the write with key %s is acknowledged as %s, which a mirror has replaced", w.key, results[0].Path)
	}
}

// retained reports whether no site can have expired the key of w.
func (k *carriedKeys) retained(w *carriedWrite) bool {
	for _, s := range k.sites {
		if s.model.elapsed(w.created, overlay.KeyRetention) {
			return false
		}
	}
	return true
}

// receipts returns how many applications of w the site holds.
func (s site) receipts(w *carriedWrite) (n int) {
	s.truth.st.Tree().Children(nodepath.Join(s.root, receiptsName), "", func(name string, _ *znode.Node) bool {
		if strings.HasPrefix(name, w.name) {
			n++
		}
		return true
	})
	return n
}

func (s site) isStandby() bool {
	mirrors := s.truth.st.Mirrors()
	return len(mirrors) > 0 && mirrors[0].Phase != wire.MirrorPromoted
}
