package recipes

import (
	"sync"

	"github.com/coxswain-io/coxswain/client"
)

// queuePollers is how many of a session's waiting consumers poll each queue.
const queuePollers = 8

// A session's waiting consumers die together, so a few of them can poll a queue for all. The counts
// are global because the HTTP gateway creates a Queue for each request.
var pollers = struct {
	sync.Mutex
	counts map[pollGroup]int
}{counts: map[pollGroup]int{}}

// A pollGroup identifies the consumers of one session in one wait queue.
type pollGroup struct {
	session client.SessionID
	line    client.Zxid // the wait queue's czxid; its path alone is ambiguous between namespaces
	path    string
}

// A poller is a waiting consumer that may have one of its group's queuePollers places.
type poller struct {
	group  pollGroup
	placed bool
}

// mayPoll reports whether p has a place. It takes one if one is free.
func (p *poller) mayPoll() bool {
	pollers.Lock()
	defer pollers.Unlock()
	if !p.placed && pollers.counts[p.group] < queuePollers {
		pollers.counts[p.group]++
		p.placed = true
	}
	return p.placed
}

// leave frees p's place, if it has one.
func (p *poller) leave() {
	if !p.placed {
		return
	}
	pollers.Lock()
	defer pollers.Unlock()
	pollers.counts[p.group]--
	if pollers.counts[p.group] == 0 {
		delete(pollers.counts, p.group)
	}
}
