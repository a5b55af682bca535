package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/test/support/overlay"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	quotaPath              = foreignPrefix + "quota"
	quotaNodes, quotaBytes = 6, 150
)

// limitSubtree sets a quota, and recounts the subtree after each of its changes.
func (s *servers) limitSubtree(ctx context.Context, c *client.Client) error {
	if _, _, err := c.Create(ctx, quotaPath, nil); err != nil {
		return err
	}
	s.truth.observe(func(step *step) {
		if !slices.ContainsFunc(step.changes, func(c znode.Change) bool { return nodepath.Within(c.Path, quotaPath) }) {
			return
		}
		var nodes, bytes, persistentNodes, persistentBytes int64
		for n := range walk(s.truth.st.Tree(), quotaPath) {
			nodes++
			bytes += int64(len(n.Data()))
			if n.Kind() == znode.Persistent {
				persistentNodes++
				persistentBytes += int64(len(n.Data()))
			}
		}
		exceeded := persistentNodes > quotaNodes || persistentBytes > quotaBytes ||
			nodes > quotaNodes+overlay.HeadroomNodes || bytes > quotaBytes+overlay.HeadroomBytes
		if use := s.truth.st.Tree().Quota(quotaPath); exceeded || use.UsedNodes != nodes || use.UsedBytes != bytes {
			s.fail("Q1: %s holds %d nodes with %d bytes, under the quota %+v", quotaPath, nodes, bytes, use)
		}
	})
	return admin.ChangeQuota(ctx, c, quotaPath, func(q *access.Quota) { q.Nodes.Hard, q.Bytes.Hard = quotaNodes, quotaBytes })
}

// pressLimits makes more writes at once than the session's window holds, and than the quota allows.
func (s *servers) pressLimits(ctx context.Context, c *client.Client) {
	var calls sync.WaitGroup
	defer calls.Wait()
	for range session.Window + 2 {
		path, data := fmt.Sprintf("%s/%d", quotaPath, s.rng.IntN(2*quotaNodes)), make([]byte, s.rng.IntN(quotaBytes/3))
		op := oneOf(s.rng, client.CreateOp(path, data), client.CreateOp(path, data, client.Ephemeral()),
			client.CreateOp(path, data, client.TTL(shortTTLMax/3)), client.SetOp(path, data), client.DeleteOp(path))
		calls.Go(func() {
			if _, err := c.Multi(ctx, op); errors.Is(err, client.ErrQuotaExceeded) {
				s.count("quota exceeded")
			}
		})
	}
}
