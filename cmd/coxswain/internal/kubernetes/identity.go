package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/server"
)

const (
	// RemovedName is the name of the marker file that a server writes to its data directory when it
	// learns that it was removed from the cluster.
	RemovedName = "removed"
	// idStep is added to a pod's server ID whenever the pod needs a new one, so that the ID's last
	// digit is always the pod's ordinal.
	idStep = 10
)

// Pod is the pod in which this process serves.
type Pod struct {
	set     *Set
	ordinal int
}

// Prepare sets the ID, Join and Fatal fields in config for the server that is about to start in
// this pod.
//
// A server with data keeps its ID. One without data joins under an unused ID if another pod runs a
// server, and otherwise bootstraps with config.Members. A wrong guess is harmless: bootstrapping
// needs the consent of all those members, and the pod restarts if one refuses. If config.Members
// lists only this server, there is no such safeguard, so it bootstraps only if Kubernetes confirms
// that there is no other pod. No server bootstraps once a [Rollout] has recorded that the cluster
// was formed.
func (s *Set) Prepare(ctx context.Context, config *server.Config) (*Pod, error) {
	p := &Pod{s, ordinalIn(config.AdvertiseRaftAddr, s.raftAddr)}
	if p.ordinal == 0 {
		return nil, fmt.Errorf("--stateful-set %s requires an --advertise-raft-addr from %s to %s", s.name, s.raftAddr(1), s.raftAddr(replicasMax))
	}
	dir := filepath.Clean(config.DataDir)
	wasRemoved, err := p.moveRemovedData(dir)
	if err != nil {
		return nil, err
	}
	config.Fatal = func(err error) {
		if errors.Is(err, consensus.ReasonRemoved) {
			// Ignore a write error: without the marker, the peers report the removal again after
			// the next start.
			_ = os.WriteFile(filepath.Join(dir, RemovedName), []byte(err.Error()+"\n"), 0o600)
		}
	}
	id, err := consensus.StoredID(dir)
	if err == nil && id == 0 {
		id, err = p.unusedID(ctx, len(config.Members) > 0 && !config.Join && !wasRemoved, len(config.Members) == 1)
	}
	if id != 0 {
		// Always set Join, which the server ignores if it already has data.
		config.ID, config.Join, config.Members = id, true, nil
	}
	return p, err
}

// moveRemovedData renames dir if it belongs to a server that was removed from the cluster, and
// reports whether it did. The old data is kept until the next removal, because after a recovery
// from quorum loss it may hold writes that the cluster lacks.
func (p *Pod) moveRemovedData(dir string) (moved bool, _ error) {
	if _, err := os.Stat(filepath.Join(dir, RemovedName)); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	aside := dir + "." + RemovedName
	p.set.log.Info().Str("to", aside).Msg("this pod's previous server was removed from the cluster; moving its data")
	if err := os.RemoveAll(aside); err != nil {
		return false, err
	}
	return true, os.Rename(dir, aside)
}

// unusedID waits for a ready server and returns an ID that its cluster has never used. If
// mayBootstrap is set and no other pod runs a server, it returns 0. If sole is also set, it returns
// 0 only if no other pod exists.
func (p *Pod) unusedID(ctx context.Context, mayBootstrap, sole bool) (uint64, error) {
	progress := changeLog{log: p.set.log}
	for {
		statuses := make([]server.Status, replicasMax+1)
		var queries sync.WaitGroup
		for n := 1; n <= replicasMax; n++ {
			if n == p.ordinal {
				continue
			}
			queries.Go(func() {
				if err := p.set.admin(ctx, n, "/status", &statuses[n]); err != nil {
					// Log at debug level only, because most of the possible pods do not exist.
					p.set.log.Debug().Err(err).Msg("no status from another pod")
				}
			})
		}
		queries.Wait()
		var used []uint64
		for _, status := range statuses {
			mayBootstrap = mayBootstrap && status.Server == 0
			if status.Ready {
				used = append(used, status.UsedIDs...)
			}
		}
		if len(used) > 0 {
			id := uint64(p.ordinal)
			for slices.Contains(used, id) {
				id += idStep
			}
			return id, nil
		}
		reason := errors.New("no other pod reports a ready server that can add members")
		if mayBootstrap {
			reason = p.set.checkNeverFormed()
		}
		if reason == nil && sole {
			reason = p.checkAlone(ctx)
		}
		if reason == nil {
			return 0, ctx.Err()
		}
		progress.print(zerolog.InfoLevel, "waiting to join: "+reason.Error())
		if err := sleep.For(ctx, pollEvery); err != nil {
			return 0, fmt.Errorf("interrupted while waiting to join: %w", err)
		}
	}
}

// checkAlone fails unless Kubernetes confirms that the StatefulSet has no other pod. Failing to
// reach the other pods is not proof: kubectl scale adds pods without updating the initial member
// list, and a new pod's first requests to its peers can fail.
func (p *Pod) checkAlone(ctx context.Context) error {
	pods, err := p.set.pods(ctx)
	delete(pods, p.ordinal)
	if len(pods) > 0 {
		return errors.New("other pods exist, but none reports a ready server; to start an empty cluster, scale to one replica")
	}
	return err
}
