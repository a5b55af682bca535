package consensus

import (
	"cmp"
	"context"
	"fmt"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
)

// checkFloor returns a refusal if this start would raise the cluster to [Config].FloorLevel against
// a hold, or beside an older release. It runs before the start changes the data directory, and asks
// the peers that respond promptly. The others are checked before the first message to them.
func (l *Log) checkFloor() error {
	if l.dir.level.Load() >= l.cfg.FloorLevel {
		return nil
	}
	ctx, cancel := context.WithTimeout(l.ctx, askPastTicks*l.cfg.Tick)
	defer cancel()
	var raised bool
	var older error
	askRunning(ctx, l.transport, l.cfg.question(), addrsOf(l.book.Entries()), func(_ uint64, a peerquery.Answer) {
		raised = raised || a.Info.Level >= l.cfg.FloorLevel
		older = cmp.Or(older, l.cfg.checkPeerRelease(l.dir, a))
	})
	if raised { // while this server was down
		return nil
	}
	return cmp.Or(l.cfg.checkHold(l.dir), older)
}

func (c *Config) checkHold(dir *dataDir) error {
	if c.CheckHold == nil || dir.level.Load() >= c.FloorLevel {
		return nil
	}
	return c.CheckHold()
}

// checkPeerRelease returns a refusal if the cluster is below [Config].FloorLevel and a peer runs an
// older release. Even a release that supports the floor may have a reason to stay below it, such as
// a hold, which only that release can end.
func (c *Config) checkPeerRelease(dir *dataDir, a peerquery.Answer) error {
	level, newest := max(dir.level.Load(), a.Info.Level, 1), a.Info.NewestLevel
	if a.Cluster != c.Cluster || level >= c.FloorLevel || newest >= c.newestLevel() {
		return nil
	}
	if level == 1 && newest >= c.FloorLevel { // a new cluster, which either release raises to the floor
		return nil
	}
	start, alternative := "start every server with release "+c.FloorRelease, ""
	if newest < c.FloorLevel {
		start = "start this server with its previous release, upgrade every server to " + c.FloorRelease + " one release at a time"
		alternative = "; or stop all servers, and start them all with this release"
	}
	return &Refusal{Reason: ReasonRelease, Detail: fmt.Sprintf("server %d runs %s at feature level %d, and this release needs level %d: "+
		"%s, run \"coxswain members level %[4]d --data-dir %[6]s\", and then upgrade again%s",
		a.Replica, cmp.Or(a.Info.Release, "an older release"), level, c.FloorLevel, start, c.DataDir, alternative)}
}
