//go:build interop

package etcdpeer

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

const (
	requestEvery = 300 * time.Millisecond
	// callTimeout outlasts every fault, so that servers and client libraries decide each outcome.
	callTimeout = 20 * time.Second
	leaseTTL    = 20 // seconds
)

var errLeaseLost = errors.New("the lease has expired")

// client is the etcd library of an application.
type client interface {
	logIn(context.Context) error
	put(ctx context.Context, key string) error
	get(ctx context.Context, key string) error
	renew(ctx context.Context, lease int64) error
	lock(ctx context.Context, name string, lease int64) error
	// watch returns once the watch is created.
	watch(ctx context.Context, prefix string) (eventSource, error)
}

type eventSource func() ([]*clientv3.Event, error)

// goClient is a [client] that retries and knows all servers.
type goClient struct{ *clientv3.Client }

func errorOf[T any](_ T, err error) error { return err }

func (c goClient) logIn(ctx context.Context) error {
	return errorOf(c.Authenticate(ctx, c.Username, c.Password))
}

func (c goClient) put(ctx context.Context, key string) error { return errorOf(c.Put(ctx, key, "")) }
func (c goClient) get(ctx context.Context, key string) error { return errorOf(c.Get(ctx, key)) }

func (c goClient) renew(ctx context.Context, lease int64) error {
	return errorOf(c.KeepAliveOnce(ctx, clientv3.LeaseID(lease)))
}

func (c goClient) lock(ctx context.Context, name string, lease int64) error {
	session, err := concurrency.NewSession(c.Client, concurrency.WithLease(clientv3.LeaseID(lease)))
	if err != nil {
		return err
	}
	err = concurrency.NewMutex(session, name).Lock(ctx)
	select {
	case <-session.Done():
		return errLeaseLost
	default:
		return err
	}
}

func (c goClient) watch(ctx context.Context, prefix string) (eventSource, error) {
	responses := c.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	events := func() ([]*clientv3.Event, error) {
		r, open := <-responses
		if !open {
			return nil, errors.New("the watch channel was closed")
		}
		return r.Events, r.Err()
	}
	return events, errorOf(events())
}

// application writes keys, watches them, renews a lease and waits for a lock. It records the errors
// that it sees, and fails the test if a guarantee is broken.
type application struct {
	t        *testing.T
	client   client
	root     *clientv3.Client // used only while the cluster is healthy
	keys     string           // prefix
	lockName string
	lease    int64

	requests, streams         sync.WaitGroup
	stopRequests, stopStreams context.CancelFunc
	watched                   []string

	mu           sync.Mutex
	failures     map[string][]error // by activity
	acknowledged []string
	released     bool // the lock's holder has released it
}

func startApplication(t *testing.T, c client, root *clientv3.Client) *application {
	a := &application{t: t, client: c, root: root, keys: rand.Text() + "/", lockName: rand.Text(), failures: map[string][]error{}}
	ctx, stopStreams := context.WithCancel(t.Context())
	requesting, stopRequests := context.WithCancel(ctx)
	a.stopStreams, a.stopRequests = stopStreams, stopRequests
	a.lease = int64(retry(t, func() (*clientv3.LeaseGrantResponse, error) { return root.Grant(ctx, leaseTTL) }).ID)
	retry(t, func() (any, error) { return root.Put(ctx, a.lockName+"/holder", "") })
	retry(t, func() (any, error) { return nil, c.logIn(ctx) })
	events := retry(t, func() (eventSource, error) { return c.watch(ctx, a.keys) })
	a.streams.Go(func() { a.record("watch", a.follow(events)) })
	a.streams.Go(func() { a.record("lock", a.awaitLock(ctx)) })
	testkit.Eventually(t, "the lock has a waiter", func() bool { return len(a.list(a.lockName)) == 2 })
	a.requests.Go(func() {
		for sleep.For(requesting, requestEvery) == nil {
			a.request("writes", a.write)
			a.request("reads", func(ctx context.Context) error { return c.get(ctx, a.keys) })
			a.request("renewals", a.renew)
			a.request("logins", c.logIn)
			a.request("new watches", func(ctx context.Context) error { return errorOf(c.watch(ctx, "quiet")) })
		}
	})
	return a
}

// request does not wait for the response, so that requests arrive in every phase of a fault.
func (a *application) request(activity string, call func(context.Context) error) {
	a.requests.Go(func() {
		ctx, cancel := context.WithTimeout(a.t.Context(), callTimeout)
		defer cancel()
		a.record(activity, call(ctx))
	})
}

func (a *application) record(activity string, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err != nil {
		a.failures[activity] = append(a.failures[activity], err)
	}
}

func (a *application) renew(ctx context.Context) error { return a.client.renew(ctx, a.lease) }

func (a *application) write(ctx context.Context) error {
	key := a.keys + rand.Text()
	if err := a.client.put(ctx, key); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.acknowledged = append(a.acknowledged, key)
	return nil
}

func (a *application) follow(next eventSource) error {
	for {
		events, err := next()
		if err != nil {
			return err
		}
		for _, e := range events {
			a.watched = append(a.watched, string(e.Kv.Key))
			if string(e.Kv.Key) == a.keys+"end" {
				return nil
			}
		}
	}
}

func (a *application) awaitLock(ctx context.Context) error {
	err := a.client.lock(ctx, a.lockName, a.lease)
	a.mu.Lock()
	defer a.mu.Unlock()
	if err == nil && !a.released {
		a.t.Error("the lock has two holders")
	}
	return err
}

// list returns the keys with a prefix in the order of their creation.
func (a *application) list(prefix string) (keys []string) {
	r := retry(a.t, func() (*clientv3.GetResponse, error) {
		return a.root.Get(a.t.Context(), prefix, clientv3.WithPrefix(), clientv3.WithSort(clientv3.SortByCreateRevision, clientv3.SortAscend))
	})
	for _, kv := range r.Kvs {
		keys = append(keys, string(kv.Key))
	}
	return keys
}

// finish stops the application after the cluster has recovered.
func (a *application) finish() {
	t := a.t
	a.stopRequests()
	a.request("lease", a.renew)
	a.mu.Lock()
	a.released = true
	a.mu.Unlock()
	retry(t, func() (any, error) { return a.root.Delete(t.Context(), a.lockName+"/holder") })
	a.requests.Wait()
	retry(t, func() (any, error) { return a.root.Put(t.Context(), a.keys+"end", "") })
	defer time.AfterFunc(callTimeout, a.stopStreams).Stop()
	a.streams.Wait()
	a.stopStreams()

	stored := a.list(a.keys)
	for _, key := range a.acknowledged {
		if !slices.Contains(stored, key) {
			t.Errorf("the acknowledged write of %s is lost", key)
		}
	}
	if !slices.Equal(a.watched, stored[:min(len(stored), len(a.watched))]) {
		t.Errorf("the watch reported %q, but the writes were %q", a.watched, stored)
	}
}

// retry is for the test's own requests, whose errors are not compared.
func retry[T any](t *testing.T, call func() (T, error)) (result T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var err error
	expired := testkit.Wait(ctx, func() bool {
		result, err = call()
		return err == nil
	})
	if expired != nil {
		t.Fatal(cmp.Or(err, expired))
	}
	return result
}
