package servertest_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/test/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// A cluster for tests has the first feature level, or the newest one, as the clusters of coxswain serve have. The first refuses what came
// later, and says what to do.
func TestTheNewestLevelIsAnOption(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, _, err := servertest.StartVirtual(t, 1).Client(t).Incr(t.Context(), "/n", 1, client.OrCreate())
		if !errors.Is(err, client.ErrUnimplemented) || !strings.Contains(err.Error(), "feature level") {
			t.Error(err)
		}
		newest := servertest.StartVirtual(t, 1, servertest.WithNewestLevel(), servertest.WithManualClock())
		if n, _, err := newest.Client(t).Incr(t.Context(), "/n", 1, client.OrCreate()); n != 1 || err != nil {
			t.Error(n, err)
		}
	})
}

// The feature level rises through any server. All have it then, also one that gets it with a snapshot, and after a restart.
func TestTheFeatureLevelRises(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 3, func(c *server.Config) { c.SnapshotEntries = 20 })
		c := cluster.Client(t)
		if _, _, err := c.Create(t.Context(), "/n", nil); err != nil {
			t.Fatal(err)
		}
		for i := range 3 {
			if status := cluster.Server(i).Status(); status.Level != 1 || status.ClusterID != "" {
				t.Errorf("server %d begins with level %d, cluster %q", i+1, status.Level, status.ClusterID)
			}
		}
		through := cluster.Server((cluster.Leader() + 1) % 3)
		levels := through.Levels(t.Context())
		if levels.Level != 1 || levels.Next != 2 || levels.Changes == "" || len(levels.Members) != 3 {
			t.Errorf("before: %+v", levels)
		}
		for _, m := range levels.Members {
			if m.Newest < 2 || m.Error != "" {
				t.Errorf("server %d: %+v", m.ID, m)
			}
		}
		for range 2 { // the second time it has risen already
			if err := through.RaiseLevel(t.Context(), 2); err != nil {
				t.Fatal(err)
			}
		}
		id := through.Status().ClusterID
		if len(id) != 32 {
			t.Errorf("the cluster's identity is %q", id)
		}
		for _, wrong := range []uint64{1, 99} {
			if err := through.RaiseLevel(t.Context(), wrong); !errors.Is(err, consensus.ReasonLevel) {
				t.Errorf("level %d: %v", wrong, err)
			}
		}

		late := (cluster.Leader() + 1) % 3
		cluster.Stop(late)
		write := func(n int) {
			t.Helper()
			for i := range n {
				if _, err := c.Set(t.Context(), "/n", fmt.Append(nil, i)); err != nil {
					t.Fatal(err)
				}
			}
		}
		write(100)
		cluster.Run(late)
		cluster.Agree()
		for i := range 3 {
			cluster.Stop(i)
			cluster.Run(i)
			cluster.WaitReady(i)
		}
		write(1)
		cluster.Agree()
		for i := range 3 {
			if status := cluster.Server(i).Status(); status.Level != 2 || status.ClusterID != id {
				t.Errorf("server %d has level %d of cluster %s, want level 2 of %s", i+1, status.Level, status.ClusterID, id)
			}
		}
	})
}

// Raising the feature level is logged once, and not again when a restart replays it.
func TestARaisedFeatureLevelIsLoggedOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var log written
		cluster := servertest.StartVirtual(t, 1, func(c *server.Config) {
			lines := zerolog.New(&log)
			c.Log = &lines
		})
		if err := cluster.Server(0).RaiseLevel(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
		cluster.Stop(0)
		cluster.Run(0)
		cluster.WaitReady(0)
		risen := 0
		for line := range strings.Lines(log.String()) {
			if !strings.Contains(line, "feature level raised") {
				continue
			}
			risen++
			var entry struct {
				Level   string // of the line
				Feature int    `json:"feature_level"`
			}
			if err := json.Unmarshal([]byte(line), &entry); err != nil || entry.Level != "info" || entry.Feature != 2 {
				t.Errorf("%s: %+v, %v", line, entry, err)
			}
		}
		if risen != 1 {
			t.Errorf("it is logged %d times", risen)
		}
	})
}

func TestLevelsListUsageOverAComingBound(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, ctx := servertest.StartVirtual(t, 1), t.Context()
		s := cluster.Server(0)
		wantError(t, s.RaiseLevel(ctx, uint64(state.LevelAccounts-1)), nil)
		socket, err := s.ConnectAdministrator()
		wantError(t, err, nil)
		c := cluster.Client(t, func(c *client.Config) {
			c.DialContext = func(context.Context, string, string) (net.Conn, error) { return socket, nil }
		})
		for _, path := range []string{"/registry", "/small"} {
			wantError(t, admin.ChangeQuota(ctx, c, path, func(q *access.Quota) { q.Bytes.Hard = 10 << 20 }), nil)
		}
		for i := range 1200 {
			_, _, err := c.Create(ctx, fmt.Sprintf("/registry/%04000d", i), nil, client.Parents())
			wantError(t, err, nil)
		}
		bounds := s.Levels(ctx).Bounds
		if len(bounds) != 1 || bounds[0].Path != "/registry" || bounds[0].Limit != 4<<20 || bounds[0].Used <= bounds[0].Limit {
			t.Fatalf("got %+v", bounds)
		}
		wantError(t, s.RaiseLevel(ctx, uint64(state.LevelAccounts)), nil)
		quotas, err := c.Quotas(ctx, "/registry")
		if err != nil || quotas[0].Metadata.Used != bounds[0].Used || len(s.Levels(ctx).Bounds) > 0 {
			t.Errorf("got %+v, %v", quotas, err)
		}
	})
}
