package contract

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
)

// etcdClient is etcd's own Go client, with a lease as its session.
type etcdClient struct {
	client  *clientv3.Client
	ttl     int
	session *concurrency.Session // nil until it is needed
}

func dialEtcd(ctx context.Context, d *Deployment, o Options) (Client, error) {
	user, _, _ := strings.Cut(o.Token.Reveal(), ":")
	config := clientv3.Config{
		TLS: d.tls, Username: user, Password: o.Token.Reveal(), Logger: zap.NewNop(),
		DialTimeout: attemptTimeout, DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: attemptTimeout,
		DialOptions: []grpc.DialOption{grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{BaseDelay: pollInterval, Multiplier: 2, MaxDelay: time.Second}, MinConnectTimeout: attemptTimeout,
		})},
	}
	for _, e := range o.Endpoints {
		config.Endpoints = append(config.Endpoints, "https://"+e.Etcd)
	}
	c := &etcdClient{ttl: int(o.TTL.Seconds())}
	return c, retryEtcd(ctx, func(context.Context) (err error) {
		c.client, err = clientv3.New(config)
		return err
	})
}

// retryEtcd repeats an idempotent request while servers are unavailable or silent.
func retryEtcd(ctx context.Context, request func(context.Context) error) error {
	for {
		attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
		err := request(attempt)
		cancel()
		code := status.Code(err)
		if known, ok := errors.AsType[rpctypes.EtcdError](err); ok {
			code = known.Code()
		}
		if code != codes.Unavailable && code != codes.DeadlineExceeded && !errors.Is(err, context.DeadlineExceeded) || !pause(ctx, pollInterval) {
			return etcdError(err)
		}
	}
}

func etcdError(err error) error {
	for _, denied := range []error{rpctypes.ErrPermissionDenied, rpctypes.ErrAuthFailed, rpctypes.ErrInvalidAuthToken, rpctypes.ErrUserEmpty} {
		if err != nil && strings.HasSuffix(err.Error(), denied.Error()) { // a watch has only the text
			return errors.Join(ErrDenied, err)
		}
	}
	return err
}

// etcdKey returns the key of a node below KeysRoot. Any other path is a key as it is.
func etcdKey(path string) string {
	if name, ok := strings.CutPrefix(path, KeysRoot+"/"); ok {
		key, _ := keyspace.AppendKey(nil, name)
		return string(key)
	}
	return path
}

func etcdPath(key string) string { return KeysRoot + "/" + keyspace.Name(key) }

func etcdStat(kv *mvccpb.KeyValue) client.Stat {
	created := client.Zxid(kv.CreateRevision)
	return client.Stat{Czxid: created, Pzxid: created, Mzxid: client.Zxid(kv.ModRevision), Version: kv.Version - 1, DataLength: int64(len(kv.Value))}
}

func (c *etcdClient) get(ctx context.Context, key string, options ...clientv3.OpOption) (found []*mvccpb.KeyValue, err error) {
	err = retryEtcd(ctx, func(ctx context.Context) error {
		response, err := c.client.Get(ctx, key, options...)
		if err == nil {
			found = response.Kvs
		}
		return err
	})
	return found, err
}

func (c *etcdClient) Get(ctx context.Context, path string) (client.Node, error) {
	found, err := c.get(ctx, etcdKey(path))
	if len(found) == 0 {
		return client.Node{}, cmp.Or(err, ErrRejected)
	}
	return client.Node{Data: found[0].Value, Stat: etcdStat(found[0])}, nil
}

func (c *etcdClient) Set(ctx context.Context, path, data string, g Guard) (client.Stat, error) {
	key := etcdKey(path)
	var conditions []clientv3.Cmp
	if strings.HasPrefix(path, KeysRoot) { // like a set, it must not create the node
		conditions = append(conditions, clientv3.Compare(clientv3.Version(key), ">", 0))
	}
	if g.Version != nil {
		conditions = append(conditions, clientv3.Compare(clientv3.Version(key), "=", *g.Version+1))
	}
	if g.Hold != nil {
		conditions = append(conditions, owns(*g.Hold))
	}
	ctx, cancel := context.WithTimeout(ctx, 4*attemptTimeout)
	defer cancel()
	response, err := c.client.Txn(ctx).If(conditions...).Then(clientv3.OpPut(key, data), clientv3.OpGet(key)).Commit()
	if err != nil || !response.Succeeded {
		return client.Stat{}, cmp.Or(etcdError(err), ErrRejected)
	}
	return etcdStat(response.Responses[1].GetResponseRange().Kvs[0]), nil
}

func owns(h Hold) clientv3.Cmp {
	return clientv3.Compare(clientv3.CreateRevision(etcdKey(h.Node)), "=", int64(h.Fence))
}

// open starts the session, unless it has been started.
func (c *etcdClient) open(ctx context.Context) error {
	if c.session != nil {
		return nil
	}
	return retryEtcd(ctx, func(ctx context.Context) error {
		lease, err := c.client.Grant(ctx, int64(c.ttl))
		if err == nil {
			c.session, err = concurrency.NewSession(c.client, concurrency.WithLease(lease.ID), concurrency.WithTTL(c.ttl))
		}
		return err
	})
}

func (c *etcdClient) CreateEphemeral(ctx context.Context, path string) error {
	if err := c.open(ctx); err != nil {
		return err
	}
	_, err := c.client.Put(ctx, etcdKey(path), "", clientv3.WithLease(c.session.Lease()))
	return etcdError(err)
}

func (c *etcdClient) Lock(ctx context.Context, path string, wait time.Duration) (Hold, error) {
	return c.acquire(ctx, wait, func(ctx context.Context) (string, error) {
		mutex := concurrency.NewMutex(c.session, path)
		err := mutex.Lock(ctx)
		return mutex.Key(), err
	})
}

func (c *etcdClient) Campaign(ctx context.Context, path, value string, wait time.Duration) (Hold, error) {
	return c.acquire(ctx, wait, func(ctx context.Context) (string, error) {
		election := concurrency.NewElection(c.session, path)
		err := election.Campaign(ctx, value)
		return election.Key(), err
	})
}

func (c *etcdClient) acquire(ctx context.Context, wait time.Duration, recipe func(context.Context) (key string, _ error)) (Hold, error) {
	if err := c.open(ctx); err != nil {
		return Hold{}, err
	}
	waitCtx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	// The recipes withdraw without a deadline, which only closing the client ends.
	defer time.AfterFunc(wait+4*attemptTimeout, func() { c.client.Close() }).Stop()
	key, err := recipe(waitCtx)
	if err != nil && waitCtx.Err() != nil && ctx.Err() == nil {
		return Hold{}, ErrHeld
	} else if err != nil {
		return Hold{}, etcdError(err)
	}
	node, err := c.Get(ctx, etcdPath(key))
	return Hold{etcdPath(key), node.Stat.Czxid}, err
}

func (c *etcdClient) Release(ctx context.Context, hold Hold) error {
	return retryEtcd(ctx, func(ctx context.Context) error {
		_, err := c.client.Txn(ctx).If(owns(hold)).Then(clientv3.OpDelete(etcdKey(hold.Node))).Commit()
		return err
	})
}

func (c *etcdClient) Holders(ctx context.Context, path string) (nodes []string, err error) {
	first, err := c.get(ctx, path+"/", clientv3.WithFirstCreate()...)
	for _, kv := range first {
		nodes = append(nodes, etcdPath(string(kv.Key)))
	}
	return nodes, err
}

func (c *etcdClient) Leader(ctx context.Context, path string) (string, error) {
	first, err := c.get(ctx, path+"/", clientv3.WithFirstCreate()...)
	if len(first) == 0 {
		return "", err
	}
	return string(first[0].Value), nil
}

func (c *etcdClient) Watch(ctx context.Context, path string, since client.Zxid, report func(client.Event)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for compacted := true; compacted; {
		compacted = false
		for response := range c.client.Watch(ctx, etcdKey(path), clientv3.WithRev(int64(since+1))) {
			if compacted = response.CompactRevision != 0; compacted {
				gap := client.Event{Type: client.EventGap, Path: path, From: since, Zxid: client.Zxid(response.CompactRevision - 1)}
				report(gap)
				since = gap.Zxid
			} else if err := response.Err(); err != nil {
				return etcdError(err)
			}
			for _, e := range response.Events {
				event := client.Event{Type: client.EventDataChanged, Path: path, Zxid: client.Zxid(e.Kv.ModRevision)}
				if e.Type == clientv3.EventTypeDelete {
					event.Type = client.EventDeleted
				} else if e.IsCreate() {
					event.Type = client.EventCreated
				}
				report(event)
				since = event.Zxid
			}
		}
	}
	return cmp.Or(ctx.Err(), errors.New("the watch was closed"))
}

func (c *etcdClient) Renew(ctx context.Context) error {
	if err := c.open(ctx); err != nil {
		return err
	}
	return retryEtcd(ctx, func(ctx context.Context) error {
		_, err := c.client.KeepAliveOnce(ctx, c.session.Lease())
		return err
	})
}

// outlast attaches a key to a new lease, renews that once after idle, and waits until the key is
// gone. It returns the time since the last acknowledged grant or renewal was sent.
func (c *etcdClient) outlast(ctx context.Context, ttl time.Duration, idle func()) (time.Duration, error) {
	attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	key, sent := rand.Text(), time.Now()
	lease, err := c.client.Grant(attempt, int64(ttl.Seconds()))
	if err == nil {
		_, err = c.client.Put(attempt, key, "", clientv3.WithLease(lease.ID))
	}
	if err != nil {
		return 0, etcdError(err)
	}
	idle()
	renewing := time.Now()
	if _, err := c.client.KeepAliveOnce(attempt, lease.ID); err == nil {
		sent = renewing
	}
	for pause(ctx, pollInterval) {
		if found, err := c.get(ctx, key); len(found) == 0 {
			return time.Since(sent), err
		}
	}
	return 0, ctx.Err()
}

func (c *etcdClient) Close(ctx context.Context) error {
	defer c.client.Close()
	if c.session == nil {
		return nil
	}
	c.session.Orphan()
	_, err := c.client.Revoke(ctx, c.session.Lease())
	return etcdError(err)
}
