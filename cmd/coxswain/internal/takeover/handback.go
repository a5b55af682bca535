package takeover

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/session"
)

// readyFor is how long after its last heartbeat a hand-back command counts as running.
const readyFor = 6 * routineEvery

// HandBackOptions are the flags of [Operator.HandBack].
type HandBackOptions struct {
	DryRun           bool // only report what would be lost
	AllowUnprotected bool
	Yes              bool // the operator accepts the outage and its effects
	// Confirm asks the operator a question. It is nil without a terminal.
	Confirm func(question string) bool
}

// handBack is a running hand-back command.
type handBack struct {
	*Operator
	HandBackOptions

	previewed  bool
	heartbeats map[uint64]heartbeat
	beatAt     time.Time
	// freeze identifies this hand-back by the value that State.Freezes has once the cluster is
	// frozen for it. It is 0 until the state has been read.
	freeze   uint64
	frozenAt time.Time
}

// heartbeat is a member's Ready counter and when it last changed.
type heartbeat struct {
	count uint64
	at    time.Time
}

// HandBack installs the cluster's data and sessions in the local ZooKeeper member's directories.
// The same command must run on the other members. It returns nil once ZooKeeper can be started.
func (o *Operator) HandBack(ctx context.Context, options HandBackOptions) error {
	lock, err := lockDataDir(o.Local)
	if err != nil {
		return err
	}
	defer lock.Close()
	h := &handBack{Operator: o, HandBackOptions: options, heartbeats: map[uint64]heartbeat{}}
	return o.repeat(ctx, func(v *view) (bool, error) { return h.step(ctx, v) })
}

func (h *handBack) step(ctx context.Context, v *view) (done bool, err error) {
	freeze := v.Freezes
	if v.Phase == migration.Serving {
		freeze++
	}
	switch {
	case !v.SameEnsemble(h.Local.Ensemble):
		return false, errOtherEnsemble
	case v.Phase.BeforeSwitch() || v.Phase == migration.Aborted:
		return false, v.Check(&migration.Command{Op: migration.Freeze, Version: v.Version})
	case h.DryRun:
		return true, h.preview(ctx, v)
	case h.freeze != 0 && h.freeze != freeze:
		return false, errors.New("the hand-back was aborted; do not start ZooKeeper")
	}
	h.freeze = freeze
	switch v.Phase {
	case migration.Serving:
		return false, h.gather(ctx, v)
	case migration.Frozen:
		return false, h.release(ctx, v)
	}
	return true, h.install(ctx, v)
}

// load returns the cluster's current state.
func (h *handBack) load(ctx context.Context) (st *state.State, err error) {
	err = h.request(ctx, "/backup", nil, func(r io.Reader) (err error) {
		_, st, err = backup.ReadState(r)
		return err
	})
	return st, err
}

func (h *handBack) blockers(v *view, st *state.State, l *losses) error {
	files := staging{h.Local, v.ID}
	_, err := h.readMyID(v)
	if v.Phase != migration.HandedBack {
		err = errors.Join(err, files.checkNotBegun())
	}
	return errors.Join(err, l.blockers(h.AllowUnprotected), files.check(st.Tree().Footprint()))
}

// preview reports what the hand-back would lose, while the cluster is still serving.
func (h *handBack) preview(ctx context.Context, v *view) error {
	st, err := h.load(ctx)
	if err != nil {
		return err
	}
	l := lossesOf(st, h.Local)
	h.say("Handing back %d nodes and %d sessions will pause clients for about %v", st.Tree().Len(), st.Sessions().Len(), l.pause)
	for _, line := range l.warnings() {
		h.say("%s", line)
	}
	if h.Local.Standalone && !h.Local.Netty {
		h.say("A starting standalone ZooKeeper 3.8 can leave connections hanging until their sessions expire; " +
			"block its client port until it serves, or see the migration manual")
	}
	err = h.blockers(v, st, l)
	if v.Phase == migration.Serving {
		err = errors.Join(err, v.Check(&migration.Command{Op: migration.Freeze, Version: v.Version}))
	}
	if st.Sessions().Len() > 0 {
		h.say("Applications see an outage, and some give up before their session expires; pause those first, for example with patronictl pause")
	}
	if err == nil && !h.DryRun {
		err = h.confirm(l)
	}
	h.previewed = err == nil
	return err
}

// confirm asks the operator whether to proceed, unless --yes is set. Without a terminal it
// proceeds, except if a lock could end up with two holders.
func (h *handBack) confirm(l *losses) error {
	switch {
	case h.Yes:
	case h.Confirm != nil && !h.Confirm("Stop serving and hand back to ZooKeeper (yes or no)? "):
		return errors.New("nothing was changed")
	case h.Confirm == nil && l.waiters.n > 0:
		return errors.New("locks could end up with two holders; stop the applications that contend for them, or confirm with --yes")
	}
	return nil
}

// gather sends heartbeats until the hand-back command is running on every member that is not
// declared dead, and then freezes the cluster.
func (h *handBack) gather(ctx context.Context, v *view) error {
	if !h.previewed {
		return h.preview(ctx, v)
	}
	for _, m := range v.Members {
		if last, seen := h.heartbeats[m.ID]; !seen {
			h.heartbeats[m.ID] = heartbeat{count: m.Ready}
		} else if m.Ready != last.count {
			h.heartbeats[m.ID] = heartbeat{m.Ready, time.Now()}
		}
	}
	missing := v.Names(func(m migration.Member) bool {
		return !m.Dead && m.ID != h.Local.ID && time.Since(h.heartbeats[m.ID].at) > readyFor
	})
	if missing == "" {
		return h.commit(ctx, v, migration.Command{Op: migration.Freeze})
	}
	h.say("Still serving. Next: run coxswain zookeeper hand-back on %s", missing)
	if time.Since(h.beatAt) < routineEvery {
		return nil
	}
	h.beatAt = time.Now()
	return h.commit(ctx, v, migration.Command{Op: migration.Ready, Member: h.Local.ID, Number: v.Member(h.Local.ID).Ready + 1})
}

// release writes the local snapshot to a staging directory. Once all live members have done so, it
// makes the hand-back irrevocable.
func (h *handBack) release(ctx context.Context, v *view) error {
	if h.frozenAt.IsZero() {
		h.frozenAt = time.Now()
	}
	if !v.Member(h.Local.ID).Staged {
		if err := h.stage(ctx, v); err != nil {
			return err
		}
		return h.withView(ctx, func(v *view) error {
			return h.commit(ctx, v, migration.Command{Op: migration.Stage, Member: h.Local.ID, Number: h.freeze})
		})
	}
	if missing := v.Names(func(m migration.Member) bool { return !m.Staged && !m.Dead }); missing != "" {
		h.say("Waiting for the snapshot of %s; coxswain zookeeper abort resumes serving", missing)
		return nil
	}
	// If some server has not staged a snapshot, it may not have seen the freeze. Wait until its
	// lease has ended, because until then it can still renew its clients' sessions.
	if v.Servers > count(v.Members, func(m migration.Member) bool { return m.Staged }) && time.Since(h.frozenAt) < session.LeaseMS*time.Millisecond {
		return nil
	}
	return h.commit(ctx, v, migration.Command{Op: migration.Release})
}

// stage writes the snapshot. If that fails, it aborts the hand-back, so that the cluster resumes
// serving.
func (h *handBack) stage(ctx context.Context, v *view) error {
	h.say("The cluster is frozen. Writing the snapshot")
	st, err := h.load(ctx)
	if err != nil {
		return err
	}
	if m := st.Migration(); m.Phase.Serves() || m.Freezes != h.freeze {
		return migration.ErrOutdated
	}
	if err = h.blockers(v, st, lossesOf(st, h.Local)); err == nil {
		err = staging{h.Local, v.ID}.write(st)
	}
	if err != nil && v.Phase == migration.Frozen {
		return errors.Join(err, h.Abort(ctx))
	}
	return err
}

func (h *handBack) install(ctx context.Context, v *view) error {
	files := staging{h.Local, v.ID}
	myid, err := h.readMyID(v)
	if err != nil {
		return err
	}
	begun, err := exists(files.aside(h.Local.DataDir))
	switch {
	case err != nil:
		return err
	case !begun && (myid.RetiredBy == 0 || !v.HoldsPorts):
		return errors.New("this member is not retired and stopped, so its files were not replaced; start it only after the others have a quorum")
	case !begun && (!v.Member(h.Local.ID).Staged || !hasSnapshot(files.dir())):
		// The others went ahead without this member because it was declared dead, so write its
		// snapshot now.
		if err := h.stage(ctx, v); err != nil {
			return err
		}
	}
	if err := files.install(); err != nil {
		return err
	}
	h.say("The snapshot is installed. ZooKeeper's previous files are in %s", files.aside(h.Local.DataDir))
	return h.reinstate(ctx, v)
}
