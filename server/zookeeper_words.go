package server

import (
	"io"
	"io/fs"
	"math"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper"
	"github.com/coxswain-io/coxswain/session"
)

// serveWord responds if the connection starts with a four-letter word.
func (c *zookeeperConn) serveWord() {
	first := c.frames.Buffered()
	if len(first) < 4 {
		return
	}
	if word, ok := zookeeper.Word([4]byte(first)); ok {
		f := c.port.figures(c.backend, word)
		c.lingers.Store(true) // many tools send a newline after the word
		c.respondAndClose(zookeeper.AppendWord(nil, word, c.config.ZooKeeperWords, &f))
	}
}

// appendWordWhileStarting responds to a four-letter word on a connection that was rejected because
// the server's first start is still waiting for other members. Health probes expect "imok" even
// without a quorum, and the other members may not be started until a probe succeeds.
func (c *zookeeperConn) appendWordWhileStarting(out []byte) []byte {
	// Read any line ending too, because closing with unread input resets the connection.
	var first [64]byte
	if _, err := io.ReadAtLeast(c.socket, first[:], 4); err != nil || c.plaintextRefused() {
		return out
	}
	// The conf and envi words need figures that are not available yet.
	if word, ok := zookeeper.Word([4]byte(first[:])); ok && word != "conf" && word != "envi" {
		return zookeeper.AppendWord(out, word, c.config.ZooKeeperWords, &zookeeper.Figures{})
	}
	return out
}

// figures collects the statistics for word. Expensive values are computed only if it needs
// them.
func (p *zookeeperPort) figures(b *backend, word string) zookeeper.Figures {
	st := b.cluster.Status()
	f := zookeeper.Figures{
		Serving: st.Ready && st.Leader != 0, Version: st.Version, Built: builtAt(st.CommitDate), Mode: "follower",
		Outstanding: st.RequestsInFlight, Zxid: st.Zxid, Nodes: st.Znodes, DataBytes: st.DataBytes, Watches: st.Watches,
		Connections: st.ZooKeeperConnections, Received: st.ZooKeeperRequests, Sent: st.ZooKeeperReplies,
		DataDir: b.config.DataDir, ServerID: st.Server, ConnectionsMax: b.limits.Load().ConnectionsPerAddressMax,
		SessionTimeoutMinMS: b.config.ZooKeeper.SessionTimeoutMin.Milliseconds(),
		SessionTimeoutMaxMS: b.config.ZooKeeper.SessionTimeoutMax.Milliseconds(),
		// ZooKeeper's minimum session timeout is two ticks.
		TickMS:     b.config.ZooKeeper.SessionTimeoutMin.Milliseconds() / 2,
		ClientPort: p.plainPort, SecurePort: p.securePort, Latency: p.latency.Summary(),
		UptimeMS: int64(b.now()), Voters: len(st.Members), LeaderID: st.Leader,
	}
	// LeaderHost stays empty if the leader is unknown.
	f.LeaderHost, _, _ = net.SplitHostPort(st.Members[strconv.FormatUint(st.Leader, 10)])
	switch {
	case b.readOnlyMode():
		f.Mode, f.Serving = zookeeper.ModeReadOnly, true
	case len(st.Members)+len(st.Joining)+len(st.Observers) == 1:
		f.Mode = "standalone"
	case st.Observers[strconv.FormatUint(st.Server, 10)] != "":
		f.Mode = "observer"
	case st.Leader == st.Server:
		f.Mode = "leader"
	}
	if b.replica.hasUnimported() {
		f.Serving = false
	}
	switch word {
	case "cons", "stat":
		for _, other := range b.conns.all() {
			c, _ := other.(*conn)
			if z := p.find(c); z != nil {
				f.Clients = append(f.Clients, z.figures())
			}
		}
		b.replica.read(func(st *store) {
			for i := range f.Clients {
				info, _ := st.Sessions().Get(f.Clients[i].Session)
				f.Clients[i].TimeoutMS = info.TimeoutMS
			}
		})
	case "conf":
		f.Ensemble = ensembleConfig(b.raft.Status())
	case "envi":
		f.Host, _ = os.Hostname() // empty if unknown
	case "wchs":
		b.watches.with(func(t *watch.Table[*conn]) { f.WatchingConnections, f.WatchedPaths = t.Spread() })
	case "dirs":
		f.DataDirBytes = bytesBelow(b.config.DataDir)
	case "mntr":
		files, _ := os.ReadDir("/proc/self/fd") // Linux only
		most, _ := openFiles()                  // 0 if unknown
		f.FilesOpen, f.FilesMax = int64(len(files)), int64(min(most, math.MaxInt64))
		b.replica.read(func(st *store) {
			st.Sessions().Each(0, func(i session.Info) bool {
				f.Ephemerals += st.Tree().EphemeralCount(uint64(i.ID))
				return true
			})
		})
		if f.Mode == "leader" {
			b.countFollowers(&f)
		}
	}
	return f
}

// portOf returns the port of a listener, or -1, as ZooKeeper does, if there is none.
func portOf(l net.Listener) int {
	if addr, err := netip.ParseAddrPort(listenAddr(l)); err == nil {
		return int(addr.Port())
	}
	return -1
}

func (c *zookeeperConn) figures() zookeeper.ClientFigures {
	f := zookeeper.ClientFigures{Addr: c.socket.RemoteAddr().String(), Received: c.received.Load(), Sent: c.sent.Load(), Queued: c.queued()}
	f.Latency = c.latency.Summary()
	f.Session, _ = c.session()
	if f.Session != 0 {
		f.ConnectedMS = time.Now().UnixMilli() - int64(c.now()-c.helloAt)
	}
	return f
}

// builtAt formats a commit date as a ZooKeeper build date, which clients require even if unknown.
func builtAt(commitDate string) string {
	date, err := time.Parse(time.RFC3339, commitDate)
	if err != nil {
		date = time.Unix(0, 0)
	}
	return date.UTC().Format("01/02/2006 15:04 UTC")
}

// bytesBelow returns the total size of the files below dir, ignoring those that vanish.
func bytesBelow(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return nil
		}
		if info, err := d.Info(); err == nil {
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}
