package simulation

import (
	"context"
	"slices"

	"github.com/coxswain-io/coxswain/client"
)

// A movedSession is shared by two processes. The first writes through a follower that is cut off, and
// the second then takes the session to the leader. The follower learns of both from one snapshot.
type movedSession struct {
	*servers
	handover client.Handover
	first    *client.Client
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
	m := &movedSession{servers: r.servers, handover: handover.Lasting(), path: path, written: make(chan error, 1)}
	m.first, err = m.attach(ctx, n)
	return m, err
}

func (m *movedSession) attach(ctx context.Context, n *node) (*client.Client, error) {
	return m.dial(ctx, "client", client.Config{Servers: []string{m.clientAddr(n.slot)}, Handover: m.handover})
}

func (m *movedSession) startWrite(ctx context.Context) {
	go func() {
		_, _, err := m.first.Create(ctx, m.path, nil)
		m.written <- err
	}()
}

func (m *movedSession) move(ctx context.Context) error {
	// After a takeover, only Ping proves that the session is valid: see [client.Handover.Lasting].
	m.dialed = slices.DeleteFunc(m.dialed, func(c *client.Client) bool { return c == m.first })
	second, err := m.attach(ctx, m.leader)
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
		m.fail("P2: %s was created, but its client reports that it was not: %v", m.path, err)
	}
}
