package simulation

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
)

// Servers track how far back the history reaches separately for each namespace.
const namespace = "team"

var namespaceRoot = access.NamespacePath(namespace)

func createNamespace(ctx context.Context, c *client.Client) error {
	return admin.NamespacesOf(c).Create(ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: namespace}})
}

// tornEvents is the number of events in the transaction of tearEvents.
const tornEvents = 4

// resumeAt checks that a watch reports something when it resumes at n from before a change of path.
func (r *catchUpRun) resumeAt(ctx context.Context, n *node, path string, since client.Zxid) error {
	c, err := r.logInAt(ctx, n)
	if err != nil {
		return err
	}
	defer closeClient(c)
	w, err := c.AddWatch(ctx, path, client.Since(since))
	if err != nil {
		return err
	}
	defer w.Close()
	switch nextEvent(w.C()).Type {
	case client.EventGap:
		r.count("watch resumed across a snapshot")
	case 0:
		r.fail("P6: a watch on %s that resumes from %d reports neither its change nor a gap", path, since)
	}
	return nil
}

// tearEvents breaks a connection to n within the events of one transaction, and checks that all its
// watches fire. It uses new nodes below root.
func (r *catchUpRun) tearEvents(ctx context.Context, n *node, root string) error {
	tear := false
	c, err := client.Dial(ctx, client.Config{
		DisableRenewal: true,
		Servers:        []string{r.clientAddr(n.slot)}, SessionTimeout: sessionTimeout,
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := r.clients.Host("client").Dial(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return tearingConn{conn, r.world, &tear}, nil
		},
	})
	if err != nil {
		return err
	}
	defer closeClient(c)
	var creates, sets []client.Op
	var paths []string
	for i := range tornEvents {
		path := fmt.Sprint(root, "/torn-", i)
		paths, creates, sets = append(paths, path), append(creates, client.CreateOp(path, nil)), append(sets, client.SetOp(path, nil))
	}
	if _, err := c.Multi(ctx, creates...); err != nil {
		return err
	}
	watches := make([]*client.Watch, len(paths))
	for i, path := range paths {
		if _, err := c.Get(ctx, path, client.WithWatch(&watches[i])); err != nil {
			return err
		}
	}
	tear = true
	if _, err := r.writer.Multi(ctx, sets...); err != nil {
		return err
	}
	for i, w := range watches {
		select {
		case <-w.C():
		case <-time.After(sessionTimeout):
			r.fail("P6: the watch on %s has not fired after its connection broke", paths[i])
			return nil
		}
	}
	return nil
}

// tearingConn delivers only a part of the next read after tear is set, and then closes.
type tearingConn struct {
	net.Conn
	world *world
	tear  *bool
}

func (c tearingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n == 0 || !*c.tear {
		return n, err
	}
	*c.tear = false
	c.world.count("transaction's events torn")
	c.Close()
	return 1 + c.world.rng.IntN(n), nil
}
