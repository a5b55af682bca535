package render

import (
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

// describePurpose returns a one-line summary of what a node is used as, such as a lock, and who
// holds it.
func describePurpose(e recipes.Explanation) string {
	hold, wait := e.Holders(), len(e.Waiters())
	state := "free"
	if len(hold) > 0 {
		state = "held"
	}
	waiting := ""
	if wait > 0 {
		waiting = fmt.Sprintf(", %d waiting", wait)
	}
	switch e.Purpose {
	case recipes.PurposeAbsent:
		return "there is no such node: nobody holds it, nobody waits"
	case recipes.PurposeUnreadable:
		return "holders unknown: no permission to read all of its children"
	case recipes.PurposeTruncated:
		return "too many members and leases to list; showing only locks, elections and semaphores"
	case recipes.PurposeLock:
		if len(hold) > 0 && hold[0].Shared {
			state = "held by " + Count(int64(len(hold)), "reader")
		} else if len(hold) == 0 && wait > 0 && e.Claims[0].Lease != "" {
			state = "blocked by an etcd lock below its prefix"
		} else if len(hold) == 0 {
			state = "blocked by its lock-delay for about another " + timeLeft(e)
		}
		return "a lock, " + state + waiting
	case recipes.PurposeElection:
		if hold[0].Lease != "" {
			return "an election, led by the lease " + hold[0].Lease + waiting
		}
		return fmt.Sprintf("an election, led by %s (session %s)%s", clientName(hold[0]), sessionID(hold[0]), waiting)
	case recipes.PurposeSemaphore:
		taken := 0
		for _, h := range hold {
			taken += h.Permits
		}
		if e.Permits == 0 {
			return fmt.Sprintf("a semaphore, %s taken%s", Count(int64(taken), "permit"), waiting)
		}
		return fmt.Sprintf("a semaphore, %d of %s taken%s", taken, Count(int64(e.Permits), "permit"), waiting)
	case recipes.PurposeMembers:
		return Count(int64(len(hold)), "member")
	case recipes.PurposePlace:
		return "a contender for " + nodepath.Parent(e.Path)
	case recipes.PurposeEphemeral:
		if len(hold) > 0 && hold[0].Lease != "" {
			return "an etcd key with a lease"
		}
		return "an ephemeral node"
	case recipes.PurposeLease:
		return fmt.Sprintf("a TTL node, which expires in about %s unless it is set again", timeLeft(e))
	case recipes.PurposeConfig:
		return "a config (config history lists its versions)"
	case recipes.PurposeIdle:
		return "an empty container without holders or waiters, which the cluster will delete"
	}
	return describePlainNode(e)
}

// describePlainNode describes a node whose content does not reveal its purpose. It guesses the
// purpose from the path if the node is in a standard location such as /barriers.
func describePlainNode(e recipes.Explanation) string {
	childless := e.Stat.NumChildren == 0
	switch parent := nodepath.Parent(e.Path); {
	case parent == layout.BarriersRoot && childless && e.Stat.DataLength == 0:
		return "a barrier, raised (barrier lift releases its waiters)"
	case parent == "/semaphores" && e.Permits > 0:
		return fmt.Sprintf("a semaphore, 0 of %s taken", Count(int64(e.Permits), "permit"))
	case parent == layout.ConfigRoot && childless:
		return "a config"
	case childless:
		return fmt.Sprintf("a %s node without children", e.Stat.Kind)
	}
	return fmt.Sprintf("a %s node with %s and no holder of its own; why -r shows the locks and members below it",
		e.Stat.Kind, Count(e.Stat.NumChildren, "child"))
}

// timeLeft formats the remaining time of a lease or lock-delay.
func timeLeft(e recipes.Explanation) string {
	return max(0, e.Left).Round(100 * time.Millisecond).String()
}
