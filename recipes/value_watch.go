package recipes

import (
	"context"

	"github.com/coxswain-io/coxswain/client"
)

// A ValueWatch tracks a [Value] and signals changes. It survives reconnects and session renewal
// ([client.Config].Renew). It runs a goroutine until it is closed or its client
// terminates.
//
// Updates arrive shortly after the write, in increasing version order. Rapid changes may be
// coalesced.
type ValueWatch[T any] struct {
	value  *Value[T]
	cancel context.CancelFunc
	ended  chan struct{} // closed when the goroutine has returned
	latest latest[valueStatus[T]]
}

// valueStatus is the mutable state of a [ValueWatch].
type valueStatus[T any] struct {
	state ValueState[T]
	err   error // why the watch has ended
}

// ValueState is the state of a [ValueWatch].
type ValueState[T any] struct {
	Value   T
	Version client.Zxid // 0 if unset; Value is then zero
	Err     error       // [ErrInvalid] if the data does not decode as T; Value is then zero
}

// Watch loads the current value and returns a watch that outlives ctx. Errors come from
// [client.Client.AddWatch] or [client.Client.Get].
func (v *Value[T]) Watch(ctx context.Context) (*ValueWatch[T], error) {
	events, err := v.node.c.AddWatch(ctx, v.node.path)
	if err != nil {
		return nil, failed("watch", v.node.path, err)
	}
	w := &ValueWatch[T]{value: v, ended: make(chan struct{})}
	if err := w.read(ctx, linearizable); err != nil {
		events.Close()
		return nil, failed("watch", v.node.path, err)
	}
	ctx, w.cancel = context.WithCancel(detach(ctx))
	go w.follow(ctx, nodeWatch{c: v.node.c, path: v.node.path, events: events})
	return w, nil
}

// State returns the latest value and a channel that is closed when it changes. Once the watch
// stops, the channel is always closed and [ValueWatch.Err] reports why. State does not block.
func (w *ValueWatch[T]) State() (ValueState[T], <-chan struct{}) {
	now, changed := w.latest.get()
	return now.state, changed
}

// Err returns nil while the watch is running, [ErrReleased] after [ValueWatch.Close], and otherwise
// the error that terminated the client or session.
func (w *ValueWatch[T]) Err() error { return w.latest.now().err }

// Close stops the watch and waits for its goroutine to exit. It may be called repeatedly.
func (w *ValueWatch[T]) Close() {
	w.cancel()
	<-w.ended
}

// follow publishes each new value until the watch ends. A local read suffices, because the server
// that sent an event has already applied the change.
func (w *ValueWatch[T]) follow(ctx context.Context, node nodeWatch) {
	defer close(w.ended)
	// Err must not report rejections, because it is how callers learn that the watch has stopped.
	err := node.readAfterEvents(ctx, func(client.Event) error { return w.read(ctx, local) }, func(error) {})
	last := w.latest.now()
	last.err = failed("watch", w.value.node.path, err)
	w.latest.amend(last)
	w.latest.end()
}

// read reads the value and publishes it if its version has changed.
func (w *ValueWatch[T]) read(ctx context.Context, level client.ReadOption) error {
	node, err := w.value.node.read(ctx, level)
	if err != nil {
		return err
	}
	var s ValueState[T]
	s.Value, s.Version, s.Err = w.value.decode(node, nil)
	if s.Version != w.latest.now().state.Version {
		w.latest.set(valueStatus[T]{state: s})
	}
	return nil
}
