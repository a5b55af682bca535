package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// fill creates nodes of each kind below /data, with several versions.
func (l *load) fill(ctx context.Context) (err error) {
	l.owner, err = client.Dial(ctx, client.Config{Servers: l.servers, SessionTimeout: time.Minute})
	if err != nil {
		return err
	}
	create := func(path string, opts ...client.CreateOption) {
		_, _, createErr := l.owner.Create(ctx, path, []byte("content of "+path), opts...)
		err = errors.Join(err, createErr)
	}
	create("/data")
	create("/data/often")
	create("/data/session", client.Ephemeral())
	create("/data/deleted")
	for i := range 20 {
		create("/data/number-", client.Sequential())
		create(fmt.Sprintf("/data/parent/%d/child", i), client.Parents())
		_, setErr := l.owner.Set(ctx, fmt.Sprintf("/data/parent/%d", i), []byte{byte(i)})
		err = errors.Join(err, setErr)
	}
	return errors.Join(err, l.owner.Delete(ctx, "/data/deleted"))
}

// growLog makes a few writes of size bytes each.
func (l *load) growLog(ctx context.Context, size int) error {
	for range 16 {
		if _, err := l.owner.Set(ctx, "/data/often", make([]byte, size)); err != nil {
			return err
		}
	}
	return nil
}

// nodes returns a line with the data and stat of path, and of each node below it.
func (l *load) nodes(ctx context.Context, path string) (string, error) {
	node, err := l.owner.Get(ctx, path)
	if err != nil {
		return "", err
	}
	lines := fmt.Sprintf("%s %.40q %+v\n", path, node.Data, node.Stat)
	children, _, err := l.owner.Children(ctx, path)
	if err != nil {
		return "", err
	}
	slices.Sort(children)
	for _, child := range children {
		below, err := l.nodes(ctx, path+"/"+child)
		if err != nil {
			return "", err
		}
		lines += below
	}
	return lines, nil
}

func (l *load) startWriters(ctx context.Context) (err error) {
	if _, _, err := l.owner.Create(ctx, "/load", nil); err != nil {
		return err
	}
	l.writers, err = process.StartWriters(ctx, l.servers, "/load", 8)
	return err
}

// awaitWrites waits until n more writes have been acknowledged.
func (l *load) awaitWrites(ctx context.Context, n int64) error {
	want := l.writers.Acknowledged() + n
	waiting, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	if testkit.Wait(waiting, func() bool { return l.writers.Acknowledged() >= want }) != nil {
		return fmt.Errorf("%d writes are missing: %v", want-l.writers.Acknowledged(), l.writers.Stop(ctx))
	}
	return nil
}

// stopWriters checks that no write was lost, and returns their number.
func (l *load) stopWriters(ctx context.Context) (string, error) {
	err := errors.Join(l.writers.Stop(ctx), l.owner.Close(ctx))
	return fmt.Sprint(l.writers.Acknowledged()), err
}
