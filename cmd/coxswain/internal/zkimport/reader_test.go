package zkimport

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/zookeeperserver"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// program is a program that uses the service from which nodes are copied.
type program struct {
	t *testing.T
	juteclient.Client
}

func newProgram(t *testing.T, addr string) *program {
	t.Helper()
	p := &program{t: t}
	if r, err := p.Connect(addr); err != nil || r.SessionID == 0 {
		t.Fatalf("%+v, %v", r, err)
	}
	t.Cleanup(func() { _ = p.Cut() })
	return p
}

var open = []jute.ACL{jute.OpenACL}

func (p *program) do(r jute.Request) {
	p.t.Helper()
	if r.ACL == nil {
		r.ACL = open
	}
	if reply, err := p.Do(r); err != nil || reply.Code != jute.CodeOK {
		p.t.Fatalf("%v %s: %+v, %v", r.Op, r.Path, reply, err)
	}
}

func (p *program) create(path, data string, mode znode.Mode) {
	p.t.Helper()
	p.do(jute.Request{Op: jute.OpCreate, Path: path, Data: []byte(data), Mode: mode})
}

// Modes of a create.
const (
	ephemeral  znode.Mode = 1
	sequential znode.Mode = 2
)

// coxswainAsSource is a coxswain server, which speaks the protocol too.
func coxswainAsSource(t *testing.T) string {
	raft, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	s, err := server.Start(server.Config{DataDir: t.TempDir(), ClientAddr: "127.0.0.1:0", ZooKeeperAddr: "127.0.0.1:0", RaftAddr: raft[0]})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := s.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s.ZooKeeperAddr()
}

// A queue is in use while its nodes are copied; in the cluster it goes on in order.
func TestRunningServer(t *testing.T) {
	fromEach(t, testRunningServer)
}

// fromEach runs a test with servers of both kinds.
func fromEach(t *testing.T, test func(t *testing.T, addr string)) {
	for name, source := range map[string]func(*testing.T) string{"ZooKeeper": zookeeperserver.Start, "coxswain": coxswainAsSource} {
		t.Run(name, func(t *testing.T) { test(t, source(t)) })
	}
}

func testRunningServer(t *testing.T, addr string) {
	p := newProgram(t, addr)
	p.create("/queue", "", 0)
	for range 200 {
		p.create("/queue/job-", "x", sequential)
	}
	p.create("/changed", "before", 0)
	p.create("/deleted", "", 0)
	p.create("/deleted/below", "", 0)
	p.create("/worker", "", ephemeral)
	p.do(jute.Request{Op: jute.OpCreate, Path: "/null"})
	p.do(jute.Request{Op: jute.OpCreate, Path: "/read-only", ACL: []jute.ACL{{Perms: 1, Scheme: "world", ID: "anyone"}}})

	r, err := Dial(t.Context(), addr, "", func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if err := r.Read(); err != nil {
		t.Fatal(err)
	}
	p.do(jute.Request{Op: jute.OpDelete, Path: "/queue/job-0000000000", Version: -1})
	p.create("/queue/job-", "x", sequential)
	p.do(jute.Request{Op: jute.OpSetData, Path: "/changed", Data: []byte("after"), Version: 0})
	p.do(jute.Request{Op: jute.OpDelete, Path: "/deleted/below", Version: -1})
	p.do(jute.Request{Op: jute.OpDelete, Path: "/deleted", Version: -1})
	p.create("/new", "", 0)
	p.create("/new/below", "", 0)
	if n, err := r.Refresh(); err != nil || n != 9 { // with two parents
		t.Errorf("%d nodes have changed, %v", n, err)
	}
	if n, err := r.Refresh(); err != nil || n != 0 {
		t.Errorf("then %d nodes have changed, %v", n, err)
	}
	nodes, err := r.Copy()
	if err != nil {
		t.Fatal(err)
	}
	if problems, count := nodes.Problems(10); count > 0 || nodes.Ephemerals != 1 || nodes.Sessions != 1 || nodes.Len() != 206 {
		t.Errorf("%v, %d ephemeral nodes of %d sessions, %d others", problems, nodes.Ephemerals, nodes.Sessions, nodes.Len())
	}

	_, cl := newCluster(t)
	if err := Ready(t.Context(), cl); err != nil {
		t.Fatal(err)
	}
	write(t, nodes, cl)
	expectSame(t, nodes, cl)
	path, stat, err := cl.Create(t.Context(), "/queue/job-", nil, client.Sequential())
	if err != nil || path != "/queue/job-0000000201" || stat.Czxid <= nodes.Zxid {
		t.Errorf("the next job is %s, czxid %v after %v, %v", path, stat.Czxid, nodes.Zxid, err)
	}

	expectChanges := func(want string) {
		t.Helper()
		changes, count, deleted, err := r.Check(nodes, 10)
		if got := fmt.Sprint(changes, count, deleted, err); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	expectChanges("[] 0 0 <nil>")
	p.do(jute.Request{Op: jute.OpSetACL, Path: "/changed", ACL: []jute.ACL{{Perms: 1, Scheme: "world", ID: "anyone"}}, Version: -1})
	p.do(jute.Request{Op: jute.OpDelete, Path: "/null", Version: -1})
	p.create("/late", "", 0)
	expectChanges("[/: has changed in ZooKeeper since it was copied /changed: has changed in ZooKeeper since it was copied" +
		" /late: was created in ZooKeeper after the copy] 3 1 <nil>")
}

func TestHiddenNodesAreProblems(t *testing.T) { fromEach(t, testHiddenNodes) }

func testHiddenNodes(t *testing.T, addr string) {
	p := newProgram(t, addr)
	p.do(jute.Request{Op: jute.OpAuth, Scheme: "digest", Data: []byte("ann:secret")})
	p.do(jute.Request{Op: jute.OpCreate, Path: "/mine", ACL: []jute.ACL{{Perms: 31, Scheme: "auth"}}})
	p.do(jute.Request{Op: jute.OpCreate, Path: "/shown", ACL: []jute.ACL{{Perms: 31, Scheme: "auth"}, {Perms: 1, Scheme: "world", ID: "anyone"}}})
	for credentials, want := range map[string]int{"": 2, "ann:secret": 0} {
		r, err := Dial(t.Context(), addr, credentials, func(int) {})
		if err != nil {
			t.Fatal(err)
		}
		if err := r.Read(); err != nil {
			t.Fatal(err)
		}
		nodes, err := r.Copy()
		if err != nil {
			t.Fatal(err)
		}
		problems, count := nodes.Problems(10)
		if count != want || count > 0 && !strings.Contains(problems[0].String(), "/mine: its ACL denies reading") {
			t.Errorf("%q: %v", credentials, problems)
		}
		r.Close()
	}
}

// olderThan36 returns the address of a server as it was before 3.6: it closes a connection that asks for what is newer.
func olderThan36(t *testing.T, addr string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var connections sync.WaitGroup
	connections.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", addr)
			if err != nil {
				t.Error(err)
				client.Close()
				return
			}
			connections.Go(func() {
				_, _ = io.Copy(client, server)
				client.Close()
			})
			connections.Go(func() {
				forwardOld(client, server)
				server.Close()
			})
		}
	})
	t.Cleanup(func() {
		listener.Close()
		connections.Wait()
	})
	return listener.Addr().String()
}

// forwardOld forwards frames until there is an operation that is too new.
func forwardOld(client, server net.Conn) {
	frames := wire.NewFrameReader(client, wire.DiscardMax)
	for first := true; ; first = false {
		body, err := frames.Next()
		if err != nil {
			return
		}
		var r jute.Request
		if !first && (r.Decode(body) != nil || r.Op == jute.OpAddWatch || r.Op == jute.OpMultiRead) {
			return
		}
		if _, err := server.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)); err != nil {
			return
		}
	}
}

func TestServersBefore36AreReadAgain(t *testing.T) {
	addr := coxswainAsSource(t)
	p := newProgram(t, addr)
	p.create("/a", "", 0)
	p.create("/a/b", "", 0)
	r, err := Dial(t.Context(), olderThan36(t, addr), "", func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if err := r.Read(); err != nil {
		t.Fatal(err)
	}
	p.do(jute.Request{Op: jute.OpDelete, Path: "/a/b", Version: -1})
	p.create("/c", "", 0)
	if _, err := r.KeepUp(); err != nil {
		t.Error(err)
	}
	if n, err := r.Refresh(); err != nil || n != 0 {
		t.Errorf("%d, %v", n, err)
	}
	nodes, err := r.Copy()
	if err != nil {
		t.Fatal(err)
	}
	var paths []string
	for n := range nodes.Nodes() {
		paths = append(paths, n.Path)
	}
	if got := strings.Join(paths, " "); got != "/ /a /c" {
		t.Error(got)
	}
}

func TestNodesBelowZooKeeperAreProblems(t *testing.T) {
	addr := zookeeperserver.Start(t)
	p := newProgram(t, addr)
	p.create("/zookeeper/early", "", 0)
	r, err := Dial(t.Context(), addr, "", func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if err := r.Read(); err != nil {
		t.Fatal(err)
	}
	p.create("/zookeeper/late", "", 0)
	p.create("/zookeeper/quota/app", "", 0)
	if _, err := r.Refresh(); err != nil {
		t.Fatal(err)
	}
	nodes, err := r.Copy()
	if err != nil {
		t.Fatal(err)
	}
	if first, count := nodes.Problems(2); count != 2 || first[0].Path != "/zookeeper/early" || first[1].Path != "/zookeeper/late" {
		t.Errorf("got %d problems: %v", count, first)
	}
	nodes.Skip(SystemRoot)
	if _, count := nodes.Problems(2); count+nodes.Len() > 0 {
		t.Errorf("%d problems and %d nodes remain after skipping", count, nodes.Len())
	}
}
