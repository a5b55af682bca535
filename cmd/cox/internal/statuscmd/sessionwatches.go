package statuscmd

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/frontend/nodejson"
)

// listedClient is a row of the session list: either a session, or an etcd client that has watches
// but no session, in which case its ID is 0.
type listedClient struct {
	client.SessionEntry
	usage *health.Watcher // nil if unknown
}

// watchUsage is what the servers have reported about watches.
type watchUsage struct {
	sessions    map[client.SessionID]*health.Watcher
	complete    map[uint64]bool // the servers that have listed all their watchers
	sessionless []listedClient
}

// readWatchUsage asks the servers for their watchers. On failure it prints a note, and the usage
// stays unknown.
func readWatchUsage(c *command.Call) *watchUsage {
	ctx, cancel := c.RequestContext()
	defer cancel()
	servers, err := client.Watchers(ctx, c.Endpoint().Config())
	if err != nil {
		c.Out.Note("cannot count watches: %v", err)
	}
	u := &watchUsage{sessions: map[client.SessionID]*health.Watcher{}, complete: map[uint64]bool{}}
	for _, server := range slices.Sorted(maps.Keys(servers)) {
		u.complete[server] = !servers[server].Truncated
		for _, w := range servers[server].List {
			if w.Session != 0 {
				u.sessions[client.SessionID(w.Session)] = &w
				continue
			}
			e := client.SessionEntry{Name: "etcd client at " + w.Addr, Server: server, Attached: true, User: w.User, Namespace: w.Namespace}
			u.sessionless = append(u.sessionless, listedClient{e, &w})
		}
	}
	return u
}

func (u *watchUsage) of(e client.SessionEntry) listedClient {
	usage := u.sessions[e.ID]
	if usage == nil && u.complete[e.Server] {
		usage = new(health.Watcher)
	}
	return listedClient{e, usage}
}

// sortByWatchMemory sorts clients by descending watch memory. Clients with unknown usage precede
// those without watches.
func sortByWatchMemory(clients []listedClient) {
	bytes := func(l listedClient) int { return cmp.Or(l.usage, &health.Watcher{Bytes: 1}).Bytes }
	slices.SortStableFunc(clients, func(a, b listedClient) int { return cmp.Compare(bytes(b), bytes(a)) })
}

func (l listedClient) watchColumns() []string {
	if l.usage == nil {
		return []string{"unknown", "unknown"}
	}
	return []string{strconv.Itoa(l.usage.Watches), render.BinaryBytes(uint64(l.usage.Bytes))}
}

type WatchingSessionRecord struct {
	*nodejson.Session
	Watches *int `json:"watches"`     // the number of watches; null if unknown
	Bytes   *int `json:"watch_bytes"` // the memory that they use; null if unknown
}

func (l listedClient) withWatchesJSON() any {
	j := WatchingSessionRecord{Session: nodejson.NewSession(l.SessionEntry)}
	if l.ID == 0 {
		j.ID = ""
	}
	if l.usage != nil {
		j.Watches, j.Bytes = &l.usage.Watches, &l.usage.Bytes
	}
	return j
}
