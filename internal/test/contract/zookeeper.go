package contract

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/internal/test/support/saslclient"
	"github.com/coxswain-io/coxswain/znode"
)

// Values of ZooKeeper's CreateMode.
const (
	modeEphemeral           znode.Mode = 1
	modeEphemeralSequential znode.Mode = 3
)

// sequenceDigits is the length of the suffix of a sequential node.
const sequenceDigits = 10

// zooKeeperClient implements ZooKeeper's lock recipe with the node names of Curator.
type zooKeeperClient struct {
	options Options
	tls     *tls.Config
	session juteclient.Client
	conn    net.Conn // nil while disconnected
	dials   int

	saslPassword string // if empty, the client uses addauth
	shortHistory bool   // see Deployment.ShortHistory
}

func dialZooKeeper(ctx context.Context, d *Deployment, o Options) (Client, error) {
	return d.chroot((&zooKeeperClient{options: o, tls: d.tls, shortHistory: d.ShortHistory}).dial(ctx))
}

func dialSASL(ctx context.Context, d *Deployment, o Options) (Client, error) {
	return d.chroot((&zooKeeperClient{options: o, tls: d.tls, shortHistory: d.ShortHistory, saslPassword: d.password}).dial(ctx))
}

func (c *zooKeeperClient) dial(ctx context.Context) (Client, error) {
	if err := c.connect(ctx); err != nil {
		return nil, err
	}
	return c, nil
}

// connect tries the servers in turn until the session is attached and logged in.
func (c *zooKeeperClient) connect(ctx context.Context) error {
	for isNew := c.session.Session == 0; c.conn == nil; {
		endpoint := c.options.Endpoints[c.dials%len(c.options.Endpoints)]
		c.dials++
		if err := c.attach(ctx, endpoint.ZooKeeper); err != nil {
			if isNew {
				c.session = juteclient.Client{}
			}
			c.disconnect()
			if isResponse(err) || !pause(ctx, pollInterval) {
				return err
			}
		}
	}
	return nil
}

func (c *zooKeeperClient) attach(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	conn, err := (&tls.Dialer{Config: c.tls}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	c.conn, c.session.Timeout = conn, c.options.TTL
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	response, err := c.session.ConnectOn(conn)
	if err != nil {
		return err
	}
	if response.SessionID == 0 {
		return jute.CodeSessionExpired
	}
	token := c.options.Token.Reveal()
	user, _, _ := strings.Cut(token, ":")
	if c.saslPassword != "" {
		return saslclient.LogIn(&c.session, user, c.saslPassword)
	}
	_, err = c.do(ctx, jute.Request{Op: jute.OpAuth, Scheme: "digest", Data: []byte(user + ":" + token)})
	return err
}

func (c *zooKeeperClient) disconnect() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// isResponse distinguishes a server's error code from a connection loss.
func isResponse(err error) bool {
	_, ok := errors.AsType[jute.Code](err)
	return ok
}

func zooKeeperError(code jute.Code) error {
	switch code {
	case jute.CodeOK:
		return nil
	case jute.CodeNoAuth, jute.CodeAuthFailed:
		return errors.Join(ErrDenied, code)
	case jute.CodeBadVersion, jute.CodeNoNode:
		return errors.Join(ErrRejected, code)
	}
	return code
}

// do sends a request once. Like ZooKeeper's clients, it waits two thirds of the session timeout.
func (c *zooKeeperClient) do(ctx context.Context, request jute.Request) (*juteclient.Reply, error) {
	if err := c.connect(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.options.TTL*2/3)
	defer cancel()
	conn := c.conn
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	reply, err := c.session.Do(request)
	if err != nil {
		c.disconnect()
		return nil, err
	}
	return reply, zooKeeperError(reply.Code)
}

// read sends sync and an idempotent request, and retries after a connection loss.
func (c *zooKeeperClient) read(ctx context.Context, op jute.Op, path string) (*juteclient.Reply, error) {
	for {
		reply, err := c.do(ctx, jute.Request{Op: jute.OpSync, Path: path})
		if err == nil {
			reply, err = c.do(ctx, jute.Request{Op: op, Path: path})
		}
		if err == nil || isResponse(err) || !pause(ctx, pollInterval) {
			return reply, err
		}
	}
}

func zooKeeperStat(s jute.Stat) client.Stat {
	return client.Stat{
		Czxid: s.Czxid, Mzxid: s.Mzxid, Pzxid: s.Pzxid, CtimeMS: s.CtimeMS, MtimeMS: s.MtimeMS,
		Version: int64(s.Version), DataLength: int64(s.DataLength),
	}
}

func (c *zooKeeperClient) Get(ctx context.Context, path string) (client.Node, error) {
	reply, err := c.read(ctx, jute.OpGetData, path)
	if err != nil {
		return client.Node{}, err
	}
	return client.Node{Data: reply.Data, Stat: zooKeeperStat(reply.Stat)}, nil
}

func (c *zooKeeperClient) Set(ctx context.Context, path, data string, g Guard) (client.Stat, error) {
	ops := []jute.Request{{Op: jute.OpSetData, Path: path, Data: []byte(data), Version: -1}}
	if g.Version != nil {
		ops[0].Version = int32(*g.Version)
	}
	if g.Hold != nil {
		ops = append(ops, jute.Request{Op: jute.OpCheck, Path: g.Hold.Node, Version: -1})
	}
	multi := jute.Request{Op: jute.OpMulti}
	for i := range ops {
		multi.AddPart(&ops[i])
	}
	reply, err := c.do(ctx, multi)
	if err != nil {
		return client.Stat{}, err
	}
	var stat client.Stat
	for _, part := range reply.Parts() {
		if err := zooKeeperError(part.Code); err != nil {
			return client.Stat{}, err
		}
		if part.Op == jute.OpSetData {
			stat = zooKeeperStat(part.Stat)
		}
	}
	return stat, nil
}

func (c *zooKeeperClient) create(ctx context.Context, path, data string, mode znode.Mode) (*juteclient.Reply, error) {
	return c.do(ctx, jute.Request{
		Op: jute.OpCreate2, Path: path, Data: []byte(data), Mode: mode, ACL: []jute.ACL{jute.OpenACL},
	})
}

func (c *zooKeeperClient) CreateEphemeral(ctx context.Context, path string) error {
	_, err := c.create(ctx, path, "", modeEphemeral)
	return err
}

func (c *zooKeeperClient) Lock(ctx context.Context, path string, wait time.Duration) (Hold, error) {
	id := make([]byte, 16)
	rand.Read(id)
	return c.acquire(ctx, path, fmt.Sprintf("_c_%x-%x-%x-%x-%x-lock-", id[:4], id[4:6], id[6:8], id[8:10], id[10:]), "", wait)
}

func (c *zooKeeperClient) Campaign(ctx context.Context, path, value string, wait time.Duration) (Hold, error) {
	// Like the handwritten recipe that this is, use a native name. The server would reject one of
	// LeaderLatch's, which does not wait for native candidates.
	return c.acquire(ctx, path, layout.CandidatePrefix, value, wait)
}

func (c *zooKeeperClient) acquire(ctx context.Context, path, prefix, value string, wait time.Duration) (Hold, error) {
	deadline := time.Now().Add(wait)
	created, err := c.create(ctx, path+"/"+prefix, value, modeEphemeralSequential)
	if err != nil {
		return Hold{}, err
	}
	hold := Hold{created.Path, created.Stat.Czxid}
	for {
		holders, err := c.Holders(ctx, path)
		if err != nil || slices.Contains(holders, hold.Node) {
			return hold, err
		}
		if time.Now().After(deadline) || !pause(ctx, pollInterval) {
			return Hold{}, cmp.Or(c.Release(ctx, hold), ErrHeld)
		}
	}
}

func (c *zooKeeperClient) Release(ctx context.Context, hold Hold) error {
	_, err := c.do(ctx, jute.Request{Op: jute.OpDelete, Path: hold.Node, Version: -1})
	return err
}

func (c *zooKeeperClient) Holders(ctx context.Context, path string) ([]string, error) {
	reply, err := c.read(ctx, jute.OpGetChildren, path)
	if err != nil {
		return nil, err
	}
	names := slices.DeleteFunc(reply.Names, func(name string) bool { return len(name) < sequenceDigits })
	if len(names) == 0 {
		return nil, nil
	}
	first := slices.MinFunc(names, func(a, b string) int {
		return strings.Compare(a[len(a)-sequenceDigits:], b[len(b)-sequenceDigits:])
	})
	return []string{path + "/" + first}, nil
}

func (c *zooKeeperClient) Leader(ctx context.Context, path string) (string, error) {
	holders, err := c.Holders(ctx, path)
	if len(holders) == 0 {
		return "", err
	}
	node, err := c.Get(ctx, holders[0])
	return string(node.Data), err
}

// Watch uses a session of its own, because a juteclient.Client handles one request at a time.
func (c *zooKeeperClient) Watch(ctx context.Context, path string, since client.Zxid, report func(client.Event)) error {
	watcher := &zooKeeperClient{options: c.options, tls: c.tls, saslPassword: c.saslPassword}
	defer watcher.disconnect()
	mayHaveMissed := false // the protocol has no gap event: a client must assume one after reconnecting
	for {
		request := jute.Request{Op: jute.OpExists, Path: path} // notifications precede its response
		if watcher.conn == nil {
			// Only a new session gets a complete replay from any server.
			watcher.session, mayHaveMissed = juteclient.Client{}, c.shortHistory
			request = jute.Request{Op: jute.OpSetWatches2, Since: since, PersistentPaths: []string{path}}
		}
		_, err := watcher.do(ctx, request)
		for _, n := range watcher.session.Notified {
			if mayHaveMissed && n.Zxid-1 > since {
				report(client.Event{Type: client.EventGap, Path: path, From: since, Zxid: n.Zxid - 1})
			}
			since, mayHaveMissed = n.Zxid, false
			report(client.Event{Type: client.EventType(n.Type), Path: n.Path, Zxid: n.Zxid})
		}
		watcher.session.Notified = nil
		if isResponse(err) || !pause(ctx, pollInterval) {
			return cmp.Or(ctx.Err(), err)
		}
	}
}

func (c *zooKeeperClient) Renew(ctx context.Context) error {
	_, err := c.read(ctx, jute.OpWhoAmI, "/")
	return err
}

func (c *zooKeeperClient) Close(ctx context.Context) error {
	defer c.disconnect()
	_, err := c.do(ctx, jute.Request{Op: jute.OpCloseSession})
	return err
}
