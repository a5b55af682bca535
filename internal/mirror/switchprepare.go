package mirror

import (
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// prepare does what it can while the source is still writable. The target catches up, so that draining
// it takes only a moment.
func (s *switchOver) prepare(ctx context.Context) error {
	now, err := s.probe(ctx)
	if err != nil {
		return err
	}
	if err := s.syncAccess(ctx); err != nil {
		return err
	}
	if err := s.send(ctx, wire.MirrorCommand{Action: wire.MirrorReport}); err != nil { // needs the permission to promote
		return err
	}
	for s.to.is(wire.MirrorStandby) && !s.to.holds(now.Fence) {
		if err := s.carry(ctx); err != nil && !errors.Is(err, client.ErrMismatch) {
			return err
		}
		if err := s.back.readSource(ctx); err != nil {
			return err
		}
	}
	if !s.to.is(wire.MirrorStandby) {
		return ErrPromoted
	}
	target, err := s.back.probe(ctx) // a standby's level is at most its source's
	if err == nil && target.Level < switchLevel {
		return fmt.Errorf("a switch-over needs feature level %d in both clusters; see coxswain members level", switchLevel)
	}
	if err != nil {
		return err
	}
	return s.checkReversible(ctx)
}

// checkReversible fails if the source would reject the target's nodes because it protects them less.
// That depends on the clusters' logins and namespaces, so the first nodes stand for all.
func (s *switchOver) checkReversible(ctx context.Context) error {
	var listings [2]batch
	for i, direction := range []*switchOver{s, s.back} {
		var err error
		if listings[i], err = direction.fetch(ctx, wire.Cluster{}, wire.Checkpoint{Next: "/"}); err != nil {
			return err
		}
	}
	originals := map[string]znode.Delta{}
	for _, d := range listings[0].Deltas {
		originals[d.Path] = d
	}
	for _, d := range listings[1].Deltas {
		switch original, known := originals[d.Path]; {
		case !known:
		case d.Namespaced && !original.Namespaced:
			return fmt.Errorf("%s could not become the standby, because the subtree is in a namespace only at %s", s.Source.Address, s.Target.Address)
		case d.Private && !original.Private && d.Aversion == original.Aversion:
			return fmt.Errorf("%s could not become the standby, because it is open to anonymous clients; run cox access required there", s.Source.Address)
		}
	}
	return nil
}
