package takeover

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/preflight"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zkimport"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// These constants estimate pauses and memory use. They are extrapolated from the measurements in
// bench/README.md.
const (
	switchPause     = time.Second // including the exit of the JVM
	pausePerSession = time.Millisecond
	reconnectDelay  = 2 * time.Second // the longest that Java's client sleeps between attempts

	handBackBase    = 5 * time.Second // time to start the JVMs and elect a leader
	handBackPerNode = 80 * time.Microsecond
	handBackPerMiB  = 20 * time.Millisecond

	nodeMemoryBytes = 250 // memory per node in a server, besides its path and data
)

func handBackPause(nodes, dataBytes int64) time.Duration {
	return (handBackBase + time.Duration(nodes)*handBackPerNode + time.Duration(dataBytes>>20)*handBackPerMiB).Round(time.Second)
}

type checker struct {
	local    *zoocfg.Server
	config   *server.Config
	settings *zoocfg.Settings
	running  *zoocfg.Running // nil if it could not be read
	prober   *prober         // nil unless ZooKeeper is serving
	findings []preflight.Finding
}

func (c *checker) add(subject string, result preflight.Result, format string, args ...any) {
	c.findings = append(c.findings, preflight.New(subject, result, format, args...))
}

func (c *checker) addAll(subject string, result preflight.Result, texts []string) {
	for _, text := range texts {
		c.add(subject, result, "%s", text)
	}
}

// failed records err as a problem if it is not nil, and reports whether it did.
func (c *checker) failed(subject string, err error) bool {
	if err != nil {
		c.add(subject, preflight.Problem, "%v", err)
	}
	return err != nil
}

// Check reports what would keep a server from taking over from the local member. config is nil if
// the server's settings are invalid. Check changes nothing, apart from opening and closing a session.
func Check(ctx context.Context, local *zoocfg.Server, config *server.Config, settings *zoocfg.Settings, audit Audit) []preflight.Finding {
	c := &checker{local: local, config: config, settings: settings}
	c.ensemble()
	srvr := ""
	if config != nil {
		srvr = c.member(ctx)
		c.options(audit)
		c.dataDir()
		problems, warnings := checkOtherPorts(local, settings)
		c.addAll("logins", preflight.Problem, problems)
		c.addAll("logins", preflight.Warning, warnings)
	}
	epoch, err := readEpoch(local)
	c.failed("files", err)
	if files, err := loadSource(local, epoch); !c.failed("files", err) {
		c.failed("files", files.VerifyDigest())
		c.count(ctx, files)
		c.schemes(files)
		c.nodes(files)
		c.sessions(files.Sessions(), field(srvr, "Mode:"))
	}
	return c.findings
}

func (c *checker) ensemble() {
	c.addAll("ensemble", preflight.Problem, c.local.Blockers)
	voters := count(c.local.Ensemble, func(m migration.Member) bool { return m.Voter })
	c.add("ensemble", preflight.OK, "member %d; voters: %d; to stop before the source: %d", c.local.ID, voters, (voters-1)/2)
	if voters < len(c.local.Ensemble) {
		c.add("ensemble", preflight.Warning, "each observer needs a server too; add it with coxswain members add --data-dir DIR --observer ID=HOST:7182")
	}
	if (c.local.ReadOnlyMode || c.config != nil && c.config.ZooKeeper.ReadOnly) && !c.local.Standalone {
		c.add("ensemble", preflight.Warning, "read-only mode is enabled, so the pause lasts until every member is retired and stopped")
	}
	if myid, err := zoocfg.ReadMyID(c.local.DataDir); !c.failed("myid", err) && myid.RetiredBy != 0 {
		c.add("myid", preflight.Warning, "this member is already retired")
	}
	c.failed("myid", checkMyIDWritable(c.local.DataDir))
}

// member checks the running ZooKeeper and returns its response to srvr.
func (c *checker) member(ctx context.Context) string {
	agent, err := NewAgent(c.local, c.config, c.settings, zerolog.Nop())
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
	c.prober = agent.prober
	if !c.failed("logins", agent.checkLogin(ctx)) {
		c.add("logins", preflight.OK, "both sides agree on whether clients must log in; test real clients with coxswain zookeeper try")
	}
	if !c.local.Standalone {
		c.add("clients", preflight.Warning, "%s", connectStringAdvice(srvr))
	}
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

// options compares the server's settings with those that ZooKeeper really runs with.
func (c *checker) options(audit Audit) {
	running, err := audit.Observe(c.settings.Explicit)
	if c.failed("options", err) {
		return
	}
	c.running = running
	running.CompareCredentials(c.settings)
	problems := slices.DeleteFunc(append(conflicts(running, c.settings), audit.Unsettled(running)...), func(text string) bool {
		return slices.Contains(c.local.Blockers, text) // already reported
	})
	c.addAll("options", preflight.Problem, problems)
	switch {
	case len(running.Doubts) > 0 && audit.Trust:
		c.add("options", preflight.Warning, "not verified: %s", strings.Join(running.Doubts, "; "))
	case len(problems) == 0:
		c.add("options", preflight.OK, "the settings match those of the running JVM")
	}
}

func (c *checker) dataDir() {
	if dir := c.config.DataDir; !c.local.Owns(dir) {
		c.add("data directory", preflight.OK, "%s", dir)
	} else {
		c.add("data directory", preflight.Warning, "%s; choose another --data-dir, or move it later", OwnedWarning(dir))
	}
}

// OwnedWarning returns the warning for a coxswain data directory that lies inside ZooKeeper's
// directories; see [zoocfg.Server.Owns].
func OwnedWarning(dir string) string {
	return dir + " is inside ZooKeeper's directories, so purging ZooKeeper deletes coxswain's data"
}

func (c *checker) count(ctx context.Context, files *source) {
	if c.prober == nil {
		return
	}
	err := files.verifyCount(ctx, func() (string, error) { return c.prober.word(ctx, "srvr") }, func() error {
		_, _, err := files.poll(false)
		return err
	})
	if !c.failed("files", err) {
		c.add("files", preflight.OK, "they contain as many nodes as ZooKeeper serves")
	}
}

func (c *checker) schemes(files *source) {
	if c.running != nil {
		problems, warnings := checkSchemes(files, c.running, c.settings)
		c.addAll("ACLs", preflight.Problem, problems)
		c.addAll("ACLs", preflight.Warning, warnings)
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
	c.addAll("nodes", preflight.Problem, problems)
	c.addAll("nodes", preflight.Warning, orphans.describe(nil, "ephemeral nodes without a session, which the switch deletes"))
	_, warnings := files.quotas()
	for _, line := range warnings {
		c.add("quotas", preflight.Warning, "%s", line)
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
		// Subtract twice the data size from the free space, because the nodes are stored in both
		// the log and a snapshot.
		c.findings = append(c.findings, preflight.Space(free-min(free, 2*size), c.config.DiskWatermark))
	}
}

// checkStat runs the cluster's own validation on r, by storing it in a scratch tree.
func checkStat(scratch *znode.Tree, r znode.Record, last znode.Zxid) error {
	path := r.Path
	r.Path, r.Data = "/node", nil
	if err := scratch.Migrate(znode.Txn{Zxid: last}, []znode.Record{r}); err != nil {
		return errors.New(zkimport.Problem{Path: path, Reason: err.Detail}.String())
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
	fromLeader := switchPause + time.Duration(len(timeouts))*pausePerSession
	pause := fromLeader
	if mode == "follower" {
		// If this member is a follower, the leader needs up to half a tick to notice that it has
		// lost its quorum, which lengthens the pause.
		pause += c.local.Tick / 2
	}
	pause = pause.Round(100 * time.Millisecond)
	if len(timeouts) == 0 {
		c.add("pause", preflight.OK, "about %v; there are no sessions", pause)
		return
	}
	result, shortest := preflight.OK, time.Duration(slices.Min(slices.Collect(maps.Values(timeouts))))*time.Millisecond
	advice := "sessions that may expire during the switch"
	if fromLeader+reconnectDelay >= shortest {
		result = preflight.Problem
	} else if pause+reconnectDelay >= shortest {
		result, advice = preflight.Warning, "choose the leader as the source; with this member, these sessions may expire"
	}
	c.add("pause", result, "about %v with this member as the source, plus up to %v to reconnect; the shortest of %d session timeouts is %v",
		pause, reconnectDelay, len(timeouts), shortest)
	var atRisk tally
	for _, id := range slices.Sorted(maps.Keys(timeouts)) {
		atRisk.addIf(time.Duration(timeouts[id])*time.Millisecond <= pause+reconnectDelay, session.ID(id).String())
	}
	c.addAll("pause", preflight.Warning, atRisk.describe(nil, advice))
}
