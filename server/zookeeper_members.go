package server

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/server/consensus"
	"github.com/coxswain-io/coxswain/server/zookeeper"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

// followerPollTimeout keeps mntr well within the one-second timeout of common probes.
const followerPollTimeout = 200 * time.Millisecond

// ensembleConfig returns the data of /zookeeper/config, which is empty for a standalone server. It
// omits client addresses, because Curator would replace its connect string with them.
func ensembleConfig(st consensus.Status) string {
	lines := map[uint64]string{}
	for _, nonVoters := range []map[uint64]string{st.Joining, st.Observers} {
		for id, addr := range nonVoters {
			lines[id] = addr + ":0:observer" // there is no election port
		}
	}
	for id, addr := range st.Members {
		lines[id] = addr + ":0:participant"
	}
	if len(lines) <= 1 {
		return ""
	}
	var text strings.Builder
	for _, id := range slices.Sorted(maps.Keys(lines)) {
		fmt.Fprintf(&text, "server.%d=%s\n", id, lines[id])
	}
	return text.String() + "version=0"
}

// refreshConfig updates this connection's /zookeeper/config before req reads it. Membership is not
// part of the tree, so a watch on the node fires at the client's next ping or read of it.
func (c *zookeeperConn) refreshConfig(req *wire.Request) {
	if !zookeeper.ReadsConfig(req) && !(c.knowsConfig && req.Kind == wire.Ping) {
		return
	}
	c.knowsConfig = true
	config := ensembleConfig(c.raft.Status())
	if config == c.view.Config { // only the reader writes it
		return
	}
	c.replica.read(func(st *store) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.view.Config = config
		c.out.Follow(st.Zxid(), func(out []byte) []byte {
			return c.finish(c.view.AppendConfigChanged(out), len(out), zookeeper.Go)
		})
		c.settle()
	})
}

// countFollowers counts the live members for a leader's mntr. Members that are too distant to
// report in time are judged by their Raft traffic.
func (b *backend) countFollowers(f *zookeeper.Figures) {
	if b.raft.process == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), followerPollTimeout)
	defer cancel()
	voters := b.raft.Status().Members
	traffic, _ := b.raft.Log.(interface{ LastHeard(uint64) time.Time })
	for _, m := range b.raft.process.MemberLevels(ctx) {
		heard := traffic != nil && time.Since(traffic.LastHeard(m.ID)) < session.LeaseMS*time.Millisecond
		if m.ID == uint64(b.me) || m.Err != nil && !heard {
			continue
		}
		report, err := health.UnmarshalReport(m.Report)
		switch {
		case voters[m.ID] == "":
			f.Observers++
		case m.Starting() || err == nil && !report.Ready:
			f.Followers++
		default:
			f.Followers++
			f.SyncedFollowers++
		}
	}
}
