package takeover

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/preflight"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zookeeper"
	"github.com/coxswain-io/coxswain/internal/migration"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/consensus"
	"github.com/coxswain-io/coxswain/server/watch"
	"github.com/coxswain-io/coxswain/znode"
)

// The estimates are extrapolated from the measurements in docs/performance.md.
const (
	switchPause     = time.Second // including the exit of the JVM
	pausePerSession = time.Millisecond
	reconnectDelay  = 2 * time.Second // the longest that Java's client sleeps between attempts

	handBackBase    = 5 * time.Second // for starting the JVMs and an election
	handBackPerNode = 80 * time.Microsecond
	handBackPerMiB  = 20 * time.Millisecond

	nodeMemoryBytes = 250 // in a server, besides path and data
)

func handBackPause(nodes, dataBytes int64) time.Duration {
	return (handBackBase + time.Duration(nodes)*handBackPerNode + time.Duration(dataBytes>>20)*handBackPerMiB).Round(time.Second)
}

type checker struct {
	local    *zoocfg.Server
	config   *server.Config
	findings []preflight.Finding
}

func (c *checker) add(subject string, result preflight.Result, format string, args ...any) {
	c.findings = append(c.findings, preflight.New(subject, result, format, args...))
}

// failed reports err as a problem, unless it is nil.
func (c *checker) failed(subject string, err error) bool {
	if err != nil {
		c.add(subject, preflight.Problem, "%v", err)
	}
	return err != nil
}

// Check reports what would keep a server from taking over from the local member. config is nil if
// the server's settings are invalid. Check only reads files and sends four-letter words.
func Check(ctx context.Context, local *zoocfg.Server, config *server.Config) []preflight.Finding {
	c := &checker{local: local, config: config}
	c.ensemble()
	srvr := ""
	if config != nil {
		srvr = c.member(ctx)
	}
	epoch, err := readEpoch(local)
	c.failed("files", err)
	if files, err := loadSource(local, epoch); !c.failed("files", err) {
		c.failed("files", files.VerifyDigest())
		c.freshness(files, srvr)
		c.nodes(files)
		c.sessions(files.Sessions(), field(srvr, "Mode:"))
	}
	return c.findings
}

func (c *checker) ensemble() {
	for _, blocker := range c.local.Blockers {
		c.add("ensemble", preflight.Problem, "%s", blocker)
	}
	voters := count(c.local.Ensemble, func(m migration.Member) bool { return m.Voter })
	c.add("ensemble", preflight.OK, "member %d; voters: %d; to stop before the source: %d", c.local.ID, voters, (voters-1)/2)
	if voters < len(c.local.Ensemble) {
		c.add("ensemble", preflight.Warning, "each observer needs a server too; add it with coxswain members add --observer")
	}
	if c.local.ReadOnlyMode && !c.local.Standalone {
		c.add("ensemble", preflight.Warning, "read-only mode is enabled, so the pause lasts until every member is retired and stopped")
	}
	if myid, err := zoocfg.ReadMyID(c.local.DataDir); !c.failed("myid", err) && myid.RetiredBy != 0 {
		c.add("myid", preflight.Warning, "this member is already retired")
	}
	c.failed("myid", checkMyIDWritable(c.local.DataDir))
}

// member checks the running ZooKeeper and returns its response to srvr.
func (c *checker) member(ctx context.Context) string {
	agent, err := NewAgent(c.local, c.config, zerolog.Nop())
	if c.failed("ZooKeeper", err) {
		return ""
	}
	srvr, err := agent.prober.word(ctx, "srvr")
	mode := field(srvr, "Mode:")
	if mode == "" {
		if !c.failed("ZooKeeper", err) {
			c.add("ZooKeeper", preflight.Problem, "not serving: %.80q", srvr)
		}
		return ""
	}
	c.add("ZooKeeper", preflight.OK, "serving on %s in mode %.20q", agent.prober.addr, mode)
	mntr, _ := agent.prober.word(ctx, "mntr") // a failure is reported as an unknown count
	switch watches, err := strconv.Atoi(field(mntr, "zk_watch_count")); {
	case err != nil:
		c.add("watches", preflight.Warning, "not counted; add mntr to 4lw.commands.whitelist to compare them with the limits")
	case watches*len(c.local.Ensemble) > c.config.WatchesMax:
		c.add("watches", preflight.Problem, "%d on this member, and one server may receive those of all; raise --max-watches", watches)
	case watches > cmp.Or(c.config.WatchesPerConnectionMax, watch.MaxPerWatcher):
		c.add("watches", preflight.Warning, "%d on this member; no single client may have more than --max-watches-per-connection", watches)
	default:
		c.add("watches", preflight.OK, "%d on this member", watches)
	}
	return srvr
}

// freshness compares the files with the zxid that ZooKeeper reported before they were read. The
// first zxid of an epoch belongs to no transaction.
func (c *checker) freshness(files *source, srvr string) {
	if zxid, err := strconv.ParseUint(field(srvr, "Zxid:"), 0, 64); err == nil && uint32(zxid) > 0 && znode.Zxid(zxid) > files.Zxid() {
		c.add("files", preflight.Warning, "they end at %v, but ZooKeeper is at %#x; unless its disk lags, dataDir or dataLogDir is wrong", files.Zxid(), zxid)
	}
}

func (c *checker) nodes(files *source) {
	var nodes, bytes int64
	var problems []string
	var orphans tally
	scratch := znode.NewTree()
	for n := range files.Nodes() {
		nodes, bytes = nodes+1, bytes+int64(len(n.Path)+len(n.Data))
		orphans.addIf(n.Kind == znode.Ephemeral && files.Sessions()[n.Owner] == 0, n.Path)
		r := asStored(n)
		if err := cmp.Or(checkNode(r), checkStat(scratch, r, files.Zxid())); err != nil {
			problems = append(problems, err.Error())
		}
	}
	slices.Sort(problems)
	for _, problem := range problems {
		c.add("nodes", preflight.Problem, "%s", problem)
	}
	for _, line := range orphans.describe(nil, "ephemeral nodes without a session, which the switch deletes") {
		c.add("nodes", preflight.Warning, "%s", line)
	}
	if files.HadQuotas() {
		c.add("nodes", preflight.Warning, "quotas are not taken over; set them again with cox setquota")
	}
	size := uint64(bytes + nodes*nodeMemoryBytes)
	c.add("files", preflight.OK, "%d nodes up to zxid %v, about %d MiB in a server; a hand-back would pause clients for about %v",
		nodes-1, files.Zxid(), size>>20+1, handBackPause(nodes, bytes))
	if c.config == nil {
		return
	}
	if limit := c.config.MemoryLimit; limit > 0 && size > limit/3*2 {
		c.add("memory", preflight.Problem, "the nodes exceed two thirds of --memory-limit")
	}
	if free, err := consensus.FreeDisk(preflight.Existing(c.config.DataDir)); !c.failed("disk", err) {
		c.findings = append(c.findings, preflight.Space(free-min(free, 2*size), c.config.DiskWatermark)) // log and snapshot
	}
}

// checkStat runs the cluster's own validation on r, by storing it in a scratch tree.
func checkStat(scratch *znode.Tree, r znode.Record, last znode.Zxid) error {
	path := r.Path
	r.Path, r.Data = "/node", nil
	if err := scratch.Mirror(znode.Txn{Zxid: last, Strict: true}, []znode.Record{r}); err != nil {
		return errors.New(zookeeper.Problem{Path: path, Reason: err.Detail}.String())
	}
	return nil
}

func (c *checker) sessions(timeouts map[uint64]int32, mode string) {
	for _, id := range slices.Sorted(maps.Keys(timeouts)) {
		c.failed("sessions", checkSession(id, timeouts[id]))
	}
	if c.config != nil && len(timeouts) > c.config.ConnectionsMax {
		c.add("sessions", preflight.Problem, "all %d may connect to one server; raise --max-connections", len(timeouts))
	}
	pause := switchPause + time.Duration(len(timeouts))*pausePerSession
	if mode == "follower" {
		pause += c.local.Tick / 2 // until the leader notices that it has no quorum
	}
	pause = pause.Round(100 * time.Millisecond)
	if len(timeouts) == 0 {
		c.add("pause", preflight.OK, "about %v; there are no sessions", pause)
		return
	}
	result, shortest := preflight.OK, time.Duration(slices.Min(slices.Collect(maps.Values(timeouts))))*time.Millisecond
	if pause+reconnectDelay >= shortest {
		result = preflight.Problem
	}
	c.add("pause", result, "about %v with this member as the source, plus up to %v to reconnect; the shortest of %d session timeouts is %v",
		pause, reconnectDelay, len(timeouts), shortest)
}
