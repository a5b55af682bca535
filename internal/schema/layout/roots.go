package layout

import "strings"

// Parent nodes of the recipes that clients address by name.
const (
	LocksRoot      = "/locks"
	ElectionsRoot  = "/elections"
	ServicesRoot   = "/services"
	SemaphoresRoot = "/semaphores"
	QueuesRoot     = "/queues"
	LimitersRoot   = "/limiters"
	ConfigRoot     = "/config"
	BarriersRoot   = "/barriers"
	GroupsRoot     = "/groups"
	OnceRoot       = "/once"
	PartitionsRoot = "/partitions"
)

// PathOf resolves the name of a recipe, for every client. A name that starts with a slash is a path,
// and any other is relative to root. An empty name stays empty.
func PathOf(root, name string) string {
	if name == "" || strings.HasPrefix(name, "/") {
		return name
	}
	return root + "/" + name
}

// These are names of nodes within recipes. Servers use them to recognize work in progress.
const (
	WaitersName   = "queue"     // parent of a semaphore's waiters
	PermitsName   = "permits"   // parent of a semaphore's permits
	PermitPrefix  = "permit-"   // a child of PermitsName
	ConsumersName = "consumers" // parent of a queue's waiting consumers
	MemberPrefix  = "member-"   // a member of a group or double barrier
	TicketPrefix  = "ticket-"   // a consumer that is about to claim an item
	PausedName    = ".paused"   // child of a queue that delivers no items
	ErrorsName    = ".errors"   // parent of the errors of a queue's items
	ResultsName   = ".results"  // parent of the results and progress of a queue's items
	FailedPrefix  = "~failed."  // a queue item that has failed
	OriginMark    = "from="     // follows RetryInfix in an item that came from another queue
	ClaimName     = "claim"     // child of a claimed queue item
	NotDueName    = "not-due"   // child of a delayed queue item
	DelayName     = "delay"     // child of a lock that has a lock-delay
)
