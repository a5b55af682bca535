package server

import (
	"context"
	"errors"
	"testing"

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
