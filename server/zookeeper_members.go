package server

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper"
	"github.com/coxswain-io/coxswain/wire"
)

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
// part of the tree, so a membership change fires no watch by itself. A watch on the node fires when
// the client next pings or reads the node.
func (c *zookeeperConn) refreshConfig(req *wire.Request) {
	if !zookeeper.ReadsConfig(req) && !(c.knowsConfig && req.Kind == wire.Ping) {
		return
	}
	c.knowsConfig = true
	config := ensembleConfig(c.raft.Status())
	if config == c.view.Config { // no lock is needed: only the reader writes view.Config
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
