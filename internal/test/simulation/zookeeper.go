package simulation

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"strconv"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/coxswain-io/coxswain/client"
)

// zooKeeperClient is a third-party ZooKeeper client that counts on a node of its own. Its requests
// can fail with an unknown outcome, so it checks them against the truth.
type zooKeeperClient struct {
	*servers
	conn  *zk.Conn
	path  string
	dials int
	sent  int // writes to path, each of which stores its own number
}

// useZooKeeper runs a client until ctx is done.
func (s *servers) useZooKeeper(ctx context.Context) {
	host := s.newClientHost()
	z := &zooKeeperClient{servers: s, path: foreignPrefix + host}
	conn, err := s.dialZooKeeper(host, allSlots(s.zooKeeperAddr), sessionTimeout, func() { z.dials++ })
	if err != nil {
		s.fail("ZooKeeper client: %v", err)
		return
	}
	defer conn.Close()
	z.conn = conn
	for wait(ctx, s.about(thinkMean)) {
		step := oneOf(s.rng, z.write, z.write, z.read, z.watch, z.createEphemeral, z.multi, z.multi, z.delete)
		if s.truth.st.Tree().Get(z.path) == nil {
			step = z.create
		}
		if step() == nil {
			s.count("ZooKeeper operations")
		}
	}
}

// dialZooKeeper connects in the background, and calls dialing before each attempt.
func (s *servers) dialZooKeeper(host string, addrs []string, timeout time.Duration, dialing func()) (*zk.Conn, error) {
	dial := func(network, addr string, timeout time.Duration) (net.Conn, error) {
		dialing()
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		return s.clients.Host(host).Dial(ctx, network, addr)
	}
	conn, _, err := zk.Connect(addrs, timeout, zk.WithDialer(dial), zk.WithHostProvider(new(roundRobin)), zk.WithLogger(log.New(io.Discard, "", 0)))
	return conn, err
}

// decided returns the node's version and value in the truth.
func (z *zooKeeperClient) decided() (version int32, value string) {
	n := z.truth.st.Tree().Get(z.path)
	return int32(n.Stat().Version), string(n.Data())
}

func (z *zooKeeperClient) create() error {
	_, err := z.conn.Create(z.path, nil, 0, zk.WorldACL(zk.PermAll))
	return err
}

// createEphemeral leaves a node that must disappear with the session.
func (z *zooKeeperClient) createEphemeral() error {
	_, err := z.conn.Create(z.path+"/e-", nil, zk.FlagEphemeral|zk.FlagSequence, zk.WorldACL(zk.PermAll))
	return err
}

// write checks that an acknowledged write is the latest, and that none is applied twice.
func (z *zooKeeperClient) write() error {
	z.sent++
	stat, err := z.conn.Set(z.path, []byte(strconv.Itoa(z.sent)), -1)
	if version, value := z.decided(); err == nil && (stat.Version != version || value != strconv.Itoa(z.sent) || int(version) > z.sent) {
		z.fail("P3: %s has version %d and value %s after write %d was acknowledged as version %d", z.path, version, value, z.sent, stat.Version)
	}
	return err
}

// multi checks that a transaction is applied as a whole, and only if its last operation succeeds. It
// creates or deletes a child.
func (z *zooKeeperClient) multi() error {
	z.sent++
	child, value, wrong := z.path+"/child", strconv.Itoa(z.sent), z.oneIn(3)
	existed := z.truth.st.Tree().Get(child) != nil
	var toggle any = &zk.CreateRequest{Path: child, Acl: zk.WorldACL(zk.PermAll)}
	if existed {
		toggle = &zk.DeleteRequest{Path: child}
	}
	version, _ := z.decided()
	if !wrong {
		version++
	}
	_, err := z.conn.Multi(toggle, &zk.SetDataRequest{Path: z.path, Data: []byte(value), Version: -1}, &zk.CheckVersionRequest{Path: z.path, Version: version})
	_, decided := z.decided()
	applied, toggled := decided == value, existed != (z.truth.st.Tree().Get(child) != nil)
	switch {
	case applied && (wrong || !toggled || errors.Is(err, zk.ErrBadVersion)), err == nil && !applied:
		z.fail("P3: a ZooKeeper multi on %s returns %v (wrong version: %t, data set: %t, child changed: %t)", z.path, err, wrong, applied, toggled)
	case err == nil:
		z.count("ZooKeeper multis")
	}
	return err
}

// delete checks that the child from multi is deleted only at its version, which is always 0.
func (z *zooKeeperClient) delete() error {
	child, version := z.path+"/child", oneOf[int32](z.rng, -1, 0, 1)
	err := z.conn.Delete(child, version)
	switch exists := z.truth.st.Tree().Get(child) != nil; {
	case err == nil && (exists || version == 1), errors.Is(err, zk.ErrNoNode) && exists, errors.Is(err, zk.ErrBadVersion) && (!exists || version != 1):
		z.fail("P3: a ZooKeeper delete of %s at version %d returns %v (exists: %t)", child, version, err, exists)
	case err == nil:
		z.count("ZooKeeper deletes")
	}
	return err
}

// read checks that a read after sync sees all changes, including those of other clients.
func (z *zooKeeperClient) read() error {
	version, _ := z.decided()
	changes := z.truth.changes
	latest := changes[len(changes)-1]
	if _, err := z.conn.Sync("/"); err != nil {
		return err
	}
	_, own, err := z.conn.Get(z.path)
	if err == nil && own.Version < version {
		z.fail("P1: a ZooKeeper client reads version %d of %s after version %d was written", own.Version, z.path, version)
	}
	if err != nil || latest.Type != client.EventDataChanged {
		return err
	}
	exists, other, err := z.conn.Exists(latest.Path)
	if exists && other.Mzxid < int64(latest.Zxid) {
		z.fail("P1: a ZooKeeper client reads %s as of transaction %d after transaction %d changed it", latest.Path, other.Mzxid, latest.Zxid)
	}
	return err
}

// watch checks that a watch has fired by the time the write that triggers it is acknowledged. That
// holds only on one connection: after a reconnect the library restores watches behind queued writes.
func (z *zooKeeperClient) watch() error {
	_, _, events, err := z.conn.GetW(z.path)
	dials := z.dials
	if err == nil {
		err = z.write()
	}
	if err == nil && len(events) == 0 && z.dials == dials {
		z.fail("P6: a ZooKeeper watch on %s has not fired after a write was acknowledged", z.path)
	}
	return err
}

// roundRobin is a zk.HostProvider that does not resolve names.
type roundRobin struct {
	addrs       []string
	next, tried int
}

func (r *roundRobin) Init(addrs []string) error {
	r.addrs = addrs
	return nil
}

func (r *roundRobin) Len() int   { return len(r.addrs) }
func (r *roundRobin) Connected() { r.tried = 0 }

func (r *roundRobin) Next() (addr string, triedAll bool) {
	r.next, r.tried = r.next+1, r.tried+1
	return r.addrs[r.next%len(r.addrs)], r.tried%(len(r.addrs)+1) == 0
}
