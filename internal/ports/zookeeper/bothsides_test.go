package zookeeper_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/znode"
)

// Clients of ZooKeeper and native clients are to see the same tree. So both do the same random operations, each below a root of its own, and both
// outcomes must be the same. Then each of them reads what both have written.
func TestBothProtocolsHaveTheSameAnswers(t *testing.T) {
	steps := 1500
	if testing.Short() {
		steps = 300
	}
	cluster := servertest.Start(t, 1, func(c *server.Config) { c.ZooKeeperAddr = "127.0.0.1:0" })
	foreign := &foreign{t: t, client: new(juteclient.Client)}
	if _, err := foreign.client.Connect(cluster.Server(0).ZooKeeperAddr()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = foreign.client.Cut() })
	native := &native{t.Context(), cluster.Client(t)}
	sides := []side{native, foreign}
	for _, s := range sides {
		if got := s.write([]operation{{op: jute.OpCreate, path: s.root()}}); !strings.HasPrefix(got, "OK") {
			t.Fatal(got)
		}
	}
	seed := uint64(time.Now().UnixNano())
	random := rand.New(rand.NewPCG(seed, 1))
	outcomes := map[string]int{}
	for i := range steps {
		ops := randomOperations(random)
		if i < len(first) {
			ops = first[i : i+1]
		}
		var got [2]string
		for j, s := range sides {
			below := slices.Clone(ops)
			for k := range below {
				below[k].path = s.root() + below[k].path
			}
			got[j] = s.write(below)
		}
		if slices.Contains(paths[validPaths:], ops[0].path) && strings.HasPrefix(got[0], "BadArguments") { // see looksUpInvalidPath
			got[1] = strings.Replace(got[1], "NoNode", "BadArguments", 1)
		}
		if got[0] != got[1] {
			t.Fatalf("seed %d, step %d, %+v:\nnative    %s\nZooKeeper %s", seed, i, ops, got[0], got[1])
		}
		code, _, _ := strings.Cut(got[0], " ")
		outcomes[code]++
		path := sides[random.IntN(2)].root() + paths[random.IntN(len(paths))]
		if a, b := native.read(path), foreign.read(path); a != b {
			t.Fatalf("seed %d, step %d, %s after %+v:\nnative    %s\nZooKeeper %s", seed, i, path, ops, a, b)
		}
	}
	for _, code := range []string{"OK", "NoNode", "NodeExists", "BadVersion", "NotEmpty", "NoChildrenForEphemerals", "BadArguments"} {
		if outcomes[code] == 0 {
			t.Errorf("seed %d: no operation was answered with %s", seed, code)
		}
	}
}

// first are operations with the answers that random ones may not get: nodes with sequential children are never deleted again.
var first = []operation{
	{op: jute.OpCreate, path: "/a", mode: znode.ModeEphemeral}, {op: jute.OpCreate, path: "/a/x"}, {op: jute.OpSetData, path: "/a", version: 3},
	{op: jute.OpDelete, path: "/a", version: -1}, {op: jute.OpDelete, path: "/a", version: -1}, {op: jute.OpCreate, path: "/a"}, {op: jute.OpCreate, path: "/a"},
	{op: jute.OpCreate, path: "/a/x"}, {op: jute.OpDelete, path: "/a", version: -1}, {op: jute.OpCreate, path: "/a/"},
}

// operation is one write, as both protocols have it.
type operation struct {
	op      jute.Op
	path    string
	mode    znode.Mode
	data    string
	version int32 // -1: any
}

// paths are few, so that the operations meet. The last ones are invalid: the native client refuses them before it sends anything, so they are never
// in a transaction with other operations.
var paths = []string{"/a", "/b", "/a/x", "/a/y", "/b/x", "/a/x/deep", "/a/", "/a//x", "/a/../b"}

const validPaths = 6

func randomOperations(random *rand.Rand) (ops []operation) {
	kinds := []jute.Op{jute.OpCreate, jute.OpCreate, jute.OpSetData, jute.OpDelete, jute.OpCheck}
	modes := []znode.Mode{znode.ModePersistent, znode.ModePersistent, znode.ModePersistent, znode.ModeEphemeral, znode.ModePersistentSequential, znode.ModeEphemeralSequential}
	n, among := 1, validPaths
	switch random.IntN(6) {
	case 0, 1:
		n = 2 + random.IntN(3)
	case 2:
		among = len(paths)
	}
	for range n {
		kind := kinds[random.IntN(len(kinds))]
		if n == 1 && kind == jute.OpCheck {
			kind = jute.OpSetData
		}
		ops = append(ops, operation{
			op: kind, path: paths[random.IntN(among)], mode: modes[random.IntN(len(modes))],
			data: strings.Repeat("x", random.IntN(5)), version: int32(random.IntN(4) - 1),
		})
	}
	return ops
}

// side is a client of one protocol.
type side interface {
	root() string
	write([]operation) string // the outcome in words
	read(path string) string
}

type native struct {
	ctx    context.Context
	client *client.Client
}

func (*native) root() string { return "/native" }

func (s *native) write(ops []operation) string {
	all := make([]client.Op, len(ops))
	for i, op := range ops {
		var guard []client.WriteOption
		if op.version >= 0 {
			guard = append(guard, client.IfVersion(int64(op.version)))
		}
		switch op.op {
		case jute.OpCreate:
			var options []client.CreateOption
			if op.mode.Kind() == znode.Ephemeral {
				options = append(options, client.Ephemeral())
			}
			if op.mode.Sequential() {
				options = append(options, client.Sequential())
			}
			all[i] = client.CreateOp(op.path, []byte(op.data), options...)
		case jute.OpSetData:
			all[i] = client.SetOp(op.path, []byte(op.data), guard...)
		case jute.OpDelete:
			all[i] = client.DeleteOp(op.path, guard...)
		default:
			all[i] = client.CheckOp(op.path, guard...)
		}
	}
	results, err := s.client.Multi(s.ctx, all...)
	if failed, ok := errors.AsType[*client.Error](err); ok {
		return fmt.Sprintf("%s in operation %d", failed.Code.Name(), failed.Index)
	} else if err != nil {
		return err.Error()
	}
	text := "OK"
	for i, r := range results {
		text += part(ops, i, s.root(), r.Path, project(&r.Stat), uint64(s.client.Session().ID))
	}
	return text
}

// project is the rule of a stat's 32-bit form, for the small numbers here.
func project(s *client.Stat) jute.Stat {
	return jute.Stat{Czxid: s.Czxid, Mzxid: s.Mzxid, Pzxid: s.Pzxid, CtimeMS: s.CtimeMS, MtimeMS: s.MtimeMS, Version: int32(s.Version), Cversion: int32(s.Cversion),
		Aversion: int32(s.Aversion), Owner: s.Owner, DataLength: int32(s.DataLength), NumChildren: int32(s.NumChildren)}
}

func (s *native) read(path string) string {
	node, err := s.client.Get(s.ctx, path)
	if err != nil {
		return "NoNode" // for an invalid path, too: see the answer of ZooKeeper
	}
	names, _, err := s.client.Children(s.ctx, path)
	return fmt.Sprintf("%q %+v %q %v", node.Data, project(&node.Stat), names, err)
}

// part describes the result of operation i below a root. Zxids, times and sessions differ between the two sides, but not how they relate.
func part(ops []operation, i int, root, path string, stat jute.Stat, session uint64) string {
	switch op := ops[i].op; {
	case op == jute.OpDelete, op == jute.OpCheck:
		return " done"
	case op == jute.OpSetData:
		path = root // the answer of ZooKeeper has none
	case len(ops) > 1: // and no stat of what a transaction creates
		return " " + strings.TrimPrefix(path, root)
	}
	return fmt.Sprintf(" %s[version %d cversion %d length %d children %d own %v new %v]", strings.TrimPrefix(path, root),
		stat.Version, stat.Cversion, stat.DataLength, stat.NumChildren, stat.Owner == session, stat.Czxid == stat.Mzxid)
}

// foreign is a client of ZooKeeper.
type foreign struct {
	t      *testing.T
	client *juteclient.Client
}

func (*foreign) root() string { return "/zookeeper-client" }

func (s *foreign) do(r jute.Request) *juteclient.Reply {
	s.t.Helper()
	reply, err := s.client.Do(r)
	if err != nil {
		s.t.Fatalf("%v %s: %v", r.Op, r.Path, err)
	}
	return reply
}

func (s *foreign) write(ops []operation) string {
	multi := jute.Request{Op: jute.OpMulti}
	for _, op := range ops {
		r := jute.Request{Op: op.op, Path: op.path, Data: []byte(op.data), Mode: op.mode, Version: op.version, ACL: []jute.ACL{jute.OpenACL}}
		if op.op == jute.OpCreate {
			r.Op = jute.OpCreate2
		}
		if len(ops) == 1 {
			reply := s.do(r)
			return s.outcome("OK", ops, 0, reply.Code, &reply.Response)
		}
		multi.AddPart(&r)
	}
	text := "OK"
	for i, p := range s.do(multi).Parts() {
		text = s.outcome(text, ops, i, p.Code, p)
	}
	return text
}

// outcome adds the answer to operation i to those before it.
func (s *foreign) outcome(before string, ops []operation, i int, code jute.Code, r *jute.Response) string {
	switch code {
	case jute.CodeOK:
		return before + part(ops, i, s.root(), r.Path, r.Stat, s.client.Session)
	case jute.CodeRuntimeInconsistency: // another one has failed
		return before
	}
	return fmt.Sprintf("%s in operation %d", code.Error(), i)
}

func (s *foreign) read(path string) string {
	data := s.do(jute.Request{Op: jute.OpGetData, Path: path})
	if data.Code != jute.CodeOK {
		return data.Code.Error()
	}
	children := s.do(jute.Request{Op: jute.OpGetChildren2, Path: path})
	slices.Sort(children.Names)
	if children.Stat != data.Stat {
		return fmt.Sprintf("the stats differ: %+v, %+v", data.Stat, children.Stat)
	}
	return fmt.Sprintf("%q %+v %q %v", data.Data, data.Stat, children.Names, nil)
}
