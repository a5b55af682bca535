package mirror

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/coxswain-io/coxswain/client"
)

// holderTimeout is the session timeout or lease TTL of every holder.
const holderTimeout = 4 * time.Second

// A protocolClient uses one cluster over one protocol. Its names are disjoint from other protocols'.
type protocolClient interface {
	write(ctx context.Context, name string) error
	exists(ctx context.Context, name string) error

	// tryLock takes the lock in a new session or lease. Even after a failure, release must be called.
	tryLock(ctx context.Context) (renew func(context.Context) error, release func(context.Context), err error)
}

var protocols = map[string]func(t *testing.T, addrs []string) protocolClient{
	"native": func(t *testing.T, addrs []string) protocolClient {
		return nativeClient{dial(t, client.Config{Servers: addrs}), addrs}
	},
	"zookeeper": func(t *testing.T, addrs []string) protocolClient {
		c, err := dialZooKeeper(addrs)
		must(t, err)
		t.Cleanup(c.Close)
		return zooKeeperClient{c, addrs}
	},
	"etcd": func(t *testing.T, addrs []string) protocolClient {
		c, err := clientv3.New(clientv3.Config{Endpoints: addrs, Logger: zap.NewNop()})
		must(t, err)
		t.Cleanup(func() { _ = c.Close() })
		return etcdClient{c}
	},
	"http": func(_ *testing.T, addrs []string) protocolClient { return httpClient(addrs[0]) },
}

type nativeClient struct {
	*client.Client
	addrs []string
}

func (c nativeClient) write(ctx context.Context, name string) error {
	_, _, err := c.Create(ctx, "/native-"+name, nil)
	return err
}

func (c nativeClient) exists(ctx context.Context, name string) error {
	_, err := c.Get(ctx, "/native-"+name)
	return err
}

func (c nativeClient) tryLock(ctx context.Context) (func(context.Context) error, func(context.Context), error) {
	s, err := client.Dial(ctx, client.Config{Servers: c.addrs, SessionTimeout: holderTimeout})
	if err != nil {
		return nil, func(context.Context) {}, err
	}
	_, _, err = s.Create(ctx, "/native-lock", nil, client.Ephemeral())
	renew := func(ctx context.Context) error { _, err := s.Get(ctx, "/native-lock"); return err }
	return renew, func(ctx context.Context) { _ = s.Close(ctx) }, err
}

type zooKeeperClient struct {
	*zk.Conn
	addrs []string
}

func dialZooKeeper(addrs []string) (*zk.Conn, error) {
	c, _, err := zk.Connect(addrs, holderTimeout, zk.WithLogger(log.New(io.Discard, "", 0)))
	return c, err
}

func (c zooKeeperClient) write(_ context.Context, name string) error {
	_, err := c.Create("/zookeeper-"+name, nil, 0, zk.WorldACL(zk.PermAll))
	return err
}

func (c zooKeeperClient) exists(_ context.Context, name string) error {
	_, _, err := c.Get("/zookeeper-" + name)
	return err
}

func (c zooKeeperClient) tryLock(context.Context) (func(context.Context) error, func(context.Context), error) {
	s, err := dialZooKeeper(c.addrs)
	if err != nil {
		return nil, func(context.Context) {}, err
	}
	_, err = s.Create("/zookeeper-lock", nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll))
	renew := func(context.Context) error { _, _, err := s.Get("/zookeeper-lock"); return err }
	return renew, func(context.Context) { s.Close() }, err
}

type etcdClient struct{ *clientv3.Client }

func (c etcdClient) write(ctx context.Context, name string) error {
	_, err := c.Put(ctx, name, "")
	return err
}

func (c etcdClient) exists(ctx context.Context, name string) error {
	r, err := c.Get(ctx, name)
	if err == nil && r.Count == 0 {
		return errors.New("no such key")
	}
	return err
}

func (c etcdClient) tryLock(ctx context.Context) (func(context.Context) error, func(context.Context), error) {
	lease, err := c.Grant(ctx, int64(holderTimeout/time.Second))
	if err != nil {
		return nil, func(context.Context) {}, err
	}
	r, err := c.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision("lock"), "=", 0)).Then(clientv3.OpPut("lock", "", clientv3.WithLease(lease.ID))).Commit()
	if err == nil && !r.Succeeded {
		err = errors.New("the lock is held")
	}
	renew := func(ctx context.Context) error { _, err := c.KeepAliveOnce(ctx, lease.ID); return err }
	return renew, func(ctx context.Context) { _, _ = c.Revoke(ctx, lease.ID) }, err
}

type httpClient string

func (c httpClient) do(ctx context.Context, method, route, session string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+string(c)+"/v1/"+route, nil)
	if err != nil {
		return "", err
	}
	if session != "" {
		request.Header.Set("Coxswain-Session", session)
	}
	if strings.HasPrefix(route, "sessions") {
		request.Header.Set("Accept", "text/plain")
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode >= 300 {
		return "", fmt.Errorf("%s: %s", response.Status, body)
	}
	return strings.TrimSpace(string(body)), err
}

func (c httpClient) write(ctx context.Context, name string) error {
	_, err := c.do(ctx, http.MethodPost, "nodes/http-"+name, "")
	return err
}

func (c httpClient) exists(ctx context.Context, name string) error {
	_, err := c.do(ctx, http.MethodGet, "nodes/http-"+name, "")
	return err
}

func (c httpClient) tryLock(ctx context.Context) (func(context.Context) error, func(context.Context), error) {
	session, err := c.do(ctx, http.MethodPost, fmt.Sprint("sessions?renew=requests&ttl=", holderTimeout), "")
	if err != nil {
		return nil, func(context.Context) {}, err
	}
	_, err = c.do(ctx, http.MethodPost, "locks/http", session)
	renew := func(ctx context.Context) error { _, err := c.do(ctx, http.MethodPut, "session", session); return err }
	return renew, func(ctx context.Context) { _, _ = c.do(ctx, http.MethodDelete, "session", session) }, err
}
