package mirror

import (
	"context"
	"fmt"
)

// levelMin is the lowest feature level of a source or target. An older cluster would silently lose
// leased keys, the roles of containers and the record of a failover.
const levelMin = 16

// checkLevel checks the level in a batch from side, which for a standby is at most its source's. The
// error is no [SourceError], because a promotion would then take the source for lost.
func checkLevel(side Side, level uint64) error {
	if level >= levelMin {
		return nil
	}
	return fmt.Errorf("%s at %s has feature level %d, and a mirror needs level %d in both clusters; see coxswain members level",
		side.Path, side.Address, level, levelMin)
}

// checkTargetLevel fails if the target is below levelMin. It must be called before each batch: a
// standby reports its own level only once a batch has recorded that its source has levelMin.
func (l *link) checkTargetLevel(ctx context.Context) error {
	if l.targetHasLevel {
		return nil
	}
	back := &link{Mirror: l.Reversed(), source: l.target}
	b, err := back.probe(ctx)
	if err != nil {
		return err
	}
	l.targetHasLevel = b.Level >= levelMin
	if !l.targetHasLevel && len(b.Upstream) > 0 {
		state, err := l.standby(ctx)
		if err != nil || state.SourceLevel < levelMin {
			return err
		}
	}
	return checkLevel(l.Target, b.Level)
}
