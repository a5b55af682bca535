package transport

import (
	"bufio"
	"context"
	"fmt"
	"time"
)

// sideLinks holds one connection per server, separate from the Raft lanes, so that its traffic
// never waits for Raft messages or a disk. Connections are opened in the background. It is used by
// one goroutine at a time.
type sideLinks struct {
	t     *Transport
	ctx   context.Context // closes the connections
	peers map[uint64]*sidePeer
	frame []byte // reused send buffer
}

func (t *Transport) newSideLinks(ctx context.Context) sideLinks {
	return sideLinks{t: t, ctx: ctx, peers: make(map[uint64]*sidePeer)}
}

// sidePeer is one server's side connection. At most one of link and connecting is set.
type sidePeer struct {
	link       *sideLink
	connecting <-chan *sideLink // receives the link, or nil on failure
	pause      time.Duration    // minimum delay from the last failure to the next attempt
	failed     time.Time
}

type sideLink struct {
	*link
	addr   string
	frames frameReader
	used   time.Time
}

// Ready reports whether the member is connected. If not, it connects in the background.
func (s *sideLinks) Ready(id uint64, name string) bool {
	p := s.peers[id]
	if p == nil {
		p = new(sidePeer)
		s.peers[id] = p
	}
	select {
	case p.link = <-p.connecting:
		p.connecting = nil
		if p.link == nil {
			p.fail()
		}
	default:
	}
	if l := p.link; l != nil && (l.addr != s.t.cfg.Book.Addr(name) || l.level != s.t.cfg.Level() || time.Since(l.used) > sideIdleMax) {
		p.close()
	}
	if p.link == nil && p.connecting == nil && time.Since(p.failed) >= p.pause {
		p.connecting = s.connect(id, name)
	}
	return p.link != nil
}

func (p *sidePeer) fail() {
	p.pause, p.failed = min(max(2*p.pause, sidePauseMin), sidePauseMax), time.Now()
}

func (p *sidePeer) close() {
	abort(p.link.conn)
	p.link.close()
	p.link = nil
}

// failed closes the connection to a server and delays the next attempt.
func (s *sideLinks) failed(id uint64) {
	s.peers[id].close()
	s.peers[id].fail()
}

// closeAll closes all established connections.
func (s *sideLinks) closeAll() {
	for _, p := range s.peers {
		select {
		case p.link = <-p.connecting:
			p.connecting = nil
		default:
		}
		if p.link != nil {
			p.close()
		}
	}
}

// connect opens a side connection in the background, if the server's release supports them. It
// returns nil if the transport is closed.
func (s *sideLinks) connect(id uint64, name string) <-chan *sideLink {
	t := s.t
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil
	}
	made := make(chan *sideLink, 1)
	t.running.Go(func() {
		l, err := t.sideLink(s.ctx, id, t.cfg.Book.Addr(name))
		if err != nil {
			t.cfg.Log.Debug().Err(err).Uint64("server", id).Msg("side connection failed; falling back to Raft messages")
		}
		made <- l
	})
	return made
}

func (t *Transport) sideLink(ctx context.Context, id uint64, addr string) (*sideLink, error) {
	conn, err := t.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	unhook := context.AfterFunc(ctx, func() { conn.Close() })
	level := t.cfg.Level()
	answer, err := t.meet(conn, level)
	switch {
	case err != nil:
	case !answer.Runs(id, t.cfg.Cluster):
		err = fmt.Errorf("server %d of cluster %q at %s is not the expected peer, or is still starting", answer.Replica, answer.Cluster, addr)
	default:
		return &sideLink{&link{conn: conn, unhook: unhook, level: level, stall: frameTimeout}, addr, frameReader{r: bufio.NewReaderSize(conn, queryBytesMax)}, time.Now()}, nil
	}
	unhook()
	conn.Close()
	return nil, err
}
