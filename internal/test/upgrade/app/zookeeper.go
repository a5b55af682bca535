package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const notifyDeleted = 2

var openACL = []jute.ACL{{Perms: 31, Scheme: "world", ID: "anyone"}}

// zooKeeperSession pipelines requests on one connection. Go's ZooKeeper library lacks recursive
// watches, and would hide a refusal or an eviction by reconnecting.
type zooKeeperSession struct {
	socket net.Conn

	sending sync.Mutex // orders requests; held while writing
	xid     int32

	mu      sync.Mutex
	pending []chan error
	handle  func(event)
	err     error // why the connection has ended
}

func dialZooKeeper(ctx context.Context, cfg *config) (session, error) {
	dial := new(net.Dialer).DialContext
	if cfg.tls != nil {
		dial = (&tls.Dialer{Config: cfg.tls}).DialContext
	}
	socket, err := dial(ctx, "tcp", cfg.Servers[0])
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { socket.Close() })()
	request := jute.ConnectRequest{TimeoutMS: int32(cfg.sessionTimeout().Milliseconds()), Password: make([]byte, jute.PasswordBytes)}
	if _, err := socket.Write(jute.AppendConnectRequest(nil, &request)); err != nil {
		return nil, err
	}
	frames := wire.NewFrameReader(socket, wire.DiscardMax)
	if _, err := frames.Next(); err != nil {
		return nil, fmt.Errorf("refused: %w", err)
	}
	s := &zooKeeperSession{socket: socket, handle: func(event) {}}
	go s.receive(frames)
	go func() {
		for range time.Tick(cfg.sessionTimeout() / 3) {
			s.send(jute.Request{Op: jute.OpPing})
		}
	}()
	return s, nil
}

func (s *zooKeeperSession) receive(frames *wire.FrameReader) {
	var err error
	for err == nil {
		var body []byte
		if body, err = frames.Next(); err == nil {
			err = s.dispatch(body)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = fmt.Errorf("connection lost: %w", err)
	for _, response := range s.pending {
		response <- s.err
	}
	s.handle(event{err: s.err})
}

func (s *zooKeeperSession) dispatch(body []byte) error {
	header, rest, err := jute.DecodeReplyHeader(body)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if header.Xid == jute.XidNotification {
		n, err := jute.DecodeNotification(header, rest)
		s.handle(event{path: n.Path, deleted: n.Type == notifyDeleted, err: err})
		return nil
	}
	if header.Code != jute.CodeOK {
		s.pending[0] <- header.Code
	}
	close(s.pending[0])
	s.pending = s.pending[1:]
	return nil
}

func (s *zooKeeperSession) send(r jute.Request) <-chan error {
	s.sending.Lock()
	defer s.sending.Unlock()
	s.xid++
	r.Xid = s.xid
	if r.Op == jute.OpPing {
		r.Xid = jute.XidPing
	}
	response := make(chan error, 1)
	s.mu.Lock()
	if s.err != nil {
		response <- s.err
	}
	s.pending = append(s.pending, response)
	s.mu.Unlock()
	_, _ = s.socket.Write(jute.AppendRequest(nil, &r)) // receive reports a broken connection
	return response
}

func (s *zooKeeperSession) call(ctx context.Context, r jute.Request) error {
	select {
	case err := <-s.send(r):
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *zooKeeperSession) read(ctx context.Context, path string) error {
	return s.call(ctx, jute.Request{Op: jute.OpGetData, Path: path})
}

func (s *zooKeeperSession) write(ctx context.Context, path string) error {
	return s.call(ctx, jute.Request{Op: jute.OpCreate, Path: path, ACL: openACL})
}

// watch replaces the handler of earlier watches. Like most ZooKeeper programs, it never removes a
// watch from the server.
func (s *zooKeeperSession) watch(ctx context.Context, path string, handle func(event)) (func(), error) {
	s.mu.Lock()
	s.handle = handle
	s.mu.Unlock()
	return func() {}, s.call(ctx, jute.Request{Op: jute.OpAddWatch, Path: path, WatchMode: jute.WatchModeRecursive})
}

func (s *zooKeeperSession) lock(ctx context.Context, name string) (func(context.Context) error, error) {
	err := s.call(ctx, jute.Request{Op: jute.OpCreate, Path: "/" + name, ACL: openACL, Mode: znode.ModeEphemeral})
	return func(ctx context.Context) error { return s.read(ctx, "/"+name) }, err
}

func (s *zooKeeperSession) close(ctx context.Context) error {
	return s.call(ctx, jute.Request{Op: jute.OpCloseSession})
}
