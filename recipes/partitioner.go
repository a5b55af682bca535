package recipes

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/cespare/xxhash/v2"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// A Partitioner distributes partitions among live members, moving few partitions when membership
// changes.
//
//	/work                                   container
//	/work/members/a                         ephemeral: a member; holds a hash of its partitions
//	/work/members/b
//	/work/locks/p-orders-0/lock-0000000003  a partition's Lock, held by its owner
//
// Each member computes the assignment independently by rendezvous hashing and writes only locks.
// The members' shares differ by at most one partition. When a member joins or leaves, its own share
// moves, and a few other partitions move to keep the shares even.
//
// A member owns a partition by holding its lock. On reassignment, [Partition.Revoked] notifies the
// owner, which finishes its work and releases the partition to its successor. If the owner crashes,
// the handoff waits for its session to expire.
//
// A partition has at most one owner, with the Context, Fence and Commit guarantees of a [Hold].
// Ownership converges to the computed assignment once membership is stable and all members are
// connected. A partition is unowned during a handoff, whose duration depends on the previous owner.
//
// All members must list the same partitions. While they do not, as during a deployment, shares may
// be uneven, and a partition assigned to a member that does not list it remains unowned. Names are
// arbitrary and are stored URL-escaped with the prefix "p-". A membership change costs each member
// one event, and one write per partition gained or released.
//
// By comparison, kazoo's SetPartitioner waits for 30 seconds of stable membership and then
// reacquires every partition, and Kafka's consumer groups need a coordinator.
type Partitioner struct {
	c          *client.Client
	path       string
	partitions []string
	signature  string // identifies partitions and the balancing algorithm
}

// NewPartitioner returns the partitioner at path, which need not exist. It does not contact the
// service. Duplicate partitions are ignored.
func NewPartitioner(c *client.Client, path string, partitions []string) *Partitioner {
	partitions = slices.Compact(slices.Sorted(slices.Values(partitions)))
	// Keep the signature short, because each join sends it to every member.
	signature := strconv.FormatUint(xxhash.Sum64(fmt.Appendf(nil, "balanced %q", partitions)), 36)
	return &Partitioner{c: c, path: path, partitions: partitions, signature: signature}
}

// Join adds this process under a unique member name and returns a stream of its partitions. It
// blocks while the name is in use, for example by this process before a restart. With
// [client.Config].Renew the member rejoins after session expiry.
//
// Join fails with ctx's cause, [client.ErrBadArguments] for an empty name, or an error from
// [client.Client.Register] or [client.Client.AddWatch].
func (p *Partitioner) Join(ctx context.Context, member string) (*Partitions, error) {
	if member == "" {
		return nil, &Error{Op: "join", Path: p.path, Err: client.ErrBadArguments, Detail: "a member needs a unique name"}
	}
	watch, err := p.c.AddWatch(ctx, p.membersPath(), client.Recursive(), client.WithNodeData())
	if err != nil {
		return nil, failed("join", p.path, err)
	}
	registration, err := p.c.Register(ctx, p.memberPath(member), []byte(p.signature), client.ContainerParents())
	if err != nil {
		watch.Close()
		return nil, failed("join", p.path, err)
	}
	return newPartitions(p, member, watch, registration), nil
}

func (p *Partitioner) membersPath() string { return nodepath.Join(p.path, "members") }

func (p *Partitioner) memberPath(member string) string {
	return nodepath.Join(p.membersPath(), escapeName(member))
}

func (p *Partitioner) locksPath() string { return nodepath.Join(p.path, "locks") }
