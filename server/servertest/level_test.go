package servertest_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func held(c *server.Config) { c.HoldLevel = true }

const floor, newest = uint64(state.LevelFloor), uint64(state.LevelNewest)

func TestNewClusterHasNewestLevel(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 3)
		for i := range 3 {
			if c := cluster.Server(i).Cluster(t.Context()); c.Level != newest || c.Raise != nil {
				t.Errorf("server %d: level %d, raise %+v", i+1, c.Level, c.Raise)
			}
		}
		if err := cluster.Server(0).HoldLevel(t.Context()); !errors.Is(err, consensus.ReasonLevel) {
			t.Errorf("holding the newest level: %v", err)
		}
	})
}

// The feature level rises through any server. All have it then, also one that gets it with a snapshot, and after a restart.
func TestTheFeatureLevelRises(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 3, func(c *server.Config) { c.SnapshotEntries = 20 }, held)
		c := cluster.Client(t)
		if _, _, err := c.Create(t.Context(), "/n", nil); err != nil {
			t.Fatal(err)
		}
		for i := range 3 {
			if status := cluster.Server(i).Status(); status.Level != floor {
				t.Errorf("server %d begins with level %d, cluster %q", i+1, status.Level, status.ClusterID)
			}
		}
		through := cluster.Server((cluster.Leader() + 1) % 3)
		levels := through.Levels(t.Context())
		if levels.Level != floor || levels.Next != newest || levels.Changes == "" || len(levels.Members) != 3 {
			t.Errorf("before: %+v", levels)
		}
		for _, m := range levels.Members {
			if m.Newest != newest || m.Error != "" {
				t.Errorf("server %d: %+v", m.ID, m)
			}
		}
		for range 2 { // the second time it has risen already
			if err := through.RaiseLevel(t.Context(), newest); err != nil {
				t.Fatal(err)
			}
		}
		id := through.Status().ClusterID
		if len(id) != 32 {
			t.Errorf("the cluster's identity is %q", id)
		}
		for _, wrong := range []uint64{floor, 99} {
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
			if status := cluster.Server(i).Status(); status.Level != newest || status.ClusterID != id {
				t.Errorf("server %d has level %d of cluster %s, want the newest level of %s", i+1, status.Level, status.ClusterID, id)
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
		}, held)
		if err := cluster.Server(0).RaiseLevel(t.Context(), newest); err != nil {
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
				Level   string // the log level
				Feature int    `json:"feature_level"`
			}
			if err := json.Unmarshal([]byte(line), &entry); err != nil || entry.Level != "info" || entry.Feature != int(newest) {
				t.Errorf("%s: %+v, %v", line, entry, err)
			}
		}
		if risen != 1 {
			t.Errorf("it is logged %d times", risen)
		}
	})
}

func TestStatusShowsQuotaOverItsAllowance(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, ctx := servertest.StartVirtual(t, 1), t.Context()
		c := cluster.Client(t)
		for i := range 150 {
			_, _, err := c.Create(ctx, fmt.Sprintf("/registry/%030000d", i), nil, client.Parents())
			wantError(t, err, nil)
		}
		for _, limit := range []int64{10 << 20, 40 << 20} {
			wantError(t, admin.ChangeQuota(ctx, c, "/registry", func(q *access.Quota) { q.Bytes.Hard = limit }), nil)
			time.Sleep(12 * time.Second) // in virtual time, past the next check
			status := cluster.Server(0).Cluster(ctx)
			shown := slices.ContainsFunc(status.Notices, func(p health.Problem) bool { return p.Code == health.AllowanceExceeded })
			if shown != (limit == 10<<20) || len(status.Problems) > 0 {
				t.Errorf("limit %d: notices %+v, problems %+v", limit, status.Notices, status.Problems)
			}
		}
	})
}
