package zookeeper

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/nodepath"
	"github.com/coxswain-io/coxswain/wire/jute"
	"github.com/coxswain-io/coxswain/znode"
)

// SystemRoot holds ZooKeeper's own nodes. Clients can write there too, but not in a cluster.
const SystemRoot = "/zookeeper"

// ownNode reports whether ZooKeeper itself maintains path.
func ownNode(path string) bool {
	return path == SystemRoot+"/config" || nodepath.Within(path, SystemRoot+"/quota")
}

// Reader copies the nodes of a running server, and follows their changes. It belongs to one goroutine.
type Reader struct {
	conns      []*connection // a server reads one request of a connection at a time; the first has the watch
	modern     bool          // the server is 3.6 or later: it has recursive watches, and takes several reads as one request
	nodes      map[string]*znode.Record
	ephemerals map[string]uint64      // owners by path
	unreadable map[string]string      // reasons by path
	lists      map[string]access.List // by their encoding
	encoded    []byte                 // of a list
	changed    map[string]bool        // nodes that must be read again

	todo     []call // what to ask for; the newest first, which keeps it short
	descend  bool   // ask for the children of a node too
	progress func(nodes int)
}

// Dial connects to a server. credentials, "user:password", prove an identity of the scheme digest and may be empty. progress is called
// with the number of nodes that were read. The session ends with ctx.
func Dial(ctx context.Context, addr, credentials string, progress func(nodes int)) (*Reader, error) {
	r := &Reader{progress: progress, changed: map[string]bool{}}
	c, err := connect(ctx, addr, credentials)
	if err != nil {
		return nil, err
	}
	c.notified = r.note
	c.send(&jute.Request{Op: jute.OpAddWatch, Path: "/", WatchMode: jute.WatchModeRecursive})
	if err := c.expect(nil); err == nil {
		r.modern = true
		r.conns = append(r.conns, c)
	} else {
		c.socket.Close() // servers before 3.6 close it themselves
	}
	for len(r.conns) < connections {
		c, err := connect(ctx, addr, credentials)
		if err != nil {
			r.Close()
			return nil, err
		}
		r.conns = append(r.conns, c)
	}
	return r, nil
}

// Close ends the sessions.
func (r *Reader) Close() {
	for _, c := range r.conns {
		c.close()
	}
}

// each sends a request on each connection, and waits for the answers.
func (r *Reader) each(request *jute.Request) error {
	for _, c := range r.conns {
		c.send(request)
		if err := c.expect(nil); err != nil {
			return err
		}
	}
	return nil
}

// sync makes each connection see what was written before, on whatever servers.
func (r *Reader) sync() error { return r.each(&jute.Request{Op: jute.OpSync, Path: "/"}) }

// note remembers that a node was changed. A create or delete also changes the parent.
func (r *Reader) note(n jute.Notification) {
	const created, deleted = 1, 2
	path := strings.Clone(n.Path)
	if path == "" || ownNode(path) {
		return
	}
	r.changed[path] = true
	if n.Type == created || n.Type == deleted {
		r.changed[nodepath.Parent(path)] = true
	}
}

// Read reads all nodes.
func (r *Reader) Read() error {
	if err := r.sync(); err != nil {
		return err
	}
	r.nodes, r.ephemerals = map[string]*znode.Record{}, map[string]uint64{}
	r.unreadable, r.lists = map[string]string{}, map[string]access.List{}
	r.descend = true
	r.read("/")
	return r.run(r.take)
}

// Refresh reads what has changed since the last call, and returns how many nodes that were. 0 means that the copy is complete. Servers
// before 3.6 have no recursive watches: everything is read again.
func (r *Reader) Refresh() (int, error) {
	if !r.modern {
		return 0, r.Read()
	}
	if err := r.sync(); err != nil {
		return 0, err
	}
	n := len(r.changed)
	for path := range r.changed {
		r.read(path)
	}
	clear(r.changed)
	r.descend = false // each new child has been noted too
	return n, r.run(r.take)
}

// KeepUp keeps the session alive. With a recursive watch it is Refresh, without it reads nothing and returns 0.
func (r *Reader) KeepUp() (int, error) {
	if r.modern {
		return r.Refresh()
	}
	return 0, r.each(&jute.Request{Op: jute.OpExists, Path: "/"})
}

// read asks for a node.
func (r *Reader) read(path string) { r.ask(jute.OpGetData, path) }

// readAll asks for the children of a node.
func (r *Reader) readAll(path string, names []string) {
	for _, name := range names {
		if child := nodepath.Join(path, name); !ownNode(child) {
			r.read(child)
		}
	}
}

func (r *Reader) ask(op jute.Op, path string) { r.todo = append(r.todo, call{op: op, path: path}) }

// taker takes the answer to a request. It is valid until the taker returns, and empty if the code is not OK.
type taker func(op jute.Op, path string, code jute.Code, answer *jute.Response) error

// run sends all that is to do, with many requests in flight, and calls take with each answer.
func (r *Reader) run(take taker) error {
	waiting := func(c *connection) bool { return len(c.inFlight) > 0 }
	for len(r.todo) > 0 || slices.ContainsFunc(r.conns, waiting) {
		for _, c := range r.conns {
			for len(c.inFlight) < inFlightMax && len(r.todo) > 0 {
				r.sendNext(c)
			}
			if err := c.flush(); err != nil {
				return err
			}
		}
		// Half of them are awaited at once, so that the requests are sent in batches.
		least := min(len(r.todo), inFlightMax/2)
		for _, c := range r.conns {
			for len(c.inFlight) > least {
				if err := receiveOne(c, take); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// receiveOne calls take with the answer to the oldest request of c.
func receiveOne(c *connection, take taker) error {
	of, code, rest, err := c.receive()
	if err != nil {
		return err
	}
	var answer jute.Response
	if code == jute.CodeOK {
		err = answer.Decode(of.op, rest)
	}
	if err == nil && of.op == jute.OpMultiRead {
		err = takeParts(of.more, code, &answer, take)
	} else if err == nil {
		err = take(of.op, of.path, code, &answer)
	}
	if err != nil {
		return fmt.Errorf("%v %s: %w", of.op, nodepath.Printable(of.path), err)
	}
	return nil
}

// sendNext sends the newest request that is to do, with those before it that can be parts of the same.
func (r *Reader) sendNext(c *connection) {
	first := len(r.todo)
	for r.modern && first > 0 && len(r.todo)-first < batchMax && r.todo[first-1].op == jute.OpGetData {
		first--
	}
	if len(r.todo)-first > 1 {
		c.sendAll(slices.Clone(r.todo[first:]))
	} else {
		first = len(r.todo) - 1
		c.send(&jute.Request{Op: r.todo[first].op, Path: r.todo[first].path})
	}
	r.todo = r.todo[:first]
}

func takeParts(of []call, code jute.Code, answer *jute.Response, take taker) error {
	if code != jute.CodeOK {
		return code
	}
	if answer.NumParts() != len(of) {
		return fmt.Errorf("%d responses to %d reads", answer.NumParts(), len(of))
	}
	for i, part := range answer.Parts() {
		if err := take(of[i].op, of[i].path, part.Code, part); err != nil {
			return fmt.Errorf("%s: %w", nodepath.Printable(of[i].path), err)
		}
	}
	return nil
}

// take puts an answer into the copy.
func (r *Reader) take(op jute.Op, path string, code jute.Code, answer *jute.Response) error {
	switch {
	case code == jute.CodeNoNode:
		delete(r.nodes, path)
		delete(r.ephemerals, path)
		delete(r.unreadable, path)
	case code == jute.CodeNoAuth:
		r.unreadable[path] = "its ACL denies reading; pass credentials with read permission, such as the superuser's, with --zookeeper-auth-file"
	case code != jute.CodeOK:
		return code
	case op == jute.OpGetACL:
		r.takeACL(path, answer.ACL)
	case op == jute.OpGetChildren:
		r.readAll(path, answer.Names)
	default:
		r.takeData(path, answer)
	}
	return nil
}

func (r *Reader) takeData(path string, response *jute.Response) {
	s := &response.Stat
	delete(r.unreadable, path)
	if s.Owner != 0 {
		delete(r.nodes, path)
		r.ephemerals[path] = s.Owner
		return
	}
	delete(r.ephemerals, path)
	n := r.nodes[path]
	if n == nil {
		n = &znode.Record{Path: path}
		r.nodes[path] = n
		r.progress(len(r.nodes))
	}
	n.Data, n.Null = bytes.Clone(response.Data), response.Data == nil
	n.Czxid, n.Mzxid, n.Pzxid, n.CtimeMS, n.MtimeMS = s.Czxid, s.Mzxid, s.Pzxid, s.CtimeMS, s.MtimeMS
	n.Version, n.Aversion, n.Created = counter(s.Version), counter(s.Aversion), created(s)
	r.ask(jute.OpGetACL, path)
	if r.descend && s.NumChildren > 0 {
		r.ask(jute.OpGetChildren, path)
	}
}

// created returns how many children a node has ever had. cversion counts creates and deletes.
func created(s *jute.Stat) int64 { return int64(uint32(s.Cversion+s.NumChildren)) / 2 }

func (r *Reader) takeACL(path string, acl []jute.ACL) {
	n := r.nodes[path]
	if n == nil { // deleted since, and created as an ephemeral node
		return
	}
	r.encoded = jute.AppendACLs(r.encoded[:0], acl)
	known, ok := r.lists[string(r.encoded)]
	if !ok {
		known = listOf(acl)
		for i := range known { // it outlives the answer
			id := &known[i].ID
			id.Scheme, id.Name = strings.Clone(id.Scheme), strings.Clone(id.Name)
		}
		r.lists[string(r.encoded)] = known
	}
	n.ACL = known
	if slices.ContainsFunc(known, func(e access.Entry) bool { return e.ID.Scheme == access.Digest && strings.HasSuffix(e.ID.Name, ":x") }) {
		r.unreadable[path] = "ZooKeeper hides the hashes in its ACL; pass credentials with admin permission, such as the superuser's, with --zookeeper-auth-file"
	}
}

// Copy returns what was read. It changes with the next Refresh.
func (r *Reader) Copy() (*Copy, error) {
	if r.nodes["/"] == nil {
		return nil, errors.New("the root of the ZooKeeper server cannot be read")
	}
	c := &Copy{Ephemerals: len(r.ephemerals), unreadable: r.unreadable}
	for _, conn := range r.conns {
		c.Zxid = max(c.Zxid, conn.zxid)
	}
	sessions := map[uint64]bool{}
	for _, owner := range r.ephemerals {
		sessions[owner] = true
	}
	c.Sessions = len(sessions)
	nodes := make([]*znode.Record, 0, len(r.nodes))
	for _, n := range r.nodes {
		if n.Path != SystemRoot || len(n.Data) > 0 {
			nodes = append(nodes, n)
		}
	}
	slices.SortFunc(nodes, func(a, b *znode.Record) int { return nodepath.Compare(a.Path, b.Path) })
	c.all = slices.Values(nodes)
	return c, nil
}
