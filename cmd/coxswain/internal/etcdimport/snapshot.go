package etcdimport

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// etcd counts all remaining keys for each page, so pages grow from firstPageKeys until they
	// hold about pageBytes. The next values may be much larger, and etcd builds even a response
	// that is too large to receive, so pageKeysMax bounds its memory use.
	firstPageKeys = 128
	pageKeysMax   = 1000
	pageBytes     = 16 << 20

	leaseCallsMax = 64 // concurrent requests for the TTLs of leases
	readTriesMax  = 5  // reads of the keys that a compaction may interrupt

	allKeys = "\x00" // as both ends of a range, selects every key
)

// ErrNotRoot means that the etcd user cannot read all keys, users and roles.
var ErrNotRoot = errors.New("etcd requires a login as a user with the role root")

// A Snapshot is the content of etcd at one revision.
type Snapshot struct {
	ClusterID uint64
	Revision  int64
	Keys      []*mvccpb.KeyValue // sorted by key
	Leases    map[int64]Lease    // by ID; omits those that expired before they were read
	Auth      *Auth              // nil unless etcd requires logins
}

// A Lease is what etcd reported about a lease. etcd rounds the remaining time down to seconds.
// That time can exceed the TTL, because a new etcd leader spreads the expiries.
type Lease struct {
	TTL, Remaining  int64     // seconds
	Asked, Answered time.Time // when the request was sent, and when its response arrived
}

// earliestEnd and latestEnd bound the time at which the lease expires unless it is renewed.
func (l Lease) earliestEnd() time.Time { return l.Asked.Add(seconds(l.Remaining)) }
func (l Lease) latestEnd() time.Time   { return l.Answered.Add(seconds(l.Remaining + 1)) }

// earliestCopyEnd is earliestEnd for the imported lease, which lasts no longer than its TTL.
func (l Lease) earliestCopyEnd() time.Time { return l.Asked.Add(seconds(min(l.Remaining, l.TTL))) }

func seconds(n int64) time.Duration { return time.Duration(n) * time.Second }

// Auth holds etcd's users and roles.
type Auth struct {
	Users map[string][]string // the roles of each user
	Roles map[string][]Permission
}

// A Permission is one grant of an etcd role.
type Permission struct {
	Type     authpb.Permission_Type
	Key, End string
}

// Read reads all of etcd, and reports the number of keys so far to progress.
func (s *Source) Read(ctx context.Context, progress func(keys int)) (*Snapshot, error) {
	var snapshot Snapshot
	var err error
	if snapshot.Auth, err = s.readAuth(ctx); err != nil {
		return nil, err
	}
	for range readTriesMax {
		snapshot.Keys = nil
		if err = s.readKeys(ctx, &snapshot, progress); !errors.Is(err, rpctypes.ErrCompacted) {
			break
		}
	}
	if errors.Is(err, rpctypes.ErrCompacted) {
		return nil, fmt.Errorf("%w during each of %d reads; let etcd keep more history, or stop its clients first", err, readTriesMax)
	} else if err != nil {
		return nil, err
	}
	if snapshot.Leases, err = s.readLeases(ctx, snapshot.Keys); err != nil {
		return nil, err
	}
	return &snapshot, nil
}

// Skip removes the keys for which skipped reports true, and returns their number.
func (s *Snapshot) Skip(skipped func(key string) bool) int {
	all := len(s.Keys)
	s.Keys = slices.DeleteFunc(s.Keys, func(kv *mvccpb.KeyValue) bool { return skipped(string(kv.Key)) })
	return all - len(s.Keys)
}

// expired reports whether kv's lease ended between the reads of the keys and of the leases.
func (s *Snapshot) expired(kv *mvccpb.KeyValue) bool {
	_, live := s.Leases[kv.Lease]
	return kv.Lease != 0 && !live
}

func (s *Source) readKeys(ctx context.Context, snapshot *Snapshot, progress func(int)) error {
	request := &pb.RangeRequest{Key: []byte(allKeys), RangeEnd: []byte(allKeys), Limit: firstPageKeys}
	for {
		page, err := pb.NewKVClient(s.conn).Range(ctx, request)
		if status.Code(err) == codes.ResourceExhausted && request.Limit > 1 {
			request.Limit = min(request.Limit/2, firstPageKeys) // the page was too large
			continue
		}
		if err != nil {
			return rpctypes.Error(err)
		}
		if request.Revision == 0 {
			request.Revision = page.GetHeader().GetRevision()
			snapshot.ClusterID, snapshot.Revision = page.GetHeader().GetClusterId(), request.Revision
		}
		snapshot.Keys = append(snapshot.Keys, page.Kvs...)
		progress(len(snapshot.Keys))
		if !page.More || len(page.Kvs) == 0 {
			return nil
		}
		bytes := 0
		for _, kv := range page.Kvs {
			bytes += len(kv.Key) + len(kv.Value)
		}
		request.Key = append(slices.Clone(page.Kvs[len(page.Kvs)-1].Key), 0)
		request.Limit = max(min(4*request.Limit, request.Limit*pageBytes/int64(bytes+1), pageKeysMax), 1)
	}
}

// readLeases returns the listed leases and those of keys, without the ones that have ended.
func (s *Source) readLeases(ctx context.Context, keys []*mvccpb.KeyValue) (map[int64]Lease, error) {
	service, leases := pb.NewLeaseClient(s.conn), map[int64]Lease{}
	list, err := service.LeaseLeases(ctx, new(pb.LeaseLeasesRequest))
	if err != nil {
		return nil, rpctypes.Error(err)
	}
	for _, lease := range list.Leases {
		leases[lease.ID] = Lease{}
	}
	for _, kv := range keys {
		leases[kv.Lease] = Lease{}
	}
	delete(leases, 0)
	ids, found := slices.Collect(maps.Keys(leases)), make([]Lease, len(leases))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(leaseCallsMax)
	for i, id := range ids {
		group.Go(func() error {
			asked := time.Now()
			r, err := service.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id})
			found[i] = Lease{TTL: r.GetGrantedTTL(), Remaining: r.GetTTL(), Asked: asked, Answered: time.Now()}
			return rpctypes.Error(err)
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	for i, id := range ids {
		leases[id] = found[i]
	}
	maps.DeleteFunc(leases, func(_ int64, l Lease) bool { return l.Remaining < 0 })
	return leases, nil
}

// readAuth logs in and reads the users and roles. It returns nil if etcd does not enforce them.
func (s *Source) readAuth(ctx context.Context) (*Auth, error) {
	if required, err := s.logIn(ctx); !required {
		return nil, err
	}
	service, auth := pb.NewAuthClient(s.conn), &Auth{Users: map[string][]string{}, Roles: map[string][]Permission{}}
	users, err := service.UserList(ctx, new(pb.AuthUserListRequest))
	if errors.Is(err, rpctypes.ErrGRPCUserEmpty) || errors.Is(err, rpctypes.ErrGRPCPermissionDenied) || errors.Is(err, rpctypes.ErrGRPCUserNotFound) {
		return nil, ErrNotRoot
	} else if err != nil {
		return nil, fmt.Errorf("listing users: %w", rpctypes.Error(err))
	}
	for _, name := range users.Users {
		user, err := service.UserGet(ctx, &pb.AuthUserGetRequest{Name: name})
		if err != nil {
			return nil, fmt.Errorf("user %q: %w", name, rpctypes.Error(err))
		}
		auth.Users[name] = user.Roles
	}
	roles, err := service.RoleList(ctx, new(pb.AuthRoleListRequest))
	if err != nil {
		return nil, fmt.Errorf("listing roles: %w", rpctypes.Error(err))
	}
	for _, name := range roles.Roles {
		role, err := service.RoleGet(ctx, &pb.AuthRoleGetRequest{Role: name})
		if err != nil {
			return nil, fmt.Errorf("role %q: %w", name, rpctypes.Error(err))
		}
		auth.Roles[name] = nil
		for _, p := range role.Perm {
			auth.Roles[name] = append(auth.Roles[name], Permission{p.PermType, string(p.Key), string(p.RangeEnd)})
		}
	}
	return auth, nil
}
