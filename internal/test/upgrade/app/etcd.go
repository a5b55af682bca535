package main

import (
	"context"
	"errors"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

type etcdSession struct {
	*clientv3.Client
	ttl   time.Duration
	lease *concurrency.Session // nil without a lock
}

func dialEtcd(_ context.Context, cfg *config) (session, error) {
	c, err := clientv3.New(clientv3.Config{Endpoints: cfg.Servers, TLS: cfg.tls})
	return &etcdSession{Client: c, ttl: cfg.sessionTimeout()}, err
}

func (s *etcdSession) read(ctx context.Context, path string) error {
	_, err := s.Get(ctx, path)
	return err
}

func (s *etcdSession) write(ctx context.Context, path string) error {
	_, err := s.Put(ctx, path, "")
	return err
}

func (s *etcdSession) watch(ctx context.Context, path string, handle func(event)) (func(), error) {
	watching, stop := context.WithCancel(context.Background())
	defer context.AfterFunc(ctx, stop)()
	responses := s.Watch(watching, path+"/", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	if first := <-responses; !first.Created || first.Canceled {
		return stop, errors.Join(errors.New("the watch was not created"), first.Err(), ctx.Err())
	}
	go func() {
		for response := range responses {
			if err := response.Err(); err != nil {
				handle(event{err: err})
			}
			for _, e := range response.Events {
				handle(event{path: string(e.Kv.Key), deleted: e.Type == clientv3.EventTypeDelete})
			}
		}
		handle(event{err: errors.New("closed")})
	}()
	return stop, nil
}

func (s *etcdSession) lock(ctx context.Context, name string) (func(context.Context) error, error) {
	lease, err := s.Grant(ctx, int64(s.ttl.Seconds()))
	if err != nil {
		return nil, err
	}
	if s.lease, err = concurrency.NewSession(s.Client, concurrency.WithLease(lease.ID)); err != nil {
		return nil, err
	}
	mutex := concurrency.NewMutex(s.lease, "/locks/"+name)
	return func(ctx context.Context) error {
		response, err := s.Txn(ctx).If(mutex.IsOwner()).Commit()
		if err == nil && !response.Succeeded {
			return errors.New("the lock was lost")
		}
		return err
	}, mutex.Lock(ctx)
}

func (s *etcdSession) close(context.Context) error {
	defer s.Close()
	if s.lease == nil {
		return nil
	}
	return s.lease.Close()
}
