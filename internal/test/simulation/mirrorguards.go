package simulation

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/standby/mirror"
	"github.com/coxswain-io/coxswain/wire"
)

// This file has the checks of a failover that need both sites to be healthy.

// refusesMirror checks that a mirror from source to the standby fails with want.
func (f *failover) refusesMirror(source site, want error) {
	ctx, cancel := context.WithTimeout(context.Background(), healthyWithin)
	defer cancel()
	if err := f.newMirror(source, f.standby).Run(ctx); !errors.Is(err, want) {
		f.fail("M6: a mirror from %s%s ends with %v, want %v", source.name, source.root, err, want)
	}
}

// hidesNode makes a node unreadable for a while. The checker fails if the mirror leaves it out.
func (f *failover) hidesNode() bool {
	path := nodepath.Join(f.source.root, "private")
	return f.source.setUp(func(ctx context.Context, c *client.Client) error {
		closed := access.List{{Perms: access.Write, ID: access.Anyone}}
		if _, err := c.Multi(ctx, client.CreateOp(path, nil), client.SetACLOp(path, closed)); err != nil {
			return err
		}
		time.Sleep(thinkMean)
		_, err := c.Multi(ctx, oneOf(f.rng, client.SetACLOp(path, access.Open()), client.DeleteOp(path)))
		return err
	}) && f.catchesUp()
}

// promoteUnderWatches checks that a promotion interrupts the standby's watches.
func (f *failover) promoteUnderWatches() {
	f.standby.setUp(func(ctx context.Context, c *client.Client) error {
		w, err := c.AddWatch(ctx, nodepath.Join(f.standby.root, "absent"))
		if err != nil {
			return err
		}
		var once *client.Watch
		if _, _, err := c.Exists(ctx, nodepath.Join(f.standby.root, "full"), client.WithWatch(&once)); err != nil {
			return err
		}
		if f.standby.root == "/" {
			defer f.expectCompaction(ctx)()
		}
		f.promote(ctx, f.oneIn(4))
		if nextEvent(w.C()).Type != client.EventGap || nextEvent(once.C()).Type == 0 {
			f.fail("M8: a watch outlasts a promotion without an event")
		}
		f.count("watch interrupted by a promotion")
		return nil
	})
}

// expectCompaction watches an unused etcd key of the standby. check fails unless the watch has ended.
func (f *failover) expectCompaction(ctx context.Context) (check func()) {
	etcd := f.standby.newEtcdClient()
	etcd.stop() // its model would not know the mirror's changes
	stream, err := etcd.watchQuietly(ctx, f.standby.anyNode())
	return func() {
		defer etcd.close()
		var response *pb.WatchResponse
		if err == nil {
			response, err = stream.Recv()
		}
		if response.GetCompactRevision() == 0 {
			f.fail("M8: an etcd watch gets {%v} and %v at a promotion", response, err)
		}
	}
}

// forget deletes the mirror's record, which must succeed only after the promotion.
func (f *failover) forget() {
	f.standby.setUp(func(ctx context.Context, c *client.Client) error {
		err := plumbing.Mirror(ctx, c, wire.MirrorCommand{Action: wire.MirrorForget, Path: f.standby.root})
		if (err == nil) != (f.record.Phase == wire.MirrorPromoted) {
			f.fail("M3: forgetting a mirror in phase %v returns %v", f.record.Phase, err)
		}
		return nil
	})
}

// staysPromoted checks that neither another promotion nor a restarted mirror has any effect.
func (f *failover) staysPromoted() {
	fence := f.record.Fence
	f.standby.setUp(func(ctx context.Context, c *client.Client) error {
		again, err := mirror.Promote(ctx, c, f.standby.root, mirror.SequenceGapDefault, false, healthyWithin)
		if err == nil && again.Fence != fence {
			f.fail("M3: a second promotion moves the fence from %d to %d", fence, again.Fence)
		}
		return err
	})
	if f.oneIn(2) {
		f.forget()
		f.count("mirror forgotten")
		f.refusesMirror(f.source, mirror.ErrPromoted)
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), faultLasts)
	defer cancel()
	if err := f.newMirror(f.source, f.standby).Run(ctx); err != nil {
		f.fail("M6: a mirror of a promoted standby ends with %v", err)
	}
}
