package zkimport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/znode"
)

// SystemRoot holds ZooKeeper's own nodes. ZooKeeper lets clients write there too, but coxswain does
// not.
const SystemRoot = "/zookeeper"

// configNode holds the ensemble's membership, and is not copied. It exists since ZooKeeper 3.5.
const configNode = SystemRoot + "/config"

// A Reader copies the nodes of a running server and follows their changes. It is not safe for
// concurrent use.
type Reader struct {
	// conns has several connections, because a server handles one read at a time on each. The first
	// carries the watch.
	conns      []*connection
	modern     bool // ZooKeeper 3.6 or later, with recursive watches and multiRead
	nodes      map[string]*znode.Record
	ephemerals map[string]uint64      // owners by path
	unreadable map[string]string      // reasons by path
	lists      map[string]access.List // interned ACLs, keyed by encoding
	encoded    []byte                 // scratch buffer for keys of lists
	changed    map[string]bool        // nodes that must be read again

	todo     []call // requests to send; used as a stack, which keeps it short
	descend  bool   // also read each node's children
	progress func(nodes int)
}

// Dial connects to a server. credentials is a digest login, "user:password", or empty. progress is
// called with the number of nodes read so far. The connections are closed when ctx is done.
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

// HidesKinds reports whether the server may have container or TTL nodes, which it would report as
// persistent. They were introduced in the same release as configNode.
func (r *Reader) HidesKinds() (bool, error) {
	r.conns[0].send(&jute.Request{Op: jute.OpExists, Path: configNode})
	_, code, _, err := r.conns[0].receive()
	return r.modern || code != jute.CodeNoNode, err
}

// each sends request on every connection and waits for the responses.
func (r *Reader) each(request *jute.Request) error {
	for _, c := range r.conns {
		c.send(request)
		if err := c.expect(nil); err != nil {
			return err
		}
	}
	return nil
}

// sync makes every connection see all earlier writes, including those made through other servers.
func (r *Reader) sync() error { return r.each(&jute.Request{Op: jute.OpSync, Path: "/"}) }

// note remembers that a node was changed. A create or delete also changes the parent.
func (r *Reader) note(n jute.Notification) {
	const created, deleted = 1, 2
	path := strings.Clone(n.Path)
	if path == "" || path == configNode {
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

// Refresh rereads the nodes that have changed since the last call and returns their number. Zero
// means that the copy is up to date. Servers before 3.6 have no recursive watches, so for them it
// rereads everything and returns 0.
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
	// There is no need to list children, because the watch has reported each new one.
	r.descend = false
	return n, r.run(r.take)
}

// KeepUp keeps the sessions alive. With a recursive watch it is like Refresh. Otherwise it reads
// nothing and returns 0.
func (r *Reader) KeepUp() (int, error) {
	if r.modern {
		return r.Refresh()
	}
	return 0, r.each(&jute.Request{Op: jute.OpExists, Path: "/"})
}

// read queues a request for a node.
func (r *Reader) read(path string) { r.ask(jute.OpGetData, path) }

// readAll queues requests for the named children of path, except configNode.
func (r *Reader) readAll(path string, names []string) {
	for _, name := range names {
		if child := nodepath.Join(path, name); child != configNode {
			r.read(child)
		}
	}
}

func (r *Reader) ask(op jute.Op, path string) { r.todo = append(r.todo, call{op: op, path: path}) }

// A taker handles the response to a request. answer is valid only during the call, and is empty if
// code is not OK.
type taker func(op jute.Op, path string, code jute.Code, answer *jute.Response) error

// run pipelines the queued requests and calls take with each response, until none remain.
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
		// Read responses until at most half of inFlightMax are outstanding, so that the next
		// requests are sent in a batch.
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

// receiveOne calls take with the response to c's oldest request.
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

// sendNext sends the last queued request. If the server supports multiRead, it batches consecutive
// getData requests.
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

// take applies a response to the copy.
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

// created returns how many children a node has ever had. cversion counts creates plus deletes, and
// the child count is creates minus deletes, so their sum is twice the creates.
func created(s *jute.Stat) int64 { return int64(uint32(s.Cversion+s.NumChildren)) / 2 }

func (r *Reader) takeACL(path string, acl []jute.ACL) {
	n := r.nodes[path]
	if n == nil { // the node has since been deleted, or recreated as an ephemeral node
		return
	}
	r.encoded = jute.AppendACLs(r.encoded[:0], acl)
	known, ok := r.lists[string(r.encoded)]
	if !ok {
		known = listOf(acl)
		// Clone the strings, which point into the response buffer.
		for i := range known {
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

// Copy returns the nodes read so far. The next Refresh may modify the result.
func (r *Reader) Copy() (*Copy, error) {
	if r.nodes["/"] == nil {
		return nil, errors.New("the root of the ZooKeeper server cannot be read")
	}
	c := &Copy{Ephemerals: len(r.ephemerals), unreadable: r.unreadable, quotaNodes: map[string][]byte{}}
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
		if nodepath.Within(n.Path, quotaRoot) {
			c.quotaNodes[n.Path] = n.Data
		} else if n.Path != SystemRoot || len(n.Data) > 0 {
			nodes = append(nodes, n)
		}
	}
	slices.SortFunc(nodes, func(a, b *znode.Record) int { return nodepath.Compare(a.Path, b.Path) })
	c.all = slices.Values(nodes)
	return c, nil
}
