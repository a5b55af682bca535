package migration

import (
	"flag"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/znode"
)

var schedules = flag.Uint64("schedules", 500, "number of model schedules")

// Model times, in ticks.
const modelTimeout, modelLease = 4, 40

// history is a sequence of unique writes. Appending to one never changes another.
type history []int

func (h history) plus(writes ...int) history { return slices.Concat(h, writes) }

// machine runs one ZooKeeper member, one server and the operator's commands.
type machine struct {
	id    uint64
	voter bool
	dead  bool

	running, serving bool // ZooKeeper
	epoch            uint64
	log              history
	myidRetired      bool

	up, holdsPort bool  // the server
	view          State // its replica, which may lag
	leaseEnd      int

	follower        *modelFollower
	loaded          *State // what hand-back has read, with loadedData
	loadedData      history
	staged          history
	installed       bool
	frozenSeenSince int
}

type modelFollower struct {
	id, epoch, parts uint64
	copied           history
	marker           int
	markerVersion    uint64
}

// message is a command in flight, which may be delayed, lost or duplicated.
type message struct {
	Command
	base, data history // of a Copy, which really carries only their difference
}

type world struct {
	*rand.Rand
	omitted   string
	rules     []rule
	violation string
	machines  []*machine
	now, ids  int
	acked     history

	leader    *machine // of ZooKeeper's newest epoch
	epoch     uint64
	proposed  history
	committed int

	state    State
	data     history
	inFlight []message
	extra    machine // a server without a member, in some schedules

	// One client holds a lock. A rival gets it as soon as either system expires the session.
	trustedUntil, heardByZooKeeper, heardByCluster int
}

func newWorld(seed uint64, omitted string) *world {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 0)), omitted: omitted}
	w.rules = slices.DeleteFunc(slices.Clone(rules), func(r rule) bool { return r.name == omitted })
	w.extra.up = w.IntN(2) == 0
	begin := Command{Op: Begin}
	voters := []int{1, 2, 3, 3, 3, 4, 5}[w.IntN(7)]
	for i := range voters + w.IntN(4)/3 {
		w.machines = append(w.machines, &machine{id: uint64(i), voter: i < voters, running: true, up: true})
		begin.Members = append(begin.Members, Member{ID: uint64(i), Voter: i < voters})
	}
	w.state = w.state.Next(&begin, 0)
	return w
}

func (w *world) obeys(rule string) bool { return w.omitted != rule }

func (w *world) require(ok bool, violation string) {
	if !ok && w.violation == "" {
		w.violation = violation
	}
}

func (w *world) unique() int { w.ids++; return w.ids }

func (w *world) quorum(match func(*machine) bool) bool {
	return w.state.quorum(func(m Member) bool { return match(w.machines[m.ID]) })
}

// requireComplete relies on writes being numbered in order.
func (w *world) requireComplete(h history) {
	for _, write := range w.acked {
		_, found := slices.BinarySearch(h, write)
		w.require(found, "an acknowledged write was lost")
	}
}

func (w *world) leads() bool { return w.leader != nil && w.leader.serving }

func (w *world) elect(*machine) {
	cutOff := uint64(w.IntN(len(w.machines) + 1))
	votes := func(m *machine) bool { return m.running && m.id != cutOff }
	if !w.quorum(votes) {
		return
	}
	var best *machine
	for _, i := range w.Perm(len(w.machines)) {
		m := w.machines[i]
		if votes(m) && m.voter && (best == nil || m.epoch > best.epoch || m.epoch == best.epoch && len(m.log) > len(best.log)) {
			best = m
		}
	}
	w.leader, w.epoch, w.proposed, w.committed = best, max(w.epoch, best.epoch)+1, best.log, len(best.log)
	w.heardByZooKeeper = w.now
	w.requireComplete(best.log)
	for _, m := range w.machines {
		if votes(m) {
			m.serving, m.epoch, m.log = true, w.epoch, w.proposed
		}
	}
}

// replicate logs the leader's proposals on m, which may be the leader itself, and commits.
func (w *world) replicate(m *machine) {
	if !w.leads() {
		w.elect(m)
		return
	}
	if !m.running || !m.serving && !w.quorum(func(o *machine) bool { return o.serving }) {
		return
	}
	m.serving, m.epoch, m.log = true, w.epoch, w.proposed
	for w.quorum(func(o *machine) bool { return o.epoch == w.epoch && len(o.log) > w.committed }) {
		w.require(w.state.Phase != Serving, "both systems accepted writes")
		w.acked = append(w.acked, w.proposed[w.committed])
		w.committed++
	}
}

func (w *world) noticeLostQuorum(m *machine) {
	if !w.leads() || !w.quorum(func(o *machine) bool { return o.serving }) {
		m.serving = false
	}
}

func (w *world) startZooKeeper(m *machine) {
	m.running = m.running || !m.dead && !m.myidRetired && !m.holdsPort
}

func (w *world) stopZooKeeper(m *machine) { m.running, m.serving = false, false }
func (w *world) startServer(m *machine)   { m.up = !m.dead }
func (w *world) killServer(m *machine)    { m.up, m.holdsPort, m.leaseEnd = false, false, 0 }
func (w *world) killCommands(m *machine)  { m.follower, m.loaded = nil, nil }

// unretire restores myid by hand before the switch, and restarts the server, which reports it.
func (w *world) unretire(m *machine) {
	if w.state.Phase.BeforeSwitch() && m.holdsPort && w.obeys("retire rewrites myid") {
		m.myidRetired, m.holdsPort = false, false
		w.apply(message{Command: Command{Op: Report, Version: w.state.Version, Member: m.id}})
	}
}

// destroy loses at most one machine, and only if a quorum remains.
func (w *world) destroy(m *machine) {
	if w.quorum(func(o *machine) bool { return o != m }) && !slices.ContainsFunc(w.machines, func(o *machine) bool { return o.dead }) {
		m.dead = true
		w.stopZooKeeper(m)
		w.killCommands(m)
		m.up = false // but it may be partitioned, and serve until its lease ends
	}
}

func (w *world) write(m *machine) {
	switch {
	case m.serving && w.leads():
		w.proposed = w.proposed.plus(w.unique())
	case m.up && (w.state.Phase.Serves() || !w.obeys("no writes unless serving")):
		w.data = w.data.plus(w.unique())
		w.acked = append(w.acked, w.ids)
	}
}

func (w *world) ping(m *machine) {
	if m.serving {
		w.trustedUntil, w.heardByZooKeeper = w.now+modelTimeout, w.now
	} else if m.view.Phase == Serving && w.now < m.leaseEnd {
		w.trustedUntil, w.heardByCluster = w.now+modelTimeout, w.now
	}
}

func (w *world) pingExtra(*machine)    { w.ping(&w.extra) }
func (w *world) catchUpExtra(*machine) { w.catchUp(&w.extra) }

func (w *world) tick(*machine) {
	w.now++
	clusterExpires := w.state.Phase.Serves() || !w.obeys("no expiry unless serving")
	zooKeeperExpires := w.leads() && w.quorum(func(m *machine) bool { return m.serving })
	if clusterExpires && w.now >= w.heardByCluster+modelTimeout || zooKeeperExpires && w.now >= w.heardByZooKeeper+modelTimeout {
		w.require(w.now >= w.trustedUntil, "a lock had two holders")
	}
}

// submit usually applies a command at once, and reports whether it is known to have succeeded.
func (w *world) submit(from *machine, c Command, data history) bool {
	if !from.up {
		return false
	}
	sent := message{c, w.data, data}
	fate := w.IntN(16)
	if fate < 2 {
		w.inFlight = append(w.inFlight, sent)
	}
	if fate == 0 || !w.apply(sent) {
		return false
	}
	from.view = w.state
	return true
}

func (w *world) deliverLate(*machine) {
	if n := len(w.inFlight); n > 0 {
		i := w.IntN(n)
		w.apply(w.inFlight[i])
		w.inFlight = slices.Delete(w.inFlight, i, i+1)
	}
}

func (w *world) apply(m message) bool {
	before := w.state
	if w.state.check(&m.Command, w.rules) != nil {
		return false
	}
	w.state = before.Next(&m.Command, 0)
	switch m.Op {
	case Report:
		for i, old := range before.Members {
			if old.ID != m.Member && !w.obeys("fresh idle reports") {
				w.state.Members[i] = old
			}
		}
	case Copy:
		w.require(slices.Equal(w.data, m.base), "a difference was applied to the wrong copy")
		w.data = m.data
	case Retire:
		if before.Phase == Following && !before.Member(before.Source).Retired {
			w.require(m.Member != before.Source && w.state.quorum(func(o Member) bool { return !o.Retired }), "retiring caused an outage")
		}
	case Open, Thaw:
		w.requireComplete(w.data)
		if w.obeys("timeouts start at the switch") {
			w.heardByCluster = w.now
		}
	}
	return true
}

func (w *world) command(op Op, m *machine) Command {
	return Command{Op: op, Version: m.view.Version, Member: m.id}
}

func (w *world) catchUp(m *machine) {
	if m.up {
		m.view, m.leaseEnd = w.state, w.now+modelLease
	}
}

// observe is the server's watch over its member.
func (w *world) observe(m *machine) {
	retired := m.myidRetired || !w.obeys("retire rewrites myid") && m.view.Member(m.id).Retired && !m.view.Phase.Final()
	m.holdsPort = m.up && !m.running && (retired || m.view.Phase == Serving || m.holdsPort && !m.view.Phase.Final())
	c := w.command(Report, m)
	switch {
	case retired && (m.holdsPort || !w.obeys("fencing needs the port")):
		c.Condition = Fenced
	case m.serving:
		c.Condition = Active
	default:
		c.Condition = Idle
	}
	if c.Condition != m.view.Member(m.id).Condition {
		w.submit(m, c, nil)
	}
}

func (w *world) startFollower(m *machine) {
	c := w.command(Follow, m)
	c.ID, c.Epoch = uint64(w.unique()), m.epoch
	if m.follower = nil; w.submit(m, c, nil) {
		m.follower = &modelFollower{id: c.ID, epoch: m.epoch}
	}
}

func (w *world) follow(m *machine) {
	if m.follower == nil && w.state.Phase != Waiting {
		m = w.machines[w.state.Source]
	}
	f := m.follower
	if f == nil || f.epoch != m.epoch && w.obeys("reload after an election") {
		w.startFollower(m)
		return
	}
	c := w.command(Open, m)
	c.Follower = f.id
	opening := m.view.check(&c, w.rules) == nil
	if !opening || w.obeys("read the log to its end") {
		f.copied = f.copied.plus(m.log[min(len(f.copied), len(m.log)):]...)
		if f.id%16 == 0 && w.state.Phase == Armed {
			f.copied = nil // the log directory has been unmounted
		}
		if !w.submit(m, Command{Op: Copy, Follower: f.id, Number: f.parts, Zxid: znode.Zxid(len(f.copied)), CaughtUpMS: 1}, f.copied) {
			m.follower = nil
			return
		}
		f.parts++
	}
	switch {
	case opening:
		w.deliverLate(m)
		w.submit(m, c, nil)
	case m.view.Phase != Following:
	case f.marker == 0 && m.serving && w.leads():
		f.marker, f.markerVersion = w.unique(), m.view.Version
		w.proposed = w.proposed.plus(f.marker)
	case slices.Contains(f.copied, f.marker) || !w.obeys("marker session"):
		c.Op, c.Version, f.marker = Arm, f.markerVersion, 0
		w.submit(m, c, nil)
	}
}

func (w *world) retire(m *machine) {
	switch {
	case m.dead && !w.state.Member(m.id).Dead:
		w.apply(message{Command: Command{Op: DeclareDead, Version: w.state.Version, Member: m.id}})
	case m.view.Phase.Final():
	case !m.view.Member(m.id).Retired:
		w.submit(m, w.command(Retire, m), nil)
	case !m.myidRetired && w.obeys("retire rewrites myid"):
		m.myidRetired = true
	default:
		w.stopZooKeeper(m)
	}
}

func (w *world) abort(m *machine) {
	if m.view.Phase == Frozen {
		w.submit(m, w.command(Thaw, m), nil)
	} else if m.view.Phase == Aborted || !w.obeys("commit the abort first") {
		m.myidRetired, m.holdsPort = false, false
	}
	if m.view.Phase != Frozen {
		w.submit(m, w.command(Abort, m), nil)
	}
}

func (w *world) handBack(m *machine) {
	switch phase := m.view.Phase; {
	case !m.up:
	case phase == Serving:
		w.submit(m, w.command(Freeze, m), nil)
	case phase == Frozen && m.loaded == nil && w.state.Phase == Frozen:
		m.loaded, m.loadedData, m.frozenSeenSince = new(w.state), w.data, w.now
	case phase == Frozen && m.loaded != nil && !m.view.Member(m.id).Staged:
		c := w.command(Stage, m)
		m.staged, c.Number = m.loadedData, m.loaded.Freezes
		if !w.submit(m, c, nil) {
			m.loaded = nil
		}
	case phase == Frozen && m.loaded != nil:
		if !w.extra.up && m.view.all(func(o Member) bool { return o.Staged }) || w.now >= m.frozenSeenSince+modelLease || !w.obeys("wait a lease") {
			w.submit(m, w.command(Release, m), nil)
		}
	case phase == HandedBack && !m.installed && w.obeys("restore myid last"):
		const snapshotEpoch = 1 << 20
		w.require(!m.running, "the files of a running member were replaced")
		m.log, m.epoch, m.installed = m.staged, snapshotEpoch, true
	case phase == HandedBack:
		m.myidRetired = false
	}
}

type action func(*world, *machine)

var (
	routine = []action{
		(*world).catchUp, (*world).observe, (*world).replicate, (*world).noticeLostQuorum, (*world).startZooKeeper,
		(*world).startServer, (*world).write, (*world).ping, (*world).tick, (*world).deliverLate, (*world).handBack,
		(*world).pingExtra, (*world).catchUpExtra,
	}
	faults = []action{
		(*world).stopZooKeeper, (*world).killServer, (*world).killCommands, (*world).elect, (*world).startFollower,
		(*world).unretire, (*world).abort, (*world).destroy,
	}
)

// run plays a schedule whose action frequencies change now and then, so that any participant can
// stall. It then checks that the operator can restore service. It returns the phase in between.
func (w *world) run() Phase {
	step := func(from []action) { from[w.IntN(len(from))](w, w.machines[w.IntN(len(w.machines))]) }
	var mix []action
	for range 12 {
		mix = mix[:0]
		for _, a := range append(routine, (*world).follow, (*world).retire, (*world).catchUp, (*world).observe) {
			for range []int{0, 2, 8, 16, 16}[w.IntN(5)] {
				mix = append(mix, a)
			}
		}
		mix = append(mix, faults[w.IntN(len(faults)-2*w.IntN(2))], faults[w.IntN(len(faults)-2)])
		for range 40 * len(w.machines) {
			step(mix)
		}
	}
	reached, acked, recovery := w.state.Phase, len(w.acked), append(routine, (*world).abort)
	for i := 0; len(w.acked) == acked && w.violation == ""; i++ {
		w.require(i < 100_000, "neither system could be brought back")
		step(recovery)
	}
	return reached
}

func TestModelIsSafe(t *testing.T) {
	reached := map[Phase]int{}
	for seed := range *schedules {
		w := newWorld(seed, "")
		if reached[w.run()]++; w.violation != "" {
			t.Fatalf("seed %d: %s in %+v", seed, w.violation, w.state)
		}
	}
	t.Logf("%d clean schedules, ending in %v", *schedules, reached)
	for _, phase := range []Phase{Following, Armed, Serving, Frozen, HandedBack, Aborted} {
		if reached[phase] == 0 {
			t.Errorf("no schedule ended in phase %s", phase)
		}
	}
}

func TestModelNeedsEachRule(t *testing.T) {
	// The search for each counterexample starts at the seed where one was last found.
	firstSeeds := map[string]uint64{
		"armed copy only grows":            66,
		"current version":                  743,
		"before the switch":                11,
		"one follower":                     1908,
		"parts in order":                   137,
		"retire the source last":           0,
		"keep a quorum":                    2,
		"every quorum includes the source": 803,
		"open when armed":                  1797,
		"source fenced":                    26,
		"others silent":                    42,
		"all fenced":                       326,
		"same freeze":                      740,
		"all staged":                       4358,
		"no writes unless serving":         0,
		"no expiry unless serving":         0,
		"timeouts start at the switch":     79,
		"fresh idle reports":               424,
		"retire rewrites myid":             0,
		"fencing needs the port":           15,
		"reload after an election":         13349,
		"read the log to its end":          25,
		"marker session":                   893,
		"commit the abort first":           14,
		"wait a lease":                     7508,
		"restore myid last":                23,
	}
	for _, rule := range slices.Sorted(maps.Keys(firstSeeds)) {
		t.Run(rule, func(t *testing.T) {
			for i := range *schedules {
				w := newWorld(firstSeeds[rule]+i, rule)
				if w.run(); w.violation != "" {
					t.Logf("without %q, seed %d: %s", rule, firstSeeds[rule]+i, w.violation)
					return
				}
			}
			t.Error("no schedule fails without the rule; search further with -schedules")
		})
	}
}
