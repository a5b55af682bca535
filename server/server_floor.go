package server

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/server/internal/autoraise"
)

// floorRetry is the pause after a failed attempt to reach [state.LevelFloor].
const floorRetry = 200 * time.Millisecond

// checkHold implements [consensus.Config].CheckHold.
func (c *Config) checkHold() error {
	held, err := autoraise.Holds(c.DataDir, uint64(state.LevelFloor))
	if err != nil {
		return &consensus.Refusal{Reason: consensus.ReasonLevel, Detail: fmt.Sprintf("cannot tell whether the feature level is on hold: %v; "+
			"to let this release raise it to %d, delete %s and restart the server", err, state.LevelFloor, filepath.Join(c.DataDir, autoraise.FileName))}
	}
	if held {
		return &consensus.Refusal{Reason: consensus.ReasonLevel, Detail: fmt.Sprintf("the cluster is on hold below feature level %d, which this release needs: "+
			"start every server with release %s, run \"coxswain members level %[1]d --data-dir %[3]s\", and then upgrade again",
			state.LevelFloor, state.FloorRelease, c.DataDir)}
	}
	return nil
}

// reachFloor returns nil once the applied state has a level that this release serves. It raises
// older data to the floor, and a new cluster to the newest level. Either needs only a majority, so
// that one dead member cannot keep the others from serving. The log has refused to open if older data
// is on hold, and stops the server if it finds a peer of an older release beside such data.
func (s *Server) reachFloor(ctx context.Context) error {
	if err := s.register(ctx); err != nil {
		return err
	}
	mayBeNewest := !s.config.HoldLevel
	for !s.replica.serves() {
		from, to := s.replica.level(), state.LevelFloor
		var isNew bool
		s.replica.read(func(st *store) { isNew = st.IsNew() })
		if isNew && mayBeNewest {
			to = state.LevelNewest
		}
		// A server that refuses to serve must leave data that its previous release can open.
		if !isNew && s.refuseIfOpen() {
			return s.refusal
		}
		err := s.raft.PrepareLevelByMajority(ctx, uint64(to))
		if err == nil {
			err = s.proposeRaise(ctx, from, to)
		}
		switch {
		case err == nil:
		case errors.Is(err, consensus.ReasonLevel) && to > state.LevelFloor:
			mayBeNewest = false // a member runs the previous release
		default:
			s.log.Debug().Err(err).Msg("cannot raise the feature level yet")
			if err := sleep.For(ctx, floorRetry); err != nil {
				return err
			}
		}
	}
	return nil
}
