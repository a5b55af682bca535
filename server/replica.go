package server

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/service/login"
	"github.com/coxswain-io/coxswain/server/internal/admit"
	"github.com/coxswain-io/coxswain/server/internal/principal"
	"github.com/coxswain-io/coxswain/server/internal/reaper"
	"github.com/coxswain-io/coxswain/server/internal/timekeeper"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// store is the replicated state with the local data that shares its lock.
type store struct {
	*state.State
	history    *watch.Ring
	emptied    bool         // the nodes were freed for an incoming snapshot
	index      uint64       // log index of the last applied entry
	appliedAt  session.Mono // when the latest Apply began
	reattached uint64       // detached sessions that were attached again

	failedStarts failedStarts
}

// stat implements [watch.Lookup].
func (st *store) stat(path string) (znode.Stat, bool) {
	if n := st.Tree().Get(path); n != nil {
		return n.Stat(), true
	}
	return znode.Stat{}, false
}

// users returns the user database for callers that hold the state lock.
func (st *store) users() *login.Cluster {
	return &login.Cluster{Required: st.Access().Required(), User: st.Access().User}
}

// replica owns the replicated state. It implements consensus.Machine.
type replica struct {
	*env
	applyTargets
	lockMix    atomic.Pointer[lockMix] // the latest one
	expiryLog  zerolog.BurstSampler
	relogins   principal.Relogins
	reaper     reaper.Reaper
	timekeeper timekeeper.Keeper
	turns      turnScheduler
	headroom   observerHeadroom
	migrations sync.Map // command ID to chan string: see [Server.Migrate]

	registered chan struct{} // closed when the state has recorded this boot
	raised     chan struct{} // closed when the cluster has a feature level that is served
	tookOver   chan struct{} // closed when the cluster has taken over from ZooKeeper

	// Copies of the state that can be read without mu.
	published struct {
		accessVersion     atomic.Uint64
		pastImport        atomic.Bool
		aclChanges        atomic.Uint64
		zxid, level       atomic.Uint64
		footprint         atomic.Int64
		cluster           atomic.Pointer[wire.Cluster]
		mode              atomic.Pointer[admit.Mode]
		observer, standby atomic.Bool
		moved             atomic.Value // see [replica.movedRoots]
	}

	mu        sync.RWMutex // the state lock
	st        store
	boot      session.Boot // zero until the log is open; entries until then are from earlier boots
	touched   []*conn      // connections whose writers are woken at the end of update
	firing    []fired
	delivered int // events that the current Apply has delivered

	stepTime time.Duration // see replayTime; owned by the goroutine that calls Apply
}

func newReplica(e *env, targets applyTargets) *replica {
	r := &replica{
		env: e, applyTargets: targets, registered: make(chan struct{}), raised: make(chan struct{}),
		tookOver: make(chan struct{}),
		st:       store{State: state.New(), history: e.config.newHistory()},
	}
	r.turns.read = r.read
	r.expiryLog.Burst, r.expiryLog.Period = expiryLogBurst, expiryLogPeriod
	r.reaper.Timing = e.config.containerTiming()
	r.published.level.Store(uint64(r.st.Level()))
	r.published.cluster.Store(new(wire.Cluster))
	r.published.mode.Store(new(admit.Mode))
	r.published.standby.Store(e.config.ZooKeeper.TakeOver)
	return r
}

// start sets the boot number once the log is open.
func (r *replica) start(boot session.Boot) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.boot = boot
	r.lease.Start(r.me, boot, r.now())
}

// header returns the header for this server's entries. Its Boot is zero before start.
func (r *replica) header() state.Header {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return state.Header{Server: r.me, Boot: r.boot}
}

// read calls f with the state lock held for reading.
func (r *replica) read(f func(*store)) {
	r.mu.RLock()
	f(&r.st)
	r.mu.RUnlock()
}

// A readFunc calls its argument under the shared state lock.
type readFunc func(func(*store))

// locked returns the store to code that is already running inside read or update.
func (r *replica) locked() *store { return &r.st }

// update calls f with the state lock held exclusively, then publishes the changes. If f panics the
// lock stays held, so that a half-applied entry is never read.
func (r *replica) update(f func()) {
	r.mu.Lock()
	f()
	p := &r.published
	p.zxid.Store(uint64(r.st.Zxid()))
	p.level.Store(uint64(r.st.Level()))
	p.footprint.Store(r.st.Tree().Footprint())
	p.accessVersion.Store(r.st.AccessVersion())
	p.aclChanges.Store(r.st.Tree().ACLChanges())
	r.publishMode()
	r.publishImportWait()
	observer, _ := r.st.Observes(r.me)
	p.observer.Store(observer)
	if id := wire.Cluster(r.st.Cluster()); id != r.clusterID() {
		p.cluster.Store(new(id))
	}
	r.publishStandby()
	r.publishMoved()
	r.scheduleLagging()
	for _, c := range r.touched {
		c.touched = false
		c.wakeWriter()
	}
	clear(r.touched)
	r.touched = r.touched[:0]
	r.mu.Unlock()
}

// zxid returns the latest zxid whose events have all been delivered or postponed.
func (r *replica) zxid() znode.Zxid { return znode.Zxid(r.published.zxid.Load()) }

func (r *replica) level() state.Level      { return state.Level(r.published.level.Load()) }
func (r *replica) mode() admit.Mode        { return *r.published.mode.Load() }
func (r *replica) isObserver() bool        { return r.published.observer.Load() }
func (r *replica) clusterID() wire.Cluster { return *r.published.cluster.Load() }

// serves reports whether the state has a feature level at which clients are served. Below it, the
// server only replays the log, renews its lease and proposes the raise.
func (r *replica) serves() bool { return r.level() >= state.LevelFloor }

// hasServed reports whether the server has ever been ready.
func (r *replica) hasServed() bool { return isClosed(r.registered) && isClosed(r.raised) }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (r *replica) appliedIndex() uint64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.st.index
}

func (r *replica) NewestBoot(replica uint64) uint64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return uint64(r.st.Sessions().NewestBoot(session.Server(replica)))
}

// observes is [state.State.Observes] under the lock.
func (r *replica) observes(server uint64) (observes bool, changes uint64) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.st.Observes(session.Server(server))
}

// users returns the user database for callers that hold no lock.
// Only looking up a user takes the state lock, so anonymous logins never wait for Apply.
func (r *replica) users() *login.Cluster {
	return &login.Cluster{Required: r.mode().LoginRequired, User: func(name string) (access.UserRecord, bool) {
		r.mu.RLock()
		defer r.mu.RUnlock()
		return r.st.Access().User(name)
	}}
}

func (r *replica) resizeHistory(bytes int64) { r.update(func() { r.st.history.Resize(bytes) }) }

// publishMode publishes a change of the cluster's mode. The caller holds the state lock.
func (r *replica) publishMode() {
	before, now := r.mode(), admit.ModeOf(r.st.Access())
	if now == before {
		return
	}
	r.published.mode.Store(new(now))
	if now.LoginRequired && !before.LoginRequired {
		r.logLoginRequired()
	}
	if r.hasServed() && r.config.checkMode(r.exposure, now) != nil {
		r.log.Warn().Msg(r.openToAll(now))
	}
}

// logLoginRequired warns about the clients that are locked out when the cluster starts requiring
// logins. The caller holds the state lock.
func (r *replica) logLoginRequired() {
	if r.config.SuperUserFile == "" {
		r.log.Info().Msg("the cluster requires a login, and this server has no --super-user-file: the super user cannot log in here")
	}
	if n := len(slices.DeleteFunc(r.conns.allBound(), func(c *conn) bool { return !c.lacksLogin() })); n > 0 {
		r.log.Warn().Int("clients", n).Msg("a login is required from now on: requests from connected anonymous clients are rejected")
	}
}

// admits applies the table in package admit to a restricted client. The caller holds no lock.
func (r *replica) admits(who access.Identity, certified bool) bool {
	return r.mode().Admits(who, certified, func() (is bool) {
		r.read(func(st *store) { is = st.CallerOf(who).Administrator() })
		return is
	})
}
