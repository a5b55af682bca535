package takeover

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
	"github.com/coxswain-io/coxswain/internal/migration"
)

const (
	// lagMax is the longest time between two complete copies that counts as keeping up.
	lagMax = 2 * time.Second
	// followerWait is how long retire waits for evidence of that.
	followerWait = 15 * time.Second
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
		if err := checkMyIDWritable(o.Local.DataDir); err != nil {
			return err
		}
		if v.Phase.BeforeSwitch() && v.Member(v.Source).Condition != migration.Fenced {
			if err := o.checkParticipants(ctx, v); err != nil {
				return err
			}
		}
		if err := o.commit(ctx, v, retire); err != nil {
			return err
		}
		myid.RetiredBy = v.ID
		if err := writeMyID(o.Local.DataDir, myid); err != nil {
			return err
		}
		o.say("ZooKeeper member %d is retired and cannot restart. Next: stop it", o.Local.ID)
		return nil
	})
}

// checkParticipants fails unless everything that the switch depends on is running.
func (o *Operator) checkParticipants(ctx context.Context, v *view) error {
	unreachable, err := o.unreachable(ctx)
	if err != nil {
		return err
	}
	if unreachable > count(v.Members, func(m migration.Member) bool { return m.Dead }) {
		return errors.New("a coxswain server is unreachable (see cox status); start it, or use retire --dead if its machine is lost")
	}
	previous, deadline := v.CaughtUpMS, time.Now().Add(followerWait)
	return o.repeat(ctx, func(now *view) (bool, error) {
		interval := now.CaughtUpMS - previous
		if previous = now.CaughtUpMS; time.Now().After(deadline) {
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
		if m := v.Member(member); unreachable == 0 && m.Verified && !m.Dead {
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

// Abort gives up a take-over and lets the local member restart, or gives up a hand-back.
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

// reinstate restores myid in a final phase, and waits for the server to release the ports.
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

// readMyID fails if another cluster retired the member, because that one may hold newer data.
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
