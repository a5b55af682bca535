package takeover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zkimport"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute/datadir"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// partBytesMax is the size at which a part of the copy is sent. The last node may exceed it.
	partBytesMax = 1 << 20
	// readTriesMax is the number of consecutive read failures after which follow exits. Snapshots,
	// purges and elections cause isolated failures.
	readTriesMax = 10
)

// follower is a running follow command.
type follower struct {
	*Operator
	ignoreDigest bool

	source   *source // nil until loaded, and after a read error
	failures int     // consecutive read errors
	id       uint64  // ID of this command's latest migration.Follow, or 0
	synced   bool    // the cluster has received everything read from source
	verified bool    // a full comparison has confirmed that the copy matches
	sentAt   time.Time
}

// Follow continuously copies the local ZooKeeper member's data into the cluster. When it is safe,
// it arms the take-over, after which stopping that member makes coxswain serve. Follow returns once
// that switch has happened.
func (o *Operator) Follow(ctx context.Context, ignoreDigest bool) error {
	f := &follower{Operator: o, ignoreDigest: ignoreDigest}
	err := o.repeat(ctx, func(v *view) (bool, error) {
		if v.Phase != migration.Serving {
			if err := f.step(ctx, v); err != nil {
				return false, err
			}
		}
		if v.Phase == migration.Serving {
			o.say("coxswain has taken over at ZooKeeper's zxid %v", v.Zxid)
		}
		if v.Phase == migration.Serving && v.Source == o.Local.ID {
			if err := f.copyQuotas(ctx); err != nil {
				return false, err
			}
		}
		o.sayNext(v)
		return v.Phase == migration.Serving, nil
	})
	if err == nil || f.id == 0 || ctx.Err() != nil {
		return err
	}
	return errors.Join(err, o.withView(ctx, func(v *view) error { return f.disarm(ctx, v) }))
}

// disarm is called when follow fails. It withdraws the readiness to switch (see [follower.arm]),
// and returns an error that tells the operator not to stop the source member. If the source has
// already stopped it does nothing, because disarming would then only prevent another attempt.
func (f *follower) disarm(ctx context.Context, v *view) error {
	if !v.Phase.BeforeSwitch() || v.Follower != f.id || v.Member(v.Source).Gone() {
		return nil
	}
	return cmp.Or(f.commit(ctx, v, migration.Command{Op: migration.Disarm, Follower: f.id}),
		errors.New("do not stop ZooKeeper: fix this and run follow again, or run coxswain zookeeper abort"))
}

// advance commits op, which is migration.Arm or migration.Open, after checking that ZooKeeper's
// configuration still allows the take-over.
func (f *follower) advance(ctx context.Context, v *view, op migration.Op) error {
	if err := f.checkConfig(v); err != nil {
		return err
	}
	return f.commit(ctx, v, migration.Command{Op: op, Follower: f.id})
}

// step performs the next step of the take-over. As the protocol requires, it observes ZooKeeper
// only after v was read, so that a command based on an outdated observation is rejected.
func (f *follower) step(ctx context.Context, v *view) error {
	if f.id != 0 && v.Follower != f.id {
		return migration.ErrReplaced
	}
	if !f.synced {
		if err := f.resync(ctx, v); err != nil {
			return err
		}
	}
	final := v.Allows(migration.Open, f.Local.ID)
	if _, err := f.catchUp(ctx, v, final); err != nil {
		return err
	}
	switch {
	case final:
		return f.advance(ctx, v, migration.Open)
	case v.Member(v.Source).Condition == migration.Fenced && v.Phase != migration.Armed:
		return errors.New(v.NextStep())
	case v.Allows(migration.Arm, f.Local.ID):
		return f.arm(ctx, v)
	}
	return nil
}

// resync registers this command with the cluster as the one that copies ZooKeeper's data, and sends
// the nodes and sessions that the cluster lacks.
func (f *follower) resync(ctx context.Context, v *view) error {
	if err := f.checkConfig(v); err != nil {
		return err
	}
	epoch, err := readEpoch(f.Local)
	if err != nil {
		return err
	}
	// Forget the old ID first, because the new Follow command may take effect even if commit
	// returns an error.
	f.id, f.verified = 0, false
	if err := f.commit(ctx, v, migration.Command{Op: migration.Follow, Member: f.Local.ID, Epoch: epoch}); err != nil {
		return err
	}
	f.id = v.Follower
	early := !v.Member(v.Source).Retired && v.Phase != migration.Armed
	if early {
		// Open a test session. This waits for any election to end, and detects incompatible session
		// passwords before any member is stopped.
		if _, err := f.mark(ctx, v); err != nil {
			return err
		}
	}
	if f.source == nil || f.source.epoch != epoch {
		f.say("Reading %s", f.Local.DataDir)
		if f.source, err = loadSource(f.Local, epoch); err != nil {
			return f.readFailed(v, err)
		}
		// Verify the digest of the reloaded files now. That is normally done when the take-over is
		// armed, but this one has been armed already.
		if v.Phase == migration.Armed {
			if err := f.verifyDigest(); err != nil {
				return err
			}
		}
	}
	if early {
		// If the audit fails, wait until ZooKeeper serves and then repeat it, because ZooKeeper may
		// have restarted while its files were being read.
		if f.audit(v, f.source) != nil {
			if _, err := f.mark(ctx, v); err != nil {
				return err
			}
			if err := f.audit(v, f.source); err != nil {
				return err
			}
		}
		// Ignore errors, because the response is used only for advice.
		if srvr, _ := f.srvr(ctx); field(srvr, "Mode:") == "follower" {
			f.say("This member is not the leader, which can add %v to the pause. To avoid that, run follow beside the leader instead", f.Local.Tick/2)
		}
	}
	paths, err := f.differences(ctx)
	if err != nil {
		return err
	}
	f.say("Copying %d nodes and %d sessions", len(paths), len(f.source.Sessions()))
	f.sentAt = time.Time{}
	return f.send(ctx, v, paths, slices.Sorted(maps.Keys(f.source.Sessions())), 0)
}

func (f *follower) readFailed(v *view, err error) error {
	f.source, f.synced = nil, false
	f.failures++
	switch {
	case f.failures < readTriesMax && !errors.Is(err, datadir.ErrReconfigured):
		return unavailable{err}
	case v.Member(v.Source).Gone():
		return fmt.Errorf("%w; clients are waiting, so run coxswain zookeeper abort unless you can repair the files", err)
	}
	return err
}

func (f *follower) differences(ctx context.Context) (paths []string, err error) {
	err = f.request(ctx, "/backup", nil, func(r io.Reader) (err error) {
		paths, err = f.source.differences(r)
		return err
	})
	return paths, err
}

// catchUp copies the new transactions, and returns the sessions that they opened or closed.
func (f *follower) catchUp(ctx context.Context, v *view, stopped bool) ([]uint64, error) {
	began := time.Now()
	paths, sessions, err := f.source.poll(stopped)
	if err != nil {
		return nil, f.readFailed(v, err)
	}
	// Reset the count of read failures. Once the source has stopped, only a successful final read
	// resets it, because an ordinary read is more lenient, and its success does not show that the
	// final one can succeed.
	if stopped || !v.Member(v.Source).Gone() {
		f.failures = 0
	}
	if f.source.Zxid() == v.Zxid && began.Sub(f.sentAt) < routineEvery {
		return nil, nil
	}
	f.sentAt = began
	err = f.send(ctx, v, paths, sessions, began.UnixMilli())
	f.Progress(fmt.Sprintf("zxid %v, lag %v", f.source.Zxid(), time.Since(began).Round(time.Millisecond)))
	return sessions, err
}

// send copies the current state of the given paths and sessions, in as many parts as necessary.
func (f *follower) send(ctx context.Context, v *view, paths []string, sessions []uint64, caughtUpMS int64) error {
	f.synced = false
	changes := changeQueue{source: f.source, sessions: sessions}
	for _, path := range paths {
		if n := f.source.Node(path); n != nil {
			changes.nodes = append(changes.nodes, n)
		} else if !nodepath.Within(path, zkimport.SystemRoot) {
			// Nodes under /zookeeper are never copied, so they need not be deleted.
			changes.deleted = append(changes.deleted, path)
		}
	}
	for !f.synced {
		part := migration.Command{Op: migration.Copy, Follower: f.id, Number: v.Parts, Zxid: f.source.Zxid()}
		if err := changes.fill(&part); err != nil {
			return err
		}
		if changes.len() == 0 {
			part.CaughtUpMS = caughtUpMS
		} else {
			f.Progress(fmt.Sprintf("%d of %d nodes", len(paths)-len(changes.nodes), len(paths)))
		}
		if err := f.commit(ctx, v, part); err != nil {
			return err
		}
		f.synced = changes.len() == 0
	}
	return nil
}

// changeQueue holds the changes that have not been sent yet.
type changeQueue struct {
	source   *source
	deleted  []string
	nodes    []*datadir.Node
	sessions []uint64
}

func (q *changeQueue) len() int { return len(q.deleted) + len(q.nodes) + len(q.sessions) }

// fill moves as many changes as fit into part, deletions first.
func (q *changeQueue) fill(part *migration.Command) (err error) {
	var encoded []byte
	for n, size := 0, 0; n < migration.ListMax && size < partBytesMax && q.len() > 0 && err == nil; n++ {
		switch {
		case len(q.deleted) > 0:
			size += len(q.deleted[0])
			part.Deleted, q.deleted = append(part.Deleted, q.deleted[0]), q.deleted[1:]
		case len(q.nodes) > 0:
			r := asStored(q.nodes[0])
			encoded, err = wire.AppendRecord(encoded[:0], &r), checkNode(r)
			size += len(encoded)
			part.Nodes, q.nodes = append(part.Nodes, r), q.nodes[1:]
		default:
			id, timeoutMS := q.sessions[0], q.source.Sessions()[q.sessions[0]]
			err = checkSession(id, timeoutMS)
			part.Sessions, q.sessions = append(part.Sessions, migration.Session{ID: session.ID(id), TimeoutMS: int64(timeoutMS)}), q.sessions[1:]
		}
	}
	return err
}

// mark opens and closes a ZooKeeper session, and returns its ID.
func (f *follower) mark(ctx context.Context, v *view) (uint64, error) {
	var marker zkimport.Marker
	if err := f.request(ctx, ControlPath+"marker", []byte{}, into(&marker)); err != nil {
		return 0, fmt.Errorf("opening a ZooKeeper session: %w", err)
	}
	if !marker.Resumable {
		return 0, errors.New("this ZooKeeper derives session passwords differently, so its sessions cannot be taken over; use coxswain import")
	}
	return marker.Session, checkLogin(marker, f.Local, v.Settings.RequiredSchemes())
}

// arm verifies the copy and then arms the take-over, after which stopping the source member makes
// coxswain serve. To verify it, arm opens a ZooKeeper session and looks for that session in the
// source's log. Finding it proves that the files belong to the running member, and that they
// contain every transaction committed earlier, even those committed without the source.
func (f *follower) arm(ctx context.Context, v *view) error {
	marker, err := f.mark(ctx, v)
	if err != nil {
		return err
	}
	sessions, err := f.catchUp(ctx, v, false)
	if err != nil {
		return err
	}
	if !slices.Contains(sessions, marker) {
		return fmt.Errorf("a new ZooKeeper session is missing from the log in %s; check that the running server uses this zoo.cfg", f.Local.LogDir)
	}
	if !f.verified {
		if err := f.verifyCount(ctx, v); err != nil {
			return err
		}
		if err := f.verify(ctx); err != nil {
			return err
		}
	}
	return f.advance(ctx, v, migration.Arm)
}

func (f *follower) verify(ctx context.Context) error {
	f.say("Comparing both sides")
	if err := f.verifyDigest(); err != nil {
		return err
	}
	paths, err := f.differences(ctx)
	if err == nil && len(paths) > 0 {
		err = fmt.Errorf("%d nodes differ between ZooKeeper and the copy, such as %q; run follow again", len(paths), paths[0])
	}
	f.verified = err == nil
	return err
}

func (f *follower) verifyCount(ctx context.Context, v *view) error {
	return f.source.verifyCount(ctx, func() (string, error) { return f.srvr(ctx) }, func() error {
		_, err := f.catchUp(ctx, v, false)
		return err
	})
}

func (f *follower) verifyDigest() error {
	if err := f.source.VerifyDigest(); err != nil && !f.ignoreDigest {
		return fmt.Errorf("%w; if ZooKeeper itself logs digest mismatches, use --ignore-digest", err)
	}
	return nil
}
