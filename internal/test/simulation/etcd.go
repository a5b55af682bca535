package simulation

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/coxswain-io/coxswain/internal/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/etcd/keyspace"
	"github.com/coxswain-io/coxswain/internal/etcd/kv"
	"github.com/coxswain-io/coxswain/internal/nodepath"
	"github.com/coxswain-io/coxswain/internal/test/history"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

const etcdTTL = 3 * time.Second

var etcdSpace = keyspace.At(keyspace.Root(""))

// etcdClient makes etcd requests at random servers, below gRPC, and checks them against the truth.
type etcdClient struct {
	*servers
	puts    int64                // sent so far; each has its own key
	watched znode.Zxid           // all events up to here were checked
	lease   int64                // the latest that was requested
	renewed map[string]time.Time // by path: when the latest acknowledged grant or renewal was sent
	ended   map[string]time.Time // by path: when the service deleted the lease
}

// useEtcd runs a client until ctx is done.
func (s *servers) useEtcd(ctx context.Context) {
	e := &etcdClient{servers: s, watched: kv.FirstRevision, renewed: map[string]time.Time{}, ended: map[string]time.Time{}}
	s.truth.deleted = func(path string) {
		if keyspace.IsLease(path) {
			e.ended[path] = time.Now()
			e.checkLease(path)
		}
	}
	for wait(ctx, s.about(thinkMean)) {
		step := oneOf(s.rng, e.put, e.put, e.increment, e.increment, e.read, e.watch, e.grant, e.renew, e.renew)
		if s.anyNode().do(func(in *instance) error { return e.connect(ctx, in, step) }) == nil {
			s.result.Counts["etcd operations"]++
		}
	}
	s.truth.st.Tree().Children(etcdSpace.Keys, "", func(name string, n *znode.Node) bool {
		if name != "counter" && kv.FieldVersion.Of(n) != 1 {
			s.fail("P3: the put of etcd key %s was applied %d times", name, kv.FieldVersion.Of(n))
		}
		return true
	})
}

// serveEtcd offers c to the client until the server closes it.
func (in *instance) serveEtcd(c backend.Conn) {
	defer c.Close()
	if c.Established(1) == nil {
		in.etcd = c
		_, _ = io.Copy(io.Discard, c) // any error ends it
		in.etcd = nil
	}
}

// connect runs step on the instance's connection, or opens one for the next step.
func (e *etcdClient) connect(ctx context.Context, in *instance, step func(backend.Client) error) error {
	if in.etcd == nil {
		_, err := e.clients.Host(in.node.host()).Dial(ctx, "tcp", etcdAddr(in.node.slot))
		return errors.Join(err, errors.New("connecting"))
	}
	c, err := in.etcd.Client("", false)
	if err != nil {
		return err
	}
	return step(c)
}

func doEtcd(c backend.Client, op kv.Op) (*kv.Result, error) {
	result, reservation, err := c.Do(context.Background(), &op, false)
	if reservation != nil {
		reservation.Release()
	}
	return result, err
}

// put writes a new key without a condition, so a second application would show in its version.
func (e *etcdClient) put(c backend.Client) error {
	e.puts++
	key := "key-" + strconv.FormatInt(e.puts, 10)
	result, err := doEtcd(c, kv.Op{Kind: kv.Put, Span: kv.Span{Key: key}})
	if n := e.truth.st.Tree().Get(etcdSpace.Keys + "/" + key); err == nil && (len(result.Nodes) > 0 || kv.FieldMod.Of(n) != int64(result.Revision)) {
		e.fail("P3: etcd key %s was acknowledged at revision %d, but has %d", key, result.Revision, kv.FieldMod.Of(n))
	}
	return err
}

// increment stores the counter's next version in it, if its version is the one that the truth has.
func (e *etcdClient) increment(c backend.Client) error {
	counter := kv.Span{Key: "counter"}
	version := kv.FieldVersion.Of(e.truth.st.Tree().Get(etcdSpace.Keys + "/counter"))
	result, err := doEtcd(c, kv.Op{
		Kind: kv.Txn, If: []kv.Compare{{Span: counter, Field: kv.FieldVersion, Equal: true, Number: version}},
		Then: []kv.Op{{Kind: kv.Put, Span: counter, Value: strconv.AppendInt(nil, version+1, 10)}, {Kind: kv.Range, Span: counter}},
		Else: []kv.Op{{Kind: kv.Range, Span: counter}},
	})
	if err != nil {
		return err
	}
	n := result.Results[len(result.Results)-1].Nodes[0]
	if got := kv.FieldVersion.Of(n); got <= version || result.Succeeded && got != version+1 || string(n.Data()) != strconv.FormatInt(got, 10) {
		e.fail("P1: an etcd transaction on version %d (succeeded: %t) left version %d with value %s", version, result.Succeeded, got, n.Data())
	}
	return nil
}

func (e *etcdClient) read(c backend.Client) error {
	decided := e.truth.st.Zxid()
	result, err := doEtcd(c, kv.Op{Kind: kv.Range, Span: kv.Span{Key: "counter"}})
	if err == nil && result.Revision < decided {
		e.fail("P1: an etcd client reads revision %d after %d was decided", result.Revision, decided)
	}
	return err
}

// watch resumes where the last one stopped, and compares its events with the truth.
func (e *etcdClient) watch(c backend.Client) error {
	stream := c.Watch(make(chan struct{}, 1))
	defer stream.Close()
	if _, _, err := stream.Add(kv.Span{Key: "\x00", End: kv.Unbounded}, e.watched+1); err != nil {
		return err
	}
	time.Sleep(e.about(thinkMean))
	batches, err := stream.Poll()
	for _, b := range batches {
		if b.Err != nil {
			e.watched = b.Revision - 1
			return b.Err
		}
		want := slices.DeleteFunc(slices.Clone(e.truth.changes), func(c history.Change) bool {
			return c.Zxid <= e.watched || c.Zxid > b.Revision || nodepath.Parent(c.Path) != etcdSpace.Keys
		})
		if !slices.EqualFunc(want, b.Events, func(c history.Change, got kv.Event) bool {
			return c.Zxid == got.Revision && c.Path == cmp.Or(got.New, got.Old).Path()
		}) {
			e.fail("P6: an etcd watch from revision %d to %d has %d events, want %v", e.watched, b.Revision, len(b.Events), want)
		}
		e.watched = b.Revision
	}
	return err
}

// grant abandons the current lease for a new one with one key.
func (e *etcdClient) grant(c backend.Client) error {
	e.lease++
	if err := e.extend(c, kv.Op{Kind: kv.Grant, Lease: e.lease, TTL: int64(etcdTTL.Seconds())}); err != nil {
		return err
	}
	_, err := doEtcd(c, kv.Op{Kind: kv.Put, Span: kv.Span{Key: "leased-" + strconv.FormatInt(e.lease, 10)}, Lease: e.lease})
	return err
}

func (e *etcdClient) renew(c backend.Client) error {
	return e.extend(c, kv.Op{Kind: kv.Renew, Lease: e.lease})
}

func (e *etcdClient) extend(c backend.Client, op kv.Op) error {
	sent := time.Now()
	result, err := doEtcd(c, op)
	if path := etcdSpace.Lease(op.Lease); err == nil && result.TTL > 0 {
		e.renewed[path] = sent
		e.checkLease(path)
	}
	return err
}

// checkLease allows for clock rates that differ by an eighth, as sessions do. A clock that leaps
// looks like a suspension, of which one step of the cluster clock counts.
func (e *etcdClient) checkLease(path string) {
	least := etcdTTL * 7 / 8
	for _, n := range e.nodes {
		for _, at := range n.clock.leaps {
			if at.After(e.renewed[path]) {
				least -= session.MaxStepMS * time.Millisecond
			}
		}
	}
	if ended, ok := e.ended[path]; ok && ended.Sub(e.renewed[path]) < least {
		e.fail("P5: %s ended %v after a renewal for %v", path, ended.Sub(e.renewed[path]), etcdTTL)
	}
}
