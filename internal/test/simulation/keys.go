package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/overlay"
	"github.com/coxswain-io/coxswain/znode"
)

const keyedPath = foreignPrefix + "keyed"

// keyedWriter sets one node under idempotency keys, and repeats those writes from other sessions,
// before and after their keys expire.
type keyedWriter struct {
	*servers
	writes []*keyedWrite // the node's data is an index
	latest map[string]keyedUse
}

type keyedWrite struct {
	key      string
	sequence uint64
	version  int64 // its condition, unless negative
	created  time.Time
	zxids    []znode.Zxid // at which it was applied
	rejected bool         // its condition has failed, which the key must remember as well
}

// keyedUse is an application of a keyed write.
type keyedUse struct {
	sequence uint64
	at       time.Time
}

func (s *servers) newKeyedWriter(ctx context.Context, c *client.Client) (*keyedWriter, error) {
	k := &keyedWriter{servers: s, latest: map[string]keyedUse{}}
	_, _, err := c.Create(ctx, keyedPath, nil)
	s.truth.observe(k.follow)
	return k, err
}

func (k *keyedWriter) follow(s *step) {
	for _, c := range s.changes {
		if c.Path != keyedPath {
			continue
		}
		var i int
		fmt.Sscan(string(c.New.Data()), &i)
		w := k.writes[i]
		switch last, used := k.latest[w.key]; {
		case w.rejected && !k.model.elapsed(w.created, overlay.KeyRetention):
			k.fail("K1: the write with key %s is applied after it was rejected", w.key)
		case !used || 0 < last.sequence && last.sequence < w.sequence:
		case k.model.elapsed(last.at, overlay.KeyRetention):
			k.count("expired key reused")
		default:
			k.fail("K1: key %s is applied with sequence %d, %v after sequence %d", w.key, w.sequence, time.Since(last.at), last.sequence)
		}
		k.latest[w.key] = keyedUse{w.sequence, time.Now()}
		w.zxids = append(w.zxids, c.New.Stat().Mzxid)
	}
}

// draw returns the index of an earlier write, or of a new one that may share its key.
func (k *keyedWriter) draw() int {
	n := len(k.writes)
	if n > 0 && k.rng.IntN(3) > 0 {
		return n - 1 - k.rng.IntN(min(n, oneOf(k.rng, 1, 4, 30)))
	}
	w := &keyedWrite{key: fmt.Sprint("key-", n), version: -1, created: time.Now()}
	switch k.rng.IntN(6) {
	case 0, 1:
		w.key, w.sequence = "sender", uint64(n+1)
	case 2:
		w.version = k.truth.st.Tree().Get(keyedPath).Stat().Version + 1 // it holds only later
	case 3:
		w.key = fmt.Sprint("key-", n-1)
	}
	k.writes = append(k.writes, w)
	return n
}

func (k *keyedWriter) write(ctx context.Context, c *client.Client) {
	i := k.draw()
	w := k.writes[i]
	ctx = client.WithKeySequence(client.WithIdempotencyKey(ctx, w.key), w.sequence)
	var condition []client.WriteOption
	if w.version >= 0 {
		condition = append(condition, client.IfVersion(w.version))
	}
	decided, appliedBefore := k.truth.st.Zxid(), len(w.zxids) > 0
	stat, err := c.Set(ctx, keyedPath, fmt.Append(nil, i), condition...)
	switch {
	case err == nil && !slices.Contains(w.zxids, stat.Mzxid):
		k.fail("K2: the write with key %s is acknowledged as transaction %d, but was applied in %v", w.key, stat.Mzxid, w.zxids)
	case err == nil && stat.Mzxid <= decided:
		k.count("keyed write replayed")
	case errors.Is(err, client.ErrBadVersion):
		w.rejected = true
		if appliedBefore && !k.model.elapsed(w.created, overlay.KeyRetention) {
			k.fail("K2: the write with key %s is rejected after it was applied", w.key)
		}
	case errors.Is(err, client.ErrKeyReused):
		if !slices.ContainsFunc(k.writes, func(other *keyedWrite) bool { return other != w && other.key == w.key }) {
			k.fail("K2: key %s counts as reused, although only one write has it", w.key)
		}
	}
}
