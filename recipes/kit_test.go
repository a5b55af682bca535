package recipes_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// Examples, benchmarks and tests that never wait for a timer share one real-time server, on which
// each has its own tree. The other tests run on virtual time: through onVirtualServer, or on their
// own cluster if they inject faults.

var (
	sharedAddr string
	scratch    string // a directory, gone after the tests
	trees      atomic.Int64
	virtual    sync.Map // *testing.T to its *servertest.Cluster
)

func TestMain(m *testing.M) { os.Exit(runTests(m)) }

func runTests(m *testing.M) (status int) {
	if os.Getenv(holderVariable) != "" {
		return runHolder() // this process is one of those that TestLockCheck starts
	}
	dir, err := os.MkdirTemp("", "recipes")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	addrs, err := ports.Free(1)
	if err != nil {
		panic(err)
	}
	log := zerolog.Nop()
	s, err := server.Start(server.Config{DataDir: filepath.Join(dir, "data"), ClientAddr: "127.0.0.1:0", RaftAddr: addrs[0], Log: &log})
	if err != nil {
		panic(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := s.Ready(ctx); err != nil {
		panic(err)
	}
	sharedAddr, scratch = s.ClientAddr(), dir
	status = m.Run()
	if err := s.Close(); err != nil {
		panic(err)
	}
	return status
}

// onVirtualServer runs f in a bubble, with a server of its own in place of the shared one.
func onVirtualServer(t *testing.T, f func(*testing.T)) {
	bubble.Test(t, func(t *testing.T) {
		virtual.Store(t, servertest.StartVirtual(t, 1))
		defer virtual.Delete(t)
		f(t)
	})
}

// wrapConns makes a client pass each new connection through wrap.
func wrapConns(wrap func(net.Conn) net.Conn) func(*client.Config) {
	return func(c *client.Config) {
		dial := c.DialContext
		if dial == nil {
			dial = new(net.Dialer).DialContext
		}
		c.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := dial(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return wrap(conn), nil
		}
	}
}

// dial opens a client of the test's server, with a session of its own, that sees the whole tree.
func dial(t testing.TB, change ...func(*client.Config)) *client.Client {
	t.Helper()
	config := client.Config{Servers: []string{sharedAddr}, Name: t.Name()}
	if own, ok := virtual.Load(t); ok {
		cluster := own.(*servertest.Cluster)
		config.Servers, config.DialContext = cluster.Addrs(), cluster.DialContext
	}
	for _, f := range change {
		f(&config)
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	c, err := client.Dial(ctx, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		if err := c.Close(ctx); err != nil {
			t.Error(err)
		}
	})
	return c
}

// tree is a path of the test's own, without a node at it.
func tree(t testing.TB) string {
	name := strings.NewReplacer("/", "-", " ", "-").Replace(t.Name())
	return fmt.Sprintf("/%s-%d", name, trees.Add(1))
}

// view is a client with a session of its own that sees the tree at root, which must be there for recipes that make no parents.
func view(t testing.TB, root string, change ...func(*client.Config)) *client.Client {
	t.Helper()
	c, err := dial(t, change...).Chroot(root)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// exampleClient is a client for an example, whose paths are below a root of its own. The function closes it.
func exampleClient() (*client.Client, func()) {
	ctx := context.Background()
	c, err := client.Dial(ctx, client.Config{Servers: []string{sharedAddr}, Name: "example"})
	if err != nil {
		panic(err)
	}
	root := fmt.Sprintf("/example-%d", trees.Add(1))
	if _, _, err := c.Create(ctx, root, nil); err != nil {
		panic(err)
	}
	v, err := c.Chroot(root)
	if err != nil {
		panic(err)
	}
	return v, func() {
		if err := c.Close(ctx); err != nil {
			panic(err)
		}
	}
}

// patience is how long a step that should succeed may take before a test fails. It costs nothing on a machine with time to spare, and the
// race detector on a busy one needs it.
const patience = 2 * time.Minute

// within is a context for one step of a test: it ends the test's waiting when something does not happen.
func within(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

// done fails the test if c is not closed in time.
func done(t testing.TB, what string, c <-chan struct{}) {
	t.Helper()
	select {
	case <-c:
	case <-time.After(patience):
		t.Fatalf("%s: not within %v", what, patience)
	}
}
