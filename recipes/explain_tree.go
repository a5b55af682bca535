package recipes

import (
	"slices"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// explainTree explains the nodes of a tree, root first. Ephemeral nodes, a semaphore's two subtrees
// and a lock's delay node are folded into their parent's explanation.
func explainTree(tree []client.Entry, missing missingChildren, zxid client.Zxid) []Explanation {
	below := map[string][]client.Entry{}
	for _, e := range tree[1:] {
		below[e.Path] = nil // parents precede their children, so this discards nothing
		below[nodepath.Parent(e.Path)] = append(below[nodepath.Parent(e.Path)], e)
	}
	var all []Explanation
	parts := map[string]bool{} // internal nodes of semaphores and locks, which are skipped
	for _, n := range tree {
		if n.Stat.Kind == client.KindEphemeral || parts[n.Path] {
			continue
		}
		e := Explanation{Path: n.Path, Purpose: PurposeNode, Stat: n.Stat, Zxid: zxid}
		line, members := contenderNodes(below[n.Path]), ephemeral(below[n.Path])
		permits, queue := nodepath.Join(n.Path, permitsName), nodepath.Join(n.Path, queueName)
		granted, asked := lineNodes(below[permits], permitPrefix), lineNodes(below[queue], waitPrefix)
		delay, delayed := delayOf(n.Path, below[n.Path])
		foreign, writers := foreignSemaphoreAt(n, below), ephemeralNamed(members, layout.IsWriteLock)
		switch {
		case missing[n.Path]+missing[permits]+missing[queue]+missing[foreign.leases]+missing[foreign.queue] > 0:
			parts[foreign.leases], parts[foreign.queue] = true, true
			parts[permits], parts[queue] = true, true
			e.Purpose = PurposeUnreadable
		case len(granted) > 0 || len(asked) > 0:
			parts[permits], parts[queue] = true, true
			e.Purpose, e.Permits = PurposeSemaphore, permitsOf(n.Data)
			e.Claims = semaphoreClaims(granted, asked, permits)
		case delayed || purposeOf(line) == PurposeLock || len(writers) > 0 && len(line) == 0:
			e.Purpose = PurposeLock
			if delayed {
				parts[delay.Path] = true
				e.Left = timeLeft(delay.Stat)
			}
			e.Claims = addWriteLocks(lockClaims(line, delay.Path), line, writers)
		case purposeOf(line) == PurposeElection:
			e.Purpose, e.Claims = PurposeElection, lockClaims(line, "")
		case len(foreign.holders) > 0:
			parts[foreign.leases], parts[foreign.queue] = true, true
			e.Purpose, e.Permits, e.Claims = PurposeSemaphore, foreign.permits, foreign.claims()
		case len(members) > 0:
			e.Purpose = PurposeMembers
			for _, m := range members {
				e.Claims = append(e.Claims, Claim{Path: m.Path, Stat: m.Stat, Data: m.Data, Holds: true})
			}
		case n.Stat.Kind == client.KindTTL:
			e.Purpose, e.Left = PurposeLease, timeLeft(n.Stat)
		case n.Stat.Kind == client.KindContainer && n.Stat.NumChildren == 0:
			e.Purpose = PurposeIdle
		case len(lineNodes(below[n.Path], versionPrefix)) > 0:
			e.Purpose = PurposeConfig
		default:
			e.Permits = permitsOf(n.Data)
		}
		e.IgnoredBy = ignoredBy(members)
		all = append(all, e)
	}
	return all
}

// timeLeft returns the time until a TTL node expires, unless it is set again.
func timeLeft(s client.Stat) time.Duration { return time.Until(time.UnixMilli(s.MtimeMS + s.TTLMS)) }

// lockClaims returns the claims in a wait queue. A reader waits for the nearest writer ahead of it,
// and any other contender for its predecessor. A contender with no one to wait for waits for the
// lock-delay node at path delay, if there is one.
func lockClaims(line []client.Entry, delay string) []Claim {
	var claims []Claim
	exclusive := "" // the nearest writer ahead
	for i, m := range line {
		claim := Claim{Path: m.Path, Stat: m.Stat, Data: m.Data, Shared: isReader(nodepath.Name(m.Path))}
		if shared(m.Data, m.Stat) { // a writer after Downgrade
			claim.Shared, claim.Data = true, m.Data[len(sharedMark):]
		}
		switch {
		case claim.Shared:
			claim.WaitsFor = exclusive
		case i > 0:
			claim.WaitsFor = claims[i-1].Path
		}
		if claim.WaitsFor == "" {
			claim.WaitsFor = delay
		}
		claim.Holds = claim.WaitsFor == ""
		if !claim.Shared {
			exclusive = m.Path
		}
		claims = append(claims, claim)
	}
	return claims
}

// semaphoreClaims returns the permit holders followed by the queue. The head of the queue waits for
// any permit, and the rest for their predecessors.
func semaphoreClaims(permits, queue []client.Entry, taken string) []Claim {
	var claims []Claim
	for _, m := range permits {
		claims = append(claims, Claim{Path: m.Path, Stat: m.Stat, Permits: permitsOf(m.Data), Holds: true, Shared: true})
	}
	ahead := taken
	for _, m := range queue {
		claims = append(claims, Claim{Path: m.Path, Stat: m.Stat, Permits: permitsOf(m.Data), WaitsFor: ahead})
		ahead = m.Path
	}
	return claims
}

// lineNodes returns the nodes whose name is one of prefixes plus a sequence number, in queue order.
func lineNodes(nodes []client.Entry, prefixes ...string) (line []client.Entry) {
	for _, n := range nodes {
		name := nodepath.Name(n.Path)
		if number := sequence(name); number != "" && slices.Contains(prefixes, strings.TrimSuffix(name, number)) {
			line = append(line, n)
		}
	}
	slices.SortFunc(line, func(a, b client.Entry) int { return compareSequences(sequence(a.Path), sequence(b.Path)) })
	return line
}

// contenderNodes returns the native and foreign contenders among nodes, in queue order.
func contenderNodes(nodes []client.Entry) []client.Entry {
	line := slices.DeleteFunc(slices.Clone(nodes), func(n client.Entry) bool { return !isContender(nodepath.Name(n.Path)) })
	slices.SortStableFunc(line, func(a, b client.Entry) int { return compareContenders(a.Path, b.Path) })
	return line
}

// purposeOf classifies a queue as a lock, an election or neither. Most ZooKeeper libraries use the
// same node names for locks and elections, so if this package has a contender in the queue, that
// contender's name decides.
func purposeOf(line []client.Entry) Purpose {
	purpose := PurposeNode
	for _, n := range line {
		switch c, _ := layout.ParseContender(nodepath.Name(n.Path)); {
		case c.Prefix == lockPrefix, c.Prefix == readPrefix:
			return PurposeLock
		case c.Prefix == candidatePrefix, c.Library == layout.CuratorLatch:
			purpose = PurposeElection
		case c.Library != "" && purpose == PurposeNode:
			purpose = PurposeLock
		}
	}
	return purpose
}

func ignoredBy(siblings []client.Entry) Library {
	names := make([]string, len(siblings))
	for i, n := range siblings {
		names[i] = nodepath.Name(n.Path)
	}
	return Library(layout.IgnoredBy(names))
}

func ephemeral(nodes []client.Entry) (some []client.Entry) {
	for _, n := range nodes {
		if n.Stat.Kind == client.KindEphemeral {
			some = append(some, n)
		}
	}
	return some
}

// delayOf returns the node of a running lock-delay, if there is one.
func delayOf(line string, children []client.Entry) (client.Entry, bool) {
	i := slices.IndexFunc(children, func(e client.Entry) bool {
		return e.Path == nodepath.Join(line, delayName) && e.Stat.Kind == client.KindTTL
	})
	if i < 0 {
		return client.Entry{}, false
	}
	return children[i], true
}
