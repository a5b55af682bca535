package recipes

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"

	"github.com/coxswain-io/coxswain/client"
)

// A ConfigWatch tracks the latest valid value of a [Config] and signals changes. It runs a
// goroutine until [ConfigWatch.Close] or until its client terminates. It is safe for concurrent
// use.
type ConfigWatch[T any] struct {
	config *Config[T]
	ctx    context.Context // canceled by Close
	cancel context.CancelFunc
	follow sync.WaitGroup // waits for the goroutine

	seen   client.Zxid             // zxid of the latest read; owned by the run goroutine
	schema *client.PersistentWatch // nil while there is no schema; owned like seen
	latest latest[configStatus[T]]
	done   chan struct{} // closed when the watch stops
}

// configStatus is the mutable state of a [ConfigWatch].
type configStatus[T any] struct {
	value Versioned[T]
	err   error // why value is out of date, or nil
}

// Watch loads the current value and returns a watch that outlives ctx. If the value is invalid, the
// watch starts from the latest valid version in the history, so that a restarted process agrees
// with its peers. A missing value is not an error. Errors come from [client.Client.AddWatch] or the
// initial reads.
func (cf *Config[T]) Watch(ctx context.Context) (*ConfigWatch[T], error) {
	events, err := cf.c.AddWatch(ctx, cf.path)
	if err != nil {
		return nil, failed("watch", cf.path, err)
	}
	w := &ConfigWatch[T]{config: cf, done: make(chan struct{})}
	if err := w.look(ctx, linearizable); err != nil {
		events.Close()
		w.closeSchema()
		return nil, failed("watch", cf.path, err)
	}
	w.ctx, w.cancel = context.WithCancel(detach(ctx))
	w.follow.Go(func() { w.run(nodeWatch{c: cf.c, path: cf.path, events: events, also: w.schemaEvents}) })
	return w, nil
}

// Value returns the latest valid value and a channel that is closed when the value or
// [ConfigWatch.Err] changes or the watch stops. A channel obtained after the watch stops is never
// closed, so also select on [ConfigWatch.Done]. Value does not block.
//
// To detect a new value, compare Zxid, which is 0 until the first value and only increases. Version
// numbers can repeat; see [Config]. Rapid changes may be coalesced. The value is shared between
// callers and must not be modified.
func (w *ConfigWatch[T]) Value() (Versioned[T], <-chan struct{}) {
	now, changed := w.latest.get()
	return now.value, changed
}

// Err returns nil while the value is up to date. Otherwise it returns one of the following,
// possibly wrapped:
//
//   - [ErrInvalid] if another program wrote an invalid value;
//   - [ErrNoVersion] if the value is unset or was deleted;
//   - the error from a rejected read or watch, which is being retried;
//   - once the watch has stopped, [ErrReleased] after [ConfigWatch.Close], [client.ErrClosed] if
//     the client was closed, or [client.ErrSessionExpired].
//
// The last valid value remains available.
func (w *ConfigWatch[T]) Err() error { return w.latest.now().err }

// Done returns a channel that is closed when the watch stops.
func (w *ConfigWatch[T]) Done() <-chan struct{} { return w.done }

// Close stops the watch and waits for its goroutine to exit.
func (w *ConfigWatch[T]) Close() {
	w.cancel()
	w.follow.Wait()
}

// run publishes each new value until the watch ends.
func (w *ConfigWatch[T]) run(node nodeWatch) {
	err := node.readAfterEvents(w.ctx,
		func(newest client.Event) error { return w.look(w.ctx, client.AtLeast(max(newest.Zxid, w.seen))) },
		func(err error) { w.show(Versioned[T]{}, failed("watch", node.path, err)) })
	w.cancel()
	w.closeSchema()
	last := w.latest.now()
	last.err = failed("watch", w.config.path, err)
	w.latest.amend(last)
	close(w.done) // close first, so that the readers woken below see it closed
	w.latest.set(last)
}

// look reads the config and publishes what it finds.
func (w *ConfigWatch[T]) look(ctx context.Context, fresh client.ReadOption) error {
	cf := w.config
	r, err := readRevision(ctx, cf.c, cf.path, fresh)
	if err != nil {
		return err
	}
	// Watch the schema only if there is one, so that other configs cost nothing.
	if r.schema == nil {
		w.closeSchema()
	} else if w.schema == nil || w.schema.Err() != nil {
		w.closeSchema()
		if w.schema, err = cf.c.AddWatch(ctx, schemaPath(cf.path)); err != nil {
			return err
		}
		return w.look(ctx, client.AtLeast(r.zxid)) // it may have changed before the watch was set
	}
	w.seen = r.zxid
	v, wrong := cf.versioned(ctx, r)
	switch {
	case errors.Is(wrong, ErrInvalid), errors.Is(wrong, ErrNoVersion): // an emptied node keeps its history
		if v, err = w.lastGood(ctx, &r); err != nil {
			return err
		}
	case wrong != nil:
		return wrong
	}
	w.show(v, failed("watch", cf.path, wrong))
	return nil
}

func (w *ConfigWatch[T]) schemaEvents() <-chan client.Event {
	if w.schema == nil {
		return nil
	}
	return w.schema.C()
}

func (w *ConfigWatch[T]) closeSchema() {
	if w.schema != nil {
		w.schema.Close()
		w.schema = nil
	}
}

// lastGood returns the newest valid version in r's history if that is newer than the published
// value, and otherwise version 0. A running watch needs it too, because it may have skipped a valid
// version that was overwritten at once.
func (w *ConfigWatch[T]) lastGood(ctx context.Context, r *revision) (Versioned[T], error) {
	cf, published := w.config, w.latest.now().value.Zxid
	for _, number := range slices.Backward(r.kept) {
		e, err := readVersion(ctx, cf.c, cf.path, number)
		if errors.Is(err, ErrNoVersion) || err == nil && e.stat.Mzxid > r.zxid {
			continue // the config has changed since r, so an event follows
		} else if err != nil {
			return Versioned[T]{}, err
		}
		v := cf.fromHistory(e)
		if v.Zxid <= published {
			break
		}
		var record versionRecord
		if v.Err != nil || json.Unmarshal(e.data, &record) != nil {
			continue
		}
		if err := cf.conforms(ctx, r.schema, record.Value); !errors.Is(err, ErrInvalid) {
			return v, err
		}
	}
	return Versioned[T]{}, nil
}

// show publishes v, unless v has no version or is already the published value. v need not be newer
// than the published value, because a restore can bring back an older one. show also publishes err,
// the reason the value is out of date.
func (w *ConfigWatch[T]) show(v Versioned[T], err error) {
	now := w.latest.now()
	changed := v.Version > 0 && v.Zxid != now.value.Zxid
	if changed {
		now.value = v
	}
	if changed || err != nil || now.err != nil {
		now.err = err
		w.latest.set(now)
	}
}
