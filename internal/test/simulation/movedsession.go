package simulation

import (
	"context"
	"slices"
	"sync"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/memnet"
)

// A movedSession is shared by two processes. The first writes through a follower that is cut off, and
// the second then takes the session to the leader. The follower learns of both from one snapshot.
type movedSession struct {
	*servers
	handover client.Handover
	first    *client.Client
	host     string // of first
	path     string
	written  chan error
}

// shareSession attaches the first process to n.
func (r *catchUpRun) shareSession(ctx context.Context, n *node, path string) (*movedSession, error) {
	opener, err := r.dialAt(ctx, n, 2*sessionTimeout)
	if err != nil {
		return nil, err
	}
	handover, err := opener.Export(ctx)
	opener.Detach()
	if err != nil {
		return nil, err
	}
	m := &movedSession{servers: r.servers, handover: handover.Lasting(), host: r.newClientHost(), path: path, written: make(chan error, 1)}
	m.first, err = m.attach(ctx, m.host, n)
	return m, err
}

func (m *movedSession) attach(ctx context.Context, host string, n *node) (*client.Client, error) {
	return m.dial(ctx, host, client.Config{Servers: []string{m.clientAddr(n.slot)}, Handover: m.handover})
}

func (m *movedSession) startWrite(ctx context.Context) {
	go func() {
		_, _, err := m.first.Create(ctx, m.path, nil)
		m.written <- err
	}()
}

// takeOver attaches the second process.
func (m *movedSession) takeOver(ctx context.Context) (*client.Client, error) {
	// After a takeover, only Ping proves that the session is valid: see [client.Handover.Lasting].
	m.dialed = slices.DeleteFunc(m.dialed, func(c *client.Client) bool { return c == m.first })
	return m.attach(ctx, "client", m.leader)
}

func (m *movedSession) move(ctx context.Context) error {
	second, err := m.takeOver(ctx)
	if err == nil {
		second.Detach()
	}
	return err
}

// check checks what the first process learns about its write.
func (m *movedSession) check() {
	err := <-m.written
	if err == nil || m.truth.st.Tree().Get(m.path) == nil {
		return
	}
	m.count("session moved after an unseen write")
	if client.NotApplied(err) {
		m.fail("P3: %s was created, but its client reports that it was not: %v", m.path, err)
	}
}

// loseSharedWrite loses a write of the first process. The second then makes another with the same
// sequence number, whose result the first must not take for its own.
func (r *catchUpRun) loseSharedWrite(ctx context.Context, n *node, path string) error {
	m, err := r.shareSession(ctx, n, path)
	if err != nil {
		return err
	}
	defer m.first.Detach()
	release := r.clients.stall(bothWays([]string{m.host}, hosts(n))...)
	var writing sync.WaitGroup
	writing.Go(func() { r.createOnce(ctx, m.first, path) })
	second, err := m.takeOver(ctx)
	if err == nil {
		r.createOnce(ctx, second, path+"-second")
		second.Detach()
	}
	r.clients.Cut(func(p memnet.Path) bool { return p.From == m.host || p.To == m.host })
	release()
	writing.Wait()
	if r.truth.st.Tree().Get(path) == nil {
		r.count("shared session's write lost")
	}
	return err
}
