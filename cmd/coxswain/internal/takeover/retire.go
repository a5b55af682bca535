package takeover

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
	"github.com/coxswain-io/coxswain/internal/core/migration"
)

const (
	// The follow command counts as keeping up if it catches up with ZooKeeper twice within lagMax.
	lagMax = 2 * time.Second
	// followerWait is how long retire waits for evidence that follow is keeping up.
	followerWait = 30 * time.Second
)

// Retire keeps the local member from restarting. It succeeds only if the member can be stopped now.
func (o *Operator) Retire(ctx context.Context) error {
	return o.withView(ctx, func(v *view) error {
		retire := migration.Command{Op: migration.Retire, Version: v.Version, Member: o.Local.ID}
		if v.Member(o.Local.ID).Condition == migration.Fenced && !v.Phase.Final() {
			o.say("ZooKeeper member %d is already retired and stopped", o.Local.ID)
			o.sayNext(v)
			return nil
		}
		if err := v.Check(&retire); err != nil {
			return fmt.Errorf("%w\nDo not stop this member. Next: %s", err, v.NextStep())
		}
		myid, err := o.readMyID(v)
		if err != nil {
			return err
		}
		if err := errors.Join(checkMyIDWritable(o.Local.DataDir), o.checkServerReads(ctx, myid)); err != nil {
			return err
		}
		if v.Phase.BeforeSwitch() && v.Member(v.Source).Condition != migration.Fenced {
			if err := o.checkParticipants(ctx, v); err != nil {
				return err
			}
		}
		if err := o.checkClients(ctx, v); err != nil {
			return fmt.Errorf("%w\nDo not stop this member", err)
		}
		if err := o.commit(ctx, v, retire); err != nil {
			return err
		}
		myid.RetiredBy = v.ID
		if err := writeMyID(o.Local.DataDir, myid); err != nil {
			return err
		}
		if err := o.checkServerReads(ctx, myid); err != nil {
			return err
		}
		o.say("ZooKeeper member %d is retired and cannot restart. Next: stop it", o.Local.ID)
		return nil
	})
}

// checkClients reports how stopping the local member affects its clients. It can fail only while
// the switch to coxswain can still be postponed at no cost.
func (o *Operator) checkClients(ctx context.Context, v *view) error {
	if v.Member(o.Local.ID).Condition != migration.Active || !v.Phase.BeforeSwitch() || v.Member(v.Source).Retired {
		return nil
	}
	if err := o.audit(v, nil); err != nil || o.Local.ID == v.Source {
		return err
	}
	// Ignore errors, because the response is used only for advice.
	srvr, _ := o.srvr(ctx)
	if field(srvr, "Mode:") == "leader" {
		o.say("Warning: this member is the leader, so stopping it causes an election")
	}
	if field(srvr, "Mode:") != "" {
		o.say("Warning: %s", connectStringAdvice(srvr))
	}
	return nil
}

// checkServerReads fails unless the coxswain server's view of the myid file equals myid. A server
// that cannot read the file would not notice that the ZooKeeper member has been retired, and would
// not bind ZooKeeper's ports.
func (o *Operator) checkServerReads(ctx context.Context, myid zoocfg.MyID) error {
	v, err := o.view(ctx)
	if err == nil && v.MyID != myid.String() {
		err = fmt.Errorf("the server cannot read myid (%q); give its user access, and do not stop this member yet", v.MyID)
	}
	return err
}

// checkParticipants fails unless everything that the switch depends on is running.
func (o *Operator) checkParticipants(ctx context.Context, v *view) error {
	unreachable, err := o.unreachable(ctx)
	if err := errors.Join(err, o.checkConfig(v)); err != nil {
		return err
	}
	if missing := v.Names(func(m migration.Member) bool { return !m.Dead && unreachable(m) }); missing != "" {
		return fmt.Errorf("coxswain is unreachable on %s; start it, or use retire --dead if the machine is lost", missing)
	}
	previous, deadline := v.CaughtUpMS, time.Now().Add(followerWait)
	return o.repeat(ctx, func(now *view) (bool, error) {
		interval := now.CaughtUpMS - previous
		previous = now.CaughtUpMS
		if time.Now().After(deadline) {
			return false, fmt.Errorf("coxswain zookeeper follow on member %d is not running or not keeping up; do not stop this member yet", v.Source)
		}
		return interval > 0 && interval <= lagMax.Milliseconds(), nil
	})
}

// DeclareDead records the operator's promise that a member will not run again.
func (o *Operator) DeclareDead(ctx context.Context, member uint64) error {
	return o.withView(ctx, func(v *view) error {
		unreachable, err := o.unreachable(ctx)
		if err != nil {
			return err
		}
		if m := v.Member(member); !unreachable(m) && m.Verified && !m.Dead {
			return fmt.Errorf("the machine of member %d is running; run coxswain zookeeper retire there", member)
		}
		if err := o.commit(ctx, v, migration.Command{Op: migration.DeclareDead, Member: member}); err != nil {
			return err
		}
		o.say("ZooKeeper member %d counts as dead. Starting it again can lose writes", member)
		o.sayNext(v)
		return nil
	})
}

// Abort cancels a take-over, restoring myid so that the local member can restart. During a
// hand-back it instead makes coxswain resume serving.
func (o *Operator) Abort(ctx context.Context) error {
	return o.withView(ctx, func(v *view) error {
		switch v.Phase {
		case migration.HandedBack:
			return errors.New("the hand-back can no longer be aborted; finish it with coxswain zookeeper hand-back")
		case migration.Frozen:
			if err := o.commit(ctx, v, migration.Command{Op: migration.Thaw}); err != nil {
				return err
			}
			o.say("The hand-back is aborted, and coxswain is serving again")
			return nil
		case migration.Aborted:
		default:
			if err := o.commit(ctx, v, migration.Command{Op: migration.Abort}); err != nil {
				return err
			}
		}
		return o.reinstate(ctx, v)
	})
}

// reinstate restores the member's myid file after an abort or a hand-back, and waits for the server
// to release ZooKeeper's ports.
func (o *Operator) reinstate(ctx context.Context, v *view) error {
	myid, err := o.readMyID(v)
	if err == nil && myid.RetiredBy != 0 {
		myid.RetiredBy = 0
		err = writeMyID(o.Local.DataDir, myid)
	}
	if err != nil {
		return err
	}
	if err := o.repeat(ctx, func(v *view) (bool, error) { return !v.HoldsPorts, nil }); err != nil {
		return err
	}
	o.say("ZooKeeper member %d can be started", o.Local.ID)
	o.sayNext(v)
	return nil
}

// readMyID reads the local member's myid file. It fails if a different coxswain cluster retired the
// member, because that cluster may hold newer data.
func (o *Operator) readMyID(v *view) (zoocfg.MyID, error) {
	myid, err := zoocfg.ReadMyID(o.Local.DataDir)
	if err == nil && myid.RetiredBy != 0 && myid.RetiredBy != v.ID {
		err = errors.New("retired by another cluster, which may hold newer data than ZooKeeper; if it never served, restore the number by hand")
	}
	if err != nil {
		return myid, fmt.Errorf("%s: %w", zoocfg.MyIDFile(o.Local.DataDir), err)
	}
	return myid, nil
}
