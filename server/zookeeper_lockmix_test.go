package server_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/znode"
)

func TestRejectedLockMixIsReportedWithRemedy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := newHolder(t, false)
		_, err := recipes.NewLock(h.root, "/l").Acquire(t.Context())
		h.ok(err)
		h.ping()
		reply, err := h.session.Do(jute.Request{Op: jute.OpCreate, Path: "/l/1f__lock__", Mode: znode.ModeEphemeralSequential, ACL: []jute.ACL{jute.OpenACL}})
		if err != nil || reply.Code != jute.CodeBadArguments {
			t.Fatalf("got %+v, %v", reply, err)
		}
		testkit.Eventually(t, "the problem", func() bool {
			status, err := client.Health(t.Context(), client.Config{Servers: h.cluster.Addrs(), DialContext: h.cluster.DialContext})
			return err == nil && slices.ContainsFunc(status.Problems, func(p health.Problem) bool {
				return p.Code == health.UnsafeLockMix && strings.Contains(p.Do, "--compatible kazoo")
			})
		})
	})
}
