package server

import (
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper"
	"github.com/coxswain-io/coxswain/server/internal/latency"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

// zookeeperPort holds what the ZooKeeper connections share.
type zookeeperPort struct {
	plainPort, securePort int

	cursors    eventCursors
	latency    latency.Recorder
	rejections sync.Map // wire.Code to zerolog.Sampler

	mu             sync.Mutex
	open           map[*conn]*zookeeperConn
	received, sent uint64 // frame counts of closed connections
}

func newZooKeeperPort(ports *listeners) *zookeeperPort {
	return &zookeeperPort{
		plainPort: portOf(ports.zookeeper), securePort: portOf(ports.zookeeperSecure),
		open: map[*conn]*zookeeperConn{}, cursors: eventCursors{bySession: map[session.ID]*eventCursor{}},
	}
}

func (p *zookeeperPort) newConn(c *conn) protocol {
	return p.wrap(c, c.config.zooKeeperPlaintext())
}

func (p *zookeeperPort) newSecureConn(c *conn) protocol { return p.wrap(c, false) }

func (p *zookeeperPort) wrap(c *conn, plaintext bool) protocol {
	c.policy = portPolicy{plaintext: plaintext, superUsers: c.config.ZooKeeper.SuperUsers, acceptsDerived: true}
	c.latency = &latency.Recorder{Parent: &p.latency}
	c.restoresByReading = true
	return &zookeeperConn{conn: c, port: p, view: zookeeper.View{Watches: connWatches{c}}}
}

func (p *zookeeperPort) add(c *zookeeperConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open[c.conn] = c
}

func (p *zookeeperPort) remove(c *zookeeperConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.open, c.conn)
	p.received += c.received.Load()
	p.sent += c.sent.Load()
}

// find returns the ZooKeeper side of c, or nil if c uses another protocol.
func (p *zookeeperPort) find(c *conn) *zookeeperConn {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.open[c]
}

// stats returns the number of open connections and the frames exchanged since startup.
func (p *zookeeperPort) stats() (open int, received, sent uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	received, sent = p.received, p.sent
	for _, c := range p.open {
		received += c.received.Load()
		sent += c.sent.Load()
	}
	return len(p.open), received, sent
}

// Rejection logging is rate limited because rejected clients keep reconnecting. Each error code has
// its own limit, so that a frequent cause does not hide the others.
const rejectionLogBurst, rejectionLogPeriod = 5, 30 * time.Second

// logRejection logs why a handshake or login failed, which the protocol cannot tell the client.
func (c *zookeeperConn) logRejection(code wire.Code, cause string) {
	sampler, _ := c.port.rejections.LoadOrStore(code, &zerolog.BurstSampler{Burst: rejectionLogBurst, Period: rejectionLogPeriod})
	log := c.log.Sample(sampler.(zerolog.Sampler))
	log.Warn().Stringer("client", c.socket.RemoteAddr()).Str("cause", cause).Msg("rejected a ZooKeeper client")
}

// logIdentity logs the IDs that ACLs are matched against, without password hashes. The command
// coxswain zookeeper try shows these lines.
func (c *zookeeperConn) logIdentity() {
	c.log.Debug().Func(func(e *zerolog.Event) {
		var ids []string
		for _, id := range c.proven.IDs {
			if id.Scheme == access.Digest {
				id.Name, _, _ = strings.Cut(id.Name, ":")
			}
			ids = append(ids, id.String())
		}
		e.Stringer("client", c.socket.RemoteAddr()).Strs("ids", ids).Bool("super", c.proven.Super)
	}).Msg("identified a ZooKeeper client")
}
