package server_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// The test acts as the mirror, so that it can stop at any step.
func TestMirrorFailuresAreReported(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		const root = "/secret"
		c := servertest.StartVirtual(t, 3)
		cl := c.Client(t)
		send := func(command wire.MirrorCommand) {
			t.Helper()
			command.Path, command.RequestedMS = root, time.Now().UnixMilli()
			if err := plumbing.Mirror(t.Context(), cl, command); err != nil {
				t.Fatal(err)
			}
		}
		at := wire.Checkpoint{Next: "/"}
		advance := func(action wire.MirrorAction, next string, paths ...string) {
			t.Helper()
			b := wire.MirrorBatch{Source: wire.Cluster{1}, Path: root, From: at, To: wire.Checkpoint{Zxid: at.Zxid + 1, Next: next}, Current: true}
			for _, path := range paths {
				b.Deltas = append(b.Deltas, znode.Delta{Op: znode.DeltaPut, Record: znode.Record{Path: path, Kind: znode.Persistent, Created: 1 << 20}})
			}
			send(wire.MirrorCommand{Action: action, Batch: b})
			at = b.To
		}
		expect := func(state string, code health.Code) {
			t.Helper()
			var cluster health.Cluster
			var shown string
			testkit.Within(t, 30*time.Second, fmt.Sprintf("the state %s and only the problem %q", state, code), func() bool {
				cluster = c.Server(0).Cluster(t.Context())
				var codes health.Code
				for _, p := range cluster.Problems {
					codes += p.Code
				}
				if codes != code {
					return false
				}
				shown = fmt.Sprint(cluster.Problems, scrape(t, c))
				return strings.Contains(shown, `coxswain_mirrors{state="`+state+`"} 1`) && (code == "" || strings.Contains(shown, `{code="`+string(code)+`"} 1`))
			})
			if strings.Contains(shown, root) {
				t.Errorf("the state %s reveals the path", state)
			}
			for _, s := range cluster.Servers {
				if !s.Report.Ready { // rollouts and scaling depend on it
					t.Errorf("server %d is not ready in the state %s", s.ID, state)
				}
			}
		}

		advance(wire.MirrorStart, "/a", "/")
		expect("resynchronizing", health.MirrorIncomplete)
		advance(wire.MirrorApply, "", "/a")
		expect("following", "")
		send(wire.MirrorCommand{Action: wire.MirrorReport, Problem: "cannot read " + root})
		expect("stalled", health.MirrorStalled)
		advance(wire.MirrorApply, "")
		expect("following", "")

		expect("stalled", health.MirrorStalled) // the mirror has died
		if lag := scrape(t, c)["coxswain_mirror_lag_seconds"]; !regexp.MustCompile(` 1[5-9]\b`).MatchString(lag) {
			t.Errorf("want a lag just above 15 s: %s", lag)
		}
		leader := c.Leader()
		c.Stop(leader)
		c.Run(leader)
		c.WaitReady(leader)
		expect("stalled", health.MirrorStalled)

		paths := make([]string, wire.MirrorDeltasMax) // more than one step promotes
		for i := range paths {
			paths[i] = fmt.Sprintf("/n%06d", i)
		}
		advance(wire.MirrorApply, "", paths...)
		promote := wire.MirrorCommand{Action: wire.MirrorPromote, SequenceGap: 1}
		send(promote)
		expect("promoting", health.PromotionUnfinished)
		testkit.Eventually(t, "the end of the promotion", func() bool {
			send(promote)
			all, err := plumbing.Mirrors(t.Context(), cl, root)
			return err == nil && all[0].Phase == wire.MirrorPromoted
		})
		expect("promoted", "")
	})
}

func TestSupersededSourceIsReportedAtOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := servertest.StartVirtual(t, 1)
		cl := c.Client(t)
		command := wire.MirrorCommand{Path: "/", Successor: wire.Successor{Cluster: wire.Cluster{1}, Path: "/"}}
		for _, command.Action = range []wire.MirrorAction{wire.MirrorFreeze, wire.MirrorSupersede} {
			if err := plumbing.Mirror(t.Context(), cl, command); err != nil {
				t.Fatal(err)
			}
			records, err := plumbing.Mirrors(t.Context(), cl, "/")
			if err != nil {
				t.Fatal(err)
			}
			command.Settled = records[0].Settled
		}
		problems := c.Server(0).Cluster(t.Context()).Problems
		if !slices.ContainsFunc(problems, func(p health.Problem) bool { return p.Code == health.SourceSuperseded }) {
			t.Errorf("the problems are %v", problems)
		}
	})
}

func TestStandbyRejectsRevocationsThatItCannotRecord(t *testing.T) {
	super := filepath.Join(t.TempDir(), "super")
	if err := os.WriteFile(super, []byte("root:secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		c := servertest.StartVirtual(t, 1, func(c *server.Config) { c.SuperUserFile = super })
		login := func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("secret") }
		copier, operator := c.Client(t, login), c.Client(t, login)
		send := func(command wire.MirrorCommand) {
			t.Helper()
			command.Path = "/app"
			if err := plumbing.Mirror(ctx, copier, command); err != nil {
				t.Fatal(err)
			}
		}
		expect := func(want error, pending int, ops ...client.Op) {
			t.Helper()
			if _, err := operator.Multi(ctx, ops...); !errors.Is(err, want) {
				t.Fatalf("got %v, want %v", err, want)
			}
			records, err := plumbing.Mirrors(ctx, operator, "/app")
			if err != nil {
				t.Fatal(err)
			}
			if got := len(records[0].Revoked); got != pending {
				t.Fatalf("%d revocations are recorded, want %d", got, pending)
			}
		}
		const limit = wire.MirrorRevokedMax
		const large, a, b = access.RoleRoot + "/large", access.RoleRoot + "/a", access.RoleRoot + "/b"
		var grants []byte
		for i := range limit / 4 {
			grants = fmt.Appendf(grants, "rwcd /n%d\n", i)
		}
		one := []byte("r /n0\n")
		start := wire.Checkpoint{Next: "/"}
		send(wire.MirrorCommand{Action: wire.MirrorStart, Batch: wire.MirrorBatch{Source: wire.Cluster{1}, Path: "/app", From: start, To: start}})
		expect(nil, 0, client.CreateOp(large, grants, client.Parents()), client.CreateOp(a, one), client.CreateOp(b, one))
		send(wire.MirrorCommand{Action: wire.MirrorClaimAccess})

		expect(nil, limit-1, client.SetOp(large, one))
		expect(client.ErrTooMany, limit-1, client.DeleteOp(a), client.DeleteOp(b))
		expect(nil, limit, client.DeleteOp(a))
		expect(client.ErrTooMany, limit, client.SetOp(b, nil))
		send(wire.MirrorCommand{Action: wire.MirrorConfirm, Problem: "role a"})
		expect(nil, limit, client.DeleteOp(b))
	})
}
