package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/internal/test/support/nosync"
	"github.com/coxswain-io/coxswain/wire"
)

// stuckLog is a log whose feature level cannot be raised.
type stuckLog struct{ *consensus.Log }

func (stuckLog) PrepareLevelByMajority(context.Context, uint64) error { return errors.New("stuck") }

func TestServerBelowFloorAdmitsNobodyAndRisesAfterRestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := launchIn(t, dir, withZooKeeper, func(c *Config) {
			c.OpenLog = func(cfg consensus.Config, m consensus.Machine) (Log, error) {
				l, err := consensus.Open(cfg.WithFileSystem(nosync.New()), m)
				return stuckLog{l}, err
			}
		})
		if err := s.register(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, w := loginAs(t, s, "", ""); w.Code != wire.CodeNoQuorum || w.Detail != belowFloorDetail {
			t.Errorf("a native client gets %v: %s", w.Code, w.Detail)
		}
		if _, err := new(juteclient.Client).ConnectOn(dial(t, s, s.ZooKeeperAddr())); err == nil {
			t.Error("a ZooKeeper client is served")
		}
		if s.checkEtcd() == nil || s.IsReady() {
			t.Error("the server is ready, or serves etcd clients")
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if level := startIn(t, dir).Status().Level; level != uint64(state.LevelNewest) {
			t.Errorf("after a restart, the new cluster has level %d", level)
		}
	})
}

// writeOldData leaves an empty cluster just below the floor in dir, and returns its server's
// configuration.
func writeOldData(t *testing.T, dir string) Config {
	t.Helper()
	var log *consensus.Log
	s := launchIn(t, dir, func(c *Config) {
		c.OpenLog = func(cfg consensus.Config, m consensus.Machine) (_ Log, err error) {
			log, err = consensus.Open(cfg.WithFileSystem(nosync.New()), m)
			return stuckLog{log}, err
		}
	})
	const level = state.LevelFloor - 1
	ctx := t.Context()
	if err := errors.Join(s.register(ctx), log.PrepareLevel(ctx, uint64(level)), s.proposeRaise(ctx, s.replica.level(), level), s.Close()); err != nil {
		t.Fatal(err)
	}
	return s.config
}

func TestOldDataRisesToFloorUnlessHeld(t *testing.T) {
	for name, test := range map[string]struct{ record, refusal string }{
		"pending":    {fmt.Sprintf(`{"to":%d}`, state.LevelFloor), ""},
		"held":       {fmt.Sprintf(`{"to":%d,"held":true}`, state.LevelFloor), "is on hold"},
		"unreadable": {"", "raise.json and restart"},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			dir := t.TempDir()
			config := writeOldData(t, dir)
			if err := os.WriteFile(filepath.Join(config.DataDir, "raise.json"), []byte(test.record), 0o600); err != nil {
				t.Fatal(err)
			}
			if test.refusal == "" {
				s := startIn(t, dir, withSuperUser(t), withoutAnonymous)
				if level, mode := s.replica.level(), s.replica.mode(); level != state.LevelFloor || mode.LoginRequired {
					t.Errorf("got level %d and %+v, want the floor and the old cluster's open mode", level, mode)
				}
				return
			}
			_, err := Start(config)
			if !errors.Is(err, consensus.ReasonLevel) || !strings.Contains(err.Error(), test.refusal) {
				t.Errorf("got %v, want a refusal with %q", err, test.refusal)
			}
		})
	}
}

// The record of a hold stays after an operator has raised the level.
func TestHoldLeftOverFromBelowFloorHasEnded(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		file := filepath.Join(writeOldData(t, dir).DataDir, "raise.json")
		if err := errors.Join(startIn(t, dir).Close(), os.WriteFile(file, fmt.Appendf(nil, `{"to":%d,"held":true}`, state.LevelFloor), 0o600)); err != nil {
			t.Fatal(err)
		}
		if c := startIn(t, dir).Cluster(t.Context()); c.Level != uint64(state.LevelFloor) || c.Raise == nil || c.Raise.State != health.RaisePending {
			t.Errorf("got level %d and the raise %+v, want a pending one", c.Level, c.Raise)
		}
	})
}

func TestNewClusterAtFloorRequiresLogins(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withSuperUser(t), withoutAnonymous, func(c *Config) { c.HoldLevel = true })
		if level, mode := s.replica.level(), s.replica.mode(); level != state.LevelFloor || !mode.LoginRequired {
			t.Errorf("got level %d and %+v", level, mode)
		}
	})
}
