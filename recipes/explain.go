package recipes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

const (
	// explainMax limits the nodes listed for an explanation. It exceeds any practical number of
	// waiters.
	explainMax = 10_000

	// limitBytes is the maximum size of a semaphore node's data, the permit count in decimal.
	limitBytes = 32
)

// A Purpose describes how a node is used, as inferred from its kind and children.
type Purpose string

const (
	PurposeAbsent    Purpose = "absent"    // nonexistent node
	PurposeLock      Purpose = "lock"      // a [Lock] or an [RWLock]
	PurposeElection  Purpose = "election"  // an [Election]
	PurposeSemaphore Purpose = "semaphore" // a [Semaphore], or a kazoo or Curator semaphore
	PurposeMembers   Purpose = "members"   // ephemeral children: a [Group] or [Registry] service
	PurposePlace     Purpose = "place"     // a lock, election or semaphore contender
	PurposeEphemeral Purpose = "ephemeral" // any other ephemeral node
	PurposeLease     Purpose = "lease"     // a [Lease] or other TTL node
	PurposeConfig    Purpose = "config"    // a [Config]
	PurposeIdle      Purpose = "idle"      // an empty container awaiting deletion
	PurposeNode      Purpose = "node"      // anything else

	// PurposeUnreadable marks a node in an [ExplainTree] whose children are not all readable, so
	// its holders are unknown.
	PurposeUnreadable Purpose = "unreadable"

	// PurposeTruncated marks the root of an [ExplainTree] that has too many members and leases to
	// list. Its locks, elections and semaphores are still complete.
	PurposeTruncated Purpose = "truncated"
)

// An Explanation is a snapshot of a node's holders and waiters. Session details are read
// immediately after the snapshot.
type Explanation struct {
	Path    string
	Purpose Purpose
	Stat    client.Stat // zero if the node is absent
	Zxid    client.Zxid // last transaction included in the snapshot
	Claims  []Claim     // holders, then waiters, in queue order
	Permits int         // total permits, if the node is or may be a semaphore; 0 if unknown

	// Left is the time remaining on a lease, unless renewed, or on a [LockDelay]. It assumes that
	// local and server clocks agree. Expiry may take about three seconds longer.
	Left time.Duration

	// IgnoredBy names a ZooKeeper library that has a contender at this path and by default does not
	// wait for one of this package's contenders here. Both contenders may therefore hold the lock
	// at the same time. See [CompatibleWith].
	IgnoredBy Library
}

// A Claim is a holder's or waiter's node.
type Claim struct {
	Path     string
	Stat     client.Stat // Czxid is the fencing token; CtimeMS is the server's creation time
	Data     []byte      // label or candidate value; nil for a native semaphore
	Holds    bool
	Shared   bool   // a reader or permit holder
	Permits  int    // semaphore permits; 0 if unknown
	WaitsFor string // node that must be deleted first; empty for a holder

	// Session describes the node's owner: its client name, its server and, if detached, the time
	// until expiry. The time of the last contact is known only to the server that the session is
	// attached to. If Ended is set, the session ended after the snapshot and only its ID is known.
	// An ID of 0 without a Lease means that the node has no owner and will not expire.
	Session client.SessionEntry
	Ended   bool

	// Hidden means that the caller may not see the session, so only its ID is known.
	Hidden bool

	// Lease is the path of the etcd lease that owns the node. Such a node has no Session.
	Lease string
}

// Holders returns the granted claims.
func (e Explanation) Holders() []Claim { return e.claims(true) }

// Waiters returns the waiting claims in queue order.
func (e Explanation) Waiters() []Claim { return e.claims(false) }

func (e Explanation) claims(hold bool) (some []Claim) {
	for _, c := range e.Claims {
		if c.Holds == hold {
			some = append(some, c)
		}
	}
	return some
}

// Explain reports the purpose, holders and waiters of the node at path, using a few reads and no
// writes. A missing node is not an error.
//
// It fails with [client.ErrTooMany] if the node has no contenders and its subtree exceeds 10,000
// nodes, [client.ErrNoAuth] if a child is unreadable, or an error from [client.Client.List] or
// [client.Client.Sessions].
func Explain(ctx context.Context, c *client.Client, path string) (Explanation, error) {
	e, err := explain(ctx, c, path)
	return e, failed("explain", path, err)
}

func explain(ctx context.Context, c *client.Client, path string) (Explanation, error) {
	if keyspace.IsLock(path) {
		if e, found, err := findLock(ctx, c, nodepath.Parent(path), path); found || err != nil {
			return e, err
		}
	}
	absent := Explanation{Path: path, Purpose: PurposeAbsent}
	stat, there, err := c.Exists(ctx, path, client.WithZxid(&absent.Zxid))
	if err != nil || !there {
		return absent, err
	}
	if stat.Kind == client.KindEphemeral {
		return explainEphemeral(ctx, c, path, stat, absent.Zxid)
	}
	// Select the children, plus the nodes in a semaphore's subtrees.
	near := func(name string) bool {
		parent, _, deep := strings.Cut(name, "/")
		return !deep || slices.Contains([]string{queueName, permitsName, layout.CuratorQueueName, layout.CuratorLeasesName}, parent)
	}
	tree, missing, zxid, err := listNodes(ctx, c, path, near)
	if errors.Is(err, client.ErrTooMany) {
		if e, found, err := findLock(ctx, c, path, path); found || err != nil {
			return e, err
		}
	}
	if errors.Is(err, client.ErrNoNode) {
		return absent, nil
	} else if err != nil {
		return Explanation{}, err
	}
	all := explainTree(tree, missing, zxid)
	if all[0].Purpose == PurposeUnreadable {
		return Explanation{}, unreadableError(path)
	}
	return all[0], addSessions(ctx, c, all[:1])
}

// explainEphemeral explains an ephemeral node, including which node it waits for if it is in a wait
// queue.
func explainEphemeral(ctx context.Context, c *client.Client, path string, stat client.Stat, zxid client.Zxid) (Explanation, error) {
	e := Explanation{Path: path, Purpose: PurposeEphemeral, Stat: stat, Zxid: zxid}
	e.Claims = []Claim{{Path: path, Stat: stat, Holds: true}}
	if line := nodepath.Parent(path); sequence(path) != "" || isContender(nodepath.Name(path)) {
		if part := nodepath.Name(line); part == queueName || part == permitsName {
			line = nodepath.Parent(line)
		}
		all, err := explain(ctx, c, line)
		if err != nil {
			return e, err
		}
		i := slices.IndexFunc(all.Claims, func(c Claim) bool { return c.Path == path && c.Stat.Czxid == stat.Czxid })
		if i >= 0 && all.Purpose != PurposeMembers {
			e.Purpose, e.Claims, e.Zxid = PurposePlace, all.Claims[i:i+1], all.Zxid
			return e, nil
		}
	}
	all := []Explanation{e}
	return e, addSessions(ctx, c, all)
}

// listNodes reads the node at path and those descendants whose path relative to path satisfies
// near. It fails if the subtree has more than explainMax nodes, since a partial result could omit a
// contender.
func listNodes(
	ctx context.Context, c *client.Client, path string, near func(name string) bool,
) (kept []client.Entry, missing missingChildren, zxid client.Zxid, err error) {
	read, missing := 0, missingChildren{}
	for e, err := range c.List(ctx, path, client.WithStats(), client.WithData(), client.WithZxid(&zxid)) {
		if err != nil {
			return nil, nil, 0, err
		}
		missing.add(&e)
		if len(kept) == 0 || near(strings.TrimPrefix(e.Path[len(path):], "/")) {
			if e.Stat.Kind != client.KindEphemeral && len(e.Data) > limitBytes {
				e.Data = nil // not needed
			}
			kept = append(kept, e)
		}
		read++
		if read <= explainMax {
			continue
		}
		return nil, nil, 0, fmt.Errorf("%w: the subtree has more than %d nodes", client.ErrTooMany, explainMax)
	}
	err = missing.ignoreReserved(ctx, c, slices.ContainsFunc(kept, func(e client.Entry) bool { return e.Path == access.ReservedRoot }))
	if err == nil {
		kept, err = addKazooQueues(ctx, c, kept, missing, zxid)
	}
	return kept, missing, zxid, err
}

// addSessions fills in the owner's session details for every claim.
func addSessions(ctx context.Context, c *client.Client, all []Explanation) error {
	claims := map[client.SessionID][]*Claim{}
	last := client.SessionID(0)
	for i := range all {
		for j := range all[i].Claims {
			claim := &all[i].Claims[j]
			if id := client.SessionID(claim.Stat.Owner); id != 0 && claim.Lease == "" {
				claim.Session.ID, claim.Ended = id, true
				claims[id] = append(claims[id], claim)
				last = max(last, id)
			}
		}
	}
	if len(claims) == 0 {
		return nil
	}
	for s, err := range c.Sessions(ctx) {
		if err != nil {
			return err
		}
		for _, claim := range claims[s.ID] {
			claim.Session, claim.Ended = s, false
		}
		delete(claims, s.ID)
		if s.ID >= last {
			break
		}
	}
	if err := markHidden(ctx, c, claims); err != nil {
		return err
	}
	return markLeased(ctx, c, all)
}

// markLeased marks the claims that are owned by an etcd lease rather than a session. Clients may
// choose lease IDs, so a lease ID can equal a session ID.
func markLeased(ctx context.Context, c *client.Client, all []Explanation) (err error) {
	exists := map[string]bool{}
	for _, e := range all {
		exists[e.Path] = e.Purpose == PurposeLease
	}
	for i := range all {
		for j := range all[i].Claims {
			claim := &all[i].Claims[j]
			lease := keyspace.LeaseOf(claim.Path, int64(claim.Stat.Owner))
			if lease == "" || claim.Lease != "" {
				continue
			}
			if !claim.Ended && !exists[lease] {
				if _, exists[lease], err = c.Exists(ctx, lease); err != nil && !errors.Is(err, client.ErrNoAuth) {
					return err
				}
			}
			if claim.Ended || exists[lease] {
				claim.Lease, claim.Session, claim.Ended, claim.Hidden = lease, client.SessionEntry{}, false, false
			}
		}
	}
	return nil
}

// markHidden handles claims whose session was not in the session list. If the caller lacks
// permission to list all sessions, such a session may still be alive, so its claims are marked
// Hidden rather than Ended.
func markHidden(ctx context.Context, c *client.Client, unlisted map[client.SessionID][]*Claim) error {
	if len(unlisted) == 0 {
		return nil
	}
	who, err := c.WhoAmI(ctx)
	if err != nil || who.Administrator || !who.LoginRequired {
		return err
	}
	for _, claims := range unlisted {
		for _, claim := range claims {
			claim.Ended, claim.Hidden = false, true
		}
	}
	return nil
}
