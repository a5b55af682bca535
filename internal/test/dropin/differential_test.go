//go:build interop

package dropin

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/internal/test/support/zookeeperserver"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

var requests = flag.Int("dropin.requests", 5000, "number of differential requests")

const requestsPerSeed = 200

// TestInteropDifferential sends the same seeded requests to ZooKeeper and coxswain, and requires
// equal responses and events. It avoids what changed after Debian's ZooKeeper 3.8.0 (unreadable
// nodes, create2 in a multi, mixed watch modes) and the documented differences.
func TestInteropDifferential(t *testing.T) {
	l := newLab(t)
	_, err := os.Stat(zookeeperserver.Jar)
	l.ok(err)
	reference := zookeeperserver.Start(t)
	l.startServers(1, "")
	for seed := range uint64(*requests / requestsPerSeed) {
		want, got := record(l, reference, seed), record(l, l.plain[0], seed)
		for i := range want {
			if got[i] != want[i] {
				t.Fatalf("seed %d, after\n%s\nZooKeeper: %s\ncoxswain:  %s", seed, strings.Join(want[max(0, i-5):i], "\n"), want[i], got[i])
			}
		}
	}
}

// recording is one seed's run against one server.
type recording struct {
	*lab
	addr, root string
	random     *rand.Rand
	aliases    map[string]int // zxids and session IDs, in order of appearance
}

// actor tracks its watches and zxid as the Java client does.
type actor struct {
	juteclient.Client
	login                  string
	connected              bool
	seen                   znode.Zxid
	data, absent, children map[string]bool
	recursive              []string
}

// record returns one line for each request, with its response and everyone's events.
func record(l *lab, addr string, seed uint64) (lines []string) {
	r := &recording{l, addr, fmt.Sprint("/", seed), rand.New(rand.NewPCG(seed, 0)), map[string]int{}}
	var actors []*actor
	for i := range 3 {
		actors = append(actors, &actor{login: fmt.Sprint(i, ":\xe2\x82\xac"), data: map[string]bool{}, absent: map[string]bool{}, children: map[string]bool{}})
	}
	r.do(actors[0], jute.Request{Op: jute.OpCreate, Path: r.root, ACL: []jute.ACL{jute.OpenACL}})
	r.do(actors[0], jute.Request{Op: jute.OpAddWatch, Path: r.root, WatchMode: jute.WatchModeRecursive})
	actors[0].recursive = []string{r.root}
	for range requestsPerSeed {
		a := pick(r, actors...)
		line := r.do(a, r.request(a))
		for _, other := range actors {
			if other.connected {
				r.send(other, jute.Request{Op: jute.OpPing})
				line += other.takeEvents()
			}
		}
		lines = append(lines, line)
		if a := pick(r, actors...); r.random.IntN(25) == 0 && a.connected {
			r.ok(a.Cut())
			if a.connected = false; a.recursive != nil { // only coxswain would replay missed events
				r.connect(a)
			}
		}
	}
	for _, a := range actors {
		r.do(a, jute.Request{Op: jute.OpCloseSession})
		r.ok(a.Cut())
	}
	return lines
}

func pick[T any](r *recording, choices ...T) T { return choices[r.random.IntN(len(choices))] }

func (r *recording) request(a *actor) jute.Request {
	q := r.operation(jute.OpCreate, jute.OpCreate2, jute.OpDelete, jute.OpSetData, jute.OpSetACL, jute.OpMulti,
		jute.OpExists, jute.OpGetData, jute.OpGetChildren, jute.OpGetChildren2, jute.OpGetACL, jute.OpMultiRead,
		jute.OpGetAllChildrenNumber, jute.OpGetEphemerals, jute.OpSync)
	q.Watch = a.recursive == nil && pick(r, true, false)
	for range 1 + r.random.IntN(3) {
		switch q.Op {
		case jute.OpMulti:
			q.AddPart(new(r.operation(jute.OpCreate, jute.OpDelete, jute.OpSetData, jute.OpCheck)))
		case jute.OpMultiRead:
			q.AddPart(new(r.operation(jute.OpGetData, jute.OpGetChildren)))
		}
	}
	return q
}

func (r *recording) operation(ops ...jute.Op) jute.Request {
	q := jute.Request{
		Op: pick(r, ops...), Path: r.root + pick(r, "/a", "/b", "/ü") + pick(r, "", "", "", "", "/x", "/y", "/x/z", "//x"),
		Data: pick(r, nil, []byte{}, []byte("\x00\xff")), Mode: pick[znode.Mode](r, 0, 0, 0, 0, 0, 1, 2, 3),
		Version: pick[int32](r, -1, -1, -1, -1, 0, 1), ACL: []jute.ACL{jute.OpenACL},
	}
	if r.random.IntN(4) == 0 {
		entry := pick(r, jute.ACL{Scheme: "auth"}, jute.ACL{Scheme: "ip", ID: "127.0.0.0/8"}, jute.ACL{Scheme: "digest", ID: ":x"})
		entry.Perms = r.random.Int32N(32)
		// Deleting a missing node without permission has two faults, whose precedence differs.
		const readAndDelete = 9
		q.ACL = []jute.ACL{{Perms: readAndDelete, Scheme: "world", ID: "anyone"}, entry}
	}
	return q
}

func (r *recording) connect(a *actor) {
	a.Timeout, a.connected = time.Minute, true
	_, err := a.Connect(r.addr)
	r.ok(err)
	paths := func(set map[string]bool) []string { return slices.Sorted(maps.Keys(set)) }
	r.send(a, jute.Request{Op: jute.OpAuth, Scheme: "digest", Data: []byte(a.login)})
	r.send(a, jute.Request{
		Op: jute.OpSetWatches2, Since: a.seen, RecursivePaths: a.recursive,
		DataPaths: paths(a.data), ExistPaths: paths(a.absent), ChildPaths: paths(a.children),
	})
}

func (r *recording) send(a *actor, q jute.Request) *juteclient.Reply {
	reply, err := a.Do(q)
	r.ok(err)
	if q.Op != jute.OpPing {
		a.seen = max(a.seen, reply.Zxid)
	}
	return reply
}

func (r *recording) do(a *actor, q jute.Request) (line string) {
	if !a.connected {
		r.connect(a)
		// Missed events have no defined order, and ZooKeeper reports a deletion once per watch.
		slices.SortFunc(a.Notified, func(x, y jute.Notification) int { return strings.Compare(eventText(x), eventText(y)) })
		a.Notified = slices.CompactFunc(a.Notified, func(x, y jute.Notification) bool { return eventText(x) == eventText(y) })
	}
	reply := r.send(a, q)
	line = fmt.Sprintf("%.1s %v %s:%s %v %s", a.login, q.Op, q.Path, a.takeEvents(), reply.Code, r.describe(&reply.Response))
	switch ok := reply.Code == jute.CodeOK; {
	case !q.Watch:
	case q.Op == jute.OpExists && !ok:
		a.absent[q.Path] = true
	case q.Op == jute.OpExists, q.Op == jute.OpGetData && ok:
		a.data[q.Path] = true
	case (q.Op == jute.OpGetChildren || q.Op == jute.OpGetChildren2) && ok:
		a.children[q.Path] = true
	}
	return line
}

func eventText(n jute.Notification) string { return fmt.Sprint(wire.EventType(n.Type), " ", n.Path) }

func (a *actor) takeEvents() string {
	var events []string
	for _, n := range a.Notified {
		kind := wire.EventType(n.Type)
		if kind != wire.EventChildrenChanged {
			delete(a.data, n.Path)
			delete(a.absent, n.Path)
		}
		if kind == wire.EventChildrenChanged || kind == wire.EventDeleted {
			delete(a.children, n.Path)
		}
		events = append(events, eventText(n))
	}
	a.Notified = nil
	return fmt.Sprint(" ", events)
}

func (r *recording) describe(p *jute.Response) string {
	s := p.Stat
	text := fmt.Sprintln(p.Op, p.Code, p.Path, p.Data == nil, p.Data, slices.Sorted(slices.Values(p.Names)), p.ACL, p.Count,
		r.alias(s.Czxid), r.alias(s.Mzxid), r.alias(s.Pzxid), r.alias(s.Owner), s.Version, s.Cversion, s.Aversion, s.DataLength, s.NumChildren)
	for _, part := range p.Parts() {
		text += r.describe(part)
	}
	return strings.ReplaceAll(text, "\n", "; ")
}

func (r *recording) alias(value any) int {
	key := fmt.Sprintf("%T %[1]v", value)
	if r.aliases[key] == 0 {
		r.aliases[key] = len(r.aliases) + 1
	}
	return r.aliases[key]
}
