package zookeeper

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// Words lists the supported four-letter words. A client sends one instead of a connect request and
// receives a text response, after which the server closes the connection.
var Words = []string{"conf", "cons", "dirs", "envi", "isro", "mntr", "ruok", "srvr", "stat", "wchs"}

// Word returns the four-letter word in a connection's first bytes, or false if they begin a connect
// request. The two cannot be confused: read as a frame length, a word would exceed 1.6 billion.
func Word(first [4]byte) (string, bool) {
	for _, b := range first {
		if b < 'a' || b > 'z' {
			return "", false
		}
	}
	return string(first[:]), true
}

// ModeReadOnly is the [Figures].Mode of a server that serves reads without a quorum.
const ModeReadOnly = "read-only"

const notServing = "This ZooKeeper instance is not currently serving requests"

// Latency summarizes the time from receiving a request to queueing its response.
type Latency struct {
	MinMS, MaxMS, LastMS int64
	AvgMS                float64
}

// Figures are the statistics that words and AdminServer commands report.
type Figures struct {
	Serving bool   // the server is serving requests
	Version string // the server's version
	Built   string // build time, as "01/02/2006 15:04 UTC"
	Mode    string // leader, follower, observer, standalone or read-only

	// Statistics of the ZooKeeper port.
	Received, Sent uint64 // frame counts
	Connections    int
	Clients        []ClientFigures // for stat and cons

	// Statistics of the whole server.
	Outstanding                       int64 // requests in flight
	Zxid                              znode.Zxid
	Nodes, DataBytes                  int64
	Watches                           int
	Followers, SyncedFollowers        int    // for mntr on a leader
	Ephemerals, FilesOpen, FilesMax   int64  // for mntr
	WatchedPaths, WatchingConnections int    // for wchs
	DataDirBytes                      int64  // for dirs
	Host                              string // for envi
	DataDir                           string
	ServerID                          uint64
	// ConnectionsMax is the limit per client address; 0 is no limit.
	ClientPort, ConnectionsMax                       int
	TickMS, SessionTimeoutMinMS, SessionTimeoutMaxMS int64

	Latency    Latency
	UptimeMS   int64
	SecurePort int
	Voters     int
	Observers  int // for mntr on a leader: the live non-voters
	LeaderID   uint64
	LeaderHost string
	Ensemble   string // for conf: the data of /zookeeper/config
}

// ClientFigures are the statistics of one connection.
type ClientFigures struct {
	Addr           string // address and port
	Queued         int    // requests in flight
	Received, Sent uint64 // frame counts
	Session        session.ID
	ConnectedMS    int64 // connection time, in Unix milliseconds
	TimeoutMS      int64
	Latency        Latency
}

// AppendWord appends the response to a four-letter word. enabled lists the allowed words; "*"
// allows all.
func AppendWord(out []byte, word string, enabled []string, f *Figures) []byte {
	switch {
	case !slices.Contains(enabled, word) && !slices.Contains(enabled, "*"):
		// Tools match this exact text.
		return fmt.Appendf(out, "%s is not executed because it is not in the whitelist.\n", word)
	case !slices.Contains(Words, word):
		return fmt.Appendf(out, "%s is not executed because it is not supported. The supported words are %s.\n", word, strings.Join(Words, ", "))
	case word == "ruok":
		return append(out, "imok"...)
	case word == "conf":
		return f.appendConf(out)
	case word == "envi":
		return fmt.Appendf(out, "Environment:\nzookeeper.version=%s\nhost.name=%s\n", f.version(), f.Host)
	case !f.Serving:
		return append(out, notServing+"\n"...)
	}
	switch word {
	case "isro":
		if f.Mode == ModeReadOnly {
			return append(out, "ro"...)
		}
		return append(out, "rw"...)
	case "srvr":
		return f.appendServer(fmt.Appendf(out, "Zookeeper version: %s\n", f.version()))
	case "stat":
		out = fmt.Appendf(out, "Zookeeper version: %s\nClients:\n", f.version())
		for i := range f.Clients {
			c := &f.Clients[i]
			out = fmt.Appendf(out, " /%s[1](queued=%d,recved=%d,sent=%d)\n", c.Addr, c.Queued, c.Received, c.Sent)
		}
		return f.appendServer(append(out, '\n'))
	case "cons":
		for i := range f.Clients {
			out = f.Clients[i].append(out)
		}
		return append(out, '\n')
	case "mntr":
		f.monitor(func(name string, value any) { out = fmt.Appendf(out, "zk_%s\t%v\n", name, value) })
		return out
	case "wchs":
		return fmt.Appendf(out, "%d connections watching %d paths\nTotal watches:%d\n", f.WatchingConnections, f.WatchedPaths, f.Watches)
	}
	// The only remaining word, dirs.
	return fmt.Appendf(out, "datadir_size: %d\nlogdir_size: %d\n", f.DataDirBytes, f.DataDirBytes)
}

// version returns the emulated ZooKeeper version, followed by the server's own version and build
// time. Clients parse it, so the server's version is restricted to letters, digits, dots and
// hyphens.
func (f *Figures) version() string {
	own := strings.Map(func(r rune) rune {
		if r < 0x80 && (r == '.' || r == '-' || '0' <= r && r <= '9' || 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z') {
			return r
		}
		return '-'
	}, f.Version)
	return "3.9.5-" + own + ", built on " + f.Built
}

// appendServer appends all lines of the srvr response but the first. Their format must not change,
// because go-zookeeper parses them with a single regular expression.
func (f *Figures) appendServer(out []byte) []byte {
	out = fmt.Appendf(out, "Latency min/avg/max: %d/%.3f/%d\n", f.Latency.MinMS, f.Latency.AvgMS, f.Latency.MaxMS)
	return fmt.Appendf(out, "Received: %d\nSent: %d\nConnections: %d\nOutstanding: %d\nZxid: 0x%x\nMode: %s\nNode count: %d\n",
		f.Received, f.Sent, f.Connections, f.Outstanding, uint64(f.Zxid), f.Mode, f.Nodes+builtinNodes+1)
}

// append appends the connection's line of the cons response. Fields that are not tracked are NA or
// 0.
func (c *ClientFigures) append(out []byte) []byte {
	return fmt.Appendf(out, " /%s[1](queued=%d,recved=%d,sent=%d,sid=0x%x,lop=NA,est=%d,to=%d,lcxid=0x0,lzxid=0x0,lresp=0,llat=%d,minlat=%d,avglat=%.0f,maxlat=%d)\n",
		c.Addr, c.Queued, c.Received, c.Sent, uint64(c.Session), c.ConnectedMS, c.TimeoutMS,
		c.Latency.LastMS, c.Latency.MinMS, c.Latency.AvgMS, c.Latency.MaxMS)
}

// monitor calls line for each value that mntr reports.
func (f *Figures) monitor(line func(name string, value any)) {
	line("version", f.version())
	line("server_state", f.Mode)
	line("avg_latency", f.Latency.AvgMS)
	line("min_latency", f.Latency.MinMS)
	line("max_latency", f.Latency.MaxMS)
	line("packets_received", f.Received)
	line("packets_sent", f.Sent)
	line("num_alive_connections", f.Connections)
	line("outstanding_requests", f.Outstanding)
	line("znode_count", f.Nodes+builtinNodes+1)
	line("watch_count", f.Watches)
	line("ephemerals_count", f.Ephemerals)
	line("approximate_data_size", f.DataBytes)
	line("open_file_descriptor_count", f.FilesOpen)
	line("max_file_descriptor_count", f.FilesMax)
	line("uptime", f.UptimeMS)
	if f.Mode != "standalone" {
		line("quorum_size", f.Voters)
	}
	if f.Mode == "leader" {
		line("learners", f.Followers+f.Observers)
		line("followers", f.Followers)
		line("synced_followers", f.SyncedFollowers)
		line("synced_observers", f.Observers)
		line("pending_syncs", 0) // followers serve sync themselves, after a read barrier
	}
}

func (f *Figures) appendConf(out []byte) []byte {
	out = fmt.Appendf(out, "clientPort=%d\nsecureClientPort=%d\ndataDir=%s\ntickTime=%d\nmaxClientCnxns=%d\nminSessionTimeout=%d\nmaxSessionTimeout=%d\nserverId=%d\n",
		f.ClientPort, f.SecurePort, f.DataDir, f.TickMS, f.ConnectionsMax, f.SessionTimeoutMinMS, f.SessionTimeoutMaxMS, f.ServerID)
	if f.Ensemble != "" {
		out = fmt.Appendf(out, "membership: \n%s\n", f.Ensemble)
	}
	return out
}
