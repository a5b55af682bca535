package server

import (
	"context"
	"crypto/x509"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/state"
	etcd "github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/ports/native/clientport"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/service/login"
	"github.com/coxswain-io/coxswain/server/internal/etcdpeers"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// etcdCutOffAfter is how long a server may lack a quorum before it rejects etcd requests. etcd
	// clients have no session heartbeats with which to detect the outage themselves.
	etcdCutOffAfter = 3 * ageEvery

	// etcdIsolatedAfter is how long a server may lack a quorum before requests stop waiting for it.
	etcdIsolatedAfter = 30 * time.Second

	// etcdLoginsMax bounds the logins on one connection. Only a proxy has more than one.
	etcdLoginsMax = 64

	// A response is built entirely in memory, so it is limited to etcdResponseBytesMax, and to
	// 1/etcdResponseShare of the memory limit if one is set.
	etcdResponseShare, etcdResponseBytesMax = 8, 1 << 30
)

func etcdError(code wire.Code, detail string) error {
	return &znode.Error{Code: znode.Code(code), Detail: detail}
}

// etcdConn implements [etcd.Conn]. Each request carries its own login, so a socket can have several
// clients.
type etcdConn struct {
	net.Conn
	server   *etcdServer
	backend  *backend
	accepted session.Mono
	copies   int // in-memory copies of each response; set before the first request

	uploads, downloads budget.Progress
	sentAt             atomic.Int64 // when a large response last began or advanced, from [env.now]

	closing context.Context
	cancel  context.CancelFunc
	renewer sync.Once // see [etcdConn.expectReturn]

	mu     sync.Mutex             // held during a login
	logins map[string]*etcdClient // by token; nil once closed
}

func (c *etcdConn) netConn() net.Conn { return c.Conn }

// NetConn implements [etcd.Conn].
func (c *etcdConn) NetConn() net.Conn { return beneathTLS(c.Conn) }

// disconnect closes the socket. The etcd port's handler then notices, and calls [etcdConn.Close].
func (c *etcdConn) disconnect(wire.Code, string) {
	c.cancel()
	c.Conn.Close()
}

func (c *etcdConn) interrupt(code wire.Code, detail string) { c.disconnect(code, detail) }

// expectReturn lets c's address exceed the connection limits until etcdpeers.ResumeTime after c has
// closed.
func (c *etcdConn) expectReturn() {
	peers, addr := &c.backend.conns.etcdPeers, remoteAddr(c.RemoteAddr())
	closed := peers.Count(addr, etcdpeers.Peer{OpenRenewers: 1})
	context.AfterFunc(c.closing, func() {
		peers.CountBriefly(addr, etcdpeers.Peer{ClosedRenewers: 1})
		closed()
	})
}

func (c *etcdConn) newClient() *etcdClient {
	client := &etcdClient{owner: c, number: 1<<63 | session.ID(c.backend.me)<<32 | session.ID(c.server.clients.Add(1))}
	client.init(c.backend, c, etcdLoginBytes, nil)
	client.scheduledLarge.Unordered = true
	client.writer = proposer.Writer{Closed: func() bool { return c.closing.Err() != nil }, Blocked: func(bool) {}}
	return client
}

func (c *etcdConn) OffersHTTP1() bool {
	socket, ok := c.Conn.(*clientport.Conn)
	return ok && socket.OffersHTTP1()
}

func (c *etcdConn) Certificate() *x509.Certificate { return certificateOf(c.Conn) }

func (c *etcdConn) Established(copies int) error {
	c.copies = copies
	if isPlaintext(c.Conn) && !c.backend.config.ClientPlaintext {
		return etcdError(wire.CodeVersionMismatch, "this server requires TLS")
	}
	return c.SetReadDeadline(time.Time{})
}

func (c *etcdConn) Authenticate(user, password string) (token string, revision znode.Zxid, _ error) {
	b := c.backend
	if err := b.checkEtcd(); err != nil {
		return "", 0, err
	}
	if password == "" {
		return "", 0, etcdError(wire.CodeAuthFailed, "the password is empty")
	}
	attempt := login.Attempt{User: user, Secret: wire.Secret(password), Certificate: certificateOf(c.Conn)}
	// etcd's Go client logs in for each stream, so logins must work during an outage or it loses
	// its watches and locks. Skip the read barrier while there is no quorum. This is safe because
	// each request's token is checked again, against the state that serves the request.
	if b.checkCutOff() == nil {
		b.freshness.awaitCurrent()
	}
	who, err := b.logins.logIn(0, c.RemoteAddr(), attempt, forStaleReads)
	if err != nil {
		code, detail := state.RefusalOf(err)
		if code == wire.CodeNoQuorum { // on etcd's "no leader", the Go client abandons its watches
			code = wire.CodeBusy
		}
		return "", 0, etcdError(code, detail)
	}
	b.replica.read(func(st *store) {
		v := st.Keyspace(etcdHomeOf(st.Access(), who.Identity).root, nil)
		revision = v.Header()
	})
	return b.logins.auth.door.Seal(user, attempt.Secret, *b.replica.users()), revision, nil
}

func (c *etcdConn) Client(token string, priority budget.Priority) (etcd.Client, error) {
	if err := c.backend.checkEtcd(); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if client := c.logins[token]; client != nil {
		return client, nil
	}
	if c.logins == nil || len(c.logins) >= etcdLoginsMax {
		c.Conn.Close()
		return nil, etcdError(wire.CodeBusy, "too many logins on one connection; reconnect")
	}
	attempt, err := c.open(token)
	if err != nil {
		return nil, err
	}
	client, err := c.startClient(attempt, priority)
	if err != nil && token != "" {
		// If a regular user has the same name as the super user, that user's credential may have
		// been replicated during the login. Decode the token again, and retry if the result
		// differs.
		if newer, _ := c.backend.logins.auth.door.Unseal(token, *c.backend.replica.users()); newer != attempt {
			client, err = c.startClient(newer, priority)
		}
	}
	if err != nil {
		return nil, err
	}
	c.logins[token] = client
	// The connection can be evicted at the connection limit until one of its clients is admitted.
	if !client.LockedOut() && !c.backend.conns.helloArrived(c) {
		c.Conn.Close()
	}
	return client, nil
}

func (c *etcdConn) startClient(attempt login.Attempt, priority budget.Priority) (*etcdClient, error) {
	client := c.newClient()
	if err := client.start(attempt, priority); err != nil {
		client.close()
		return nil, err
	}
	return client, nil
}

// open returns the credentials in a token. If the local state cannot decode the token, it retries
// after a read barrier, so that stale state never causes a rejection.
func (c *etcdConn) open(token string) (login.Attempt, error) {
	b := c.backend
	if token == "" {
		return login.Attempt{}, nil
	}
	attempt, ok := b.logins.auth.door.Unseal(token, *b.replica.users())
	if ok {
		return attempt, nil
	}
	if !b.freshness.awaitCurrent() {
		return attempt, b.notCurrent()
	}
	// If the token is still invalid, the login with this attempt fails.
	attempt, _ = b.logins.auth.door.Unseal(token, *b.replica.users())
	return attempt, nil
}

func (c *etcdConn) Close() error {
	err := c.Conn.Close()
	c.cancel()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.logins != nil {
		for _, client := range c.logins {
			client.close()
		}
		c.logins = nil
		c.backend.conns.unregister(c)
	}
	return err
}
