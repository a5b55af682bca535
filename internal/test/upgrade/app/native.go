package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

type nativeSession struct {
	*client.Client
	steady bool
}

func dialNative(ctx context.Context, cfg *config) (session, error) {
	c, err := client.Dial(ctx, client.Config{Servers: cfg.Servers, TLS: cfg.tls, SessionTimeout: cfg.sessionTimeout()})
	return nativeSession{c, cfg.Steady}, err
}

func (s nativeSession) read(ctx context.Context, path string) error {
	_, err := s.Get(ctx, path)
	return err
}

func (s nativeSession) write(ctx context.Context, path string) error {
	_, _, err := s.Create(ctx, path, nil)
	return err
}

func (s nativeSession) watch(ctx context.Context, path string, handle func(event)) (func(), error) {
	w, err := s.AddWatch(ctx, path, client.Recursive())
	if err != nil {
		return nil, err
	}
	go func() {
		for e := range w.C() {
			if e.Type == client.EventGap {
				handle(event{err: errGap})
			}
			handle(event{path: e.Path, deleted: e.Type == client.EventDeleted})
		}
		handle(event{err: fmt.Errorf("closed: %v", w.Err())})
	}()
	return w.Close, nil
}

func (s nativeSession) lock(ctx context.Context, name string) (func(context.Context) error, error) {
	hold, err := recipes.NewLock(s.Client, "/locks/"+name).Acquire(ctx)
	_, changed := s.State()
	return func(ctx context.Context) error {
		select {
		case <-changed:
			if s.steady {
				return errors.New("the holder was suspended")
			}
		default:
		}
		_, err := hold.Commit(ctx, client.CheckOp("/"))
		return err
	}, err
}

func (s nativeSession) close(ctx context.Context) error { return s.Close(ctx) }
