package etcdimport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// ErrChanged means that a client has used etcd since a snapshot was read.
var ErrChanged = errors.New("etcd has changed since it was read")

// Check returns [ErrChanged] if etcd differs from snapshot in more than expired leases. It ignores
// the keys for which skipped reports true.
func (s *Source) Check(ctx context.Context, snapshot *Snapshot, skipped func(key string) bool) error {
	auth, err := s.readAuth(ctx)
	if err != nil {
		return err
	}
	if !reflect.DeepEqual(auth, snapshot.Auth) {
		return fmt.Errorf("%w: its users or roles differ", ErrChanged)
	}
	// Read the revision first. A lease that has deleted keys by then is missing from the list.
	now, err := pb.NewKVClient(s.conn).Range(ctx, &pb.RangeRequest{Key: []byte(allKeys), CountOnly: true})
	if err != nil {
		return rpctypes.Error(err)
	}
	leases, err := s.readLeases(ctx, nil)
	if err != nil {
		return err
	}
	if err := checkLeases(snapshot.Leases, leases, time.Now()); err != nil {
		return err
	}
	return s.eachEvent(ctx, snapshot.Revision, now.GetHeader().GetRevision(), func(e *mvccpb.Event) error {
		key := e.GetKv().GetKey()
		i, known := slices.BinarySearchFunc(snapshot.Keys, key, func(kv *mvccpb.KeyValue, key []byte) int { return bytes.Compare(kv.Key, key) })
		if known && e.Type == mvccpb.DELETE && snapshot.Keys[i].Lease != 0 {
			if _, live := leases[snapshot.Keys[i].Lease]; !live {
				return nil
			}
		}
		if skipped(string(key)) {
			return nil
		}
		return fmt.Errorf("%w: key %.200q was written or deleted", ErrChanged, key)
	})
}

// checkLeases compares two readings of the leases, of which the second ended at now. These changes
// use no revision, but show that a client is running, which may believe that it holds a lock.
func checkLeases(before, after map[int64]Lease, now time.Time) error {
	for id, lease := range after {
		// etcd reports 0 seconds for a lease that has just expired.
		if old, known := before[id]; !known || lease.Remaining > 0 && lease.earliestEnd().After(old.latestEnd()) {
			return fmt.Errorf("%w: lease %x was granted or renewed", ErrChanged, uint64(id))
		}
	}
	for id, lease := range before {
		if _, live := after[id]; !live && now.Before(lease.earliestEnd()) {
			return fmt.Errorf("%w: lease %x was revoked", ErrChanged, uint64(id))
		}
	}
	return nil
}

// eachEvent calls visit for the events after revision from, up to at least revision to.
func (s *Source) eachEvent(ctx context.Context, from, to int64, visit func(*mvccpb.Event) error) error {
	if to == from {
		return nil
	} else if to < from {
		return fmt.Errorf("%w: its revision fell from %d to %d", ErrChanged, from, to)
	}
	ctx, cancel := context.WithTimeout(s.withToken(ctx), callTimeout)
	defer cancel()
	stream, err := pb.NewWatchClient(s.conn).Watch(ctx)
	if err != nil {
		return err
	}
	create := &pb.WatchCreateRequest{Key: []byte(allKeys), RangeEnd: []byte(allKeys), StartRevision: from + 1}
	if err := stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}); err != nil {
		return err
	}
	for from < to {
		r, err := stream.Recv()
		if err != nil {
			return rpctypes.Error(err)
		}
		if r.Canceled {
			return fmt.Errorf("%w: the changes after revision %d cannot be watched", ErrChanged, from)
		}
		for _, e := range r.Events {
			if err := visit(e); err != nil {
				return err
			}
			from = e.GetKv().GetModRevision()
		}
	}
	return nil
}
