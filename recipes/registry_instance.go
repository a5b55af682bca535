package recipes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
	"github.com/coxswain-io/coxswain/internal/clientside/retrylog"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// ErrUnhealthy means that an instance was removed after staying critical beyond [DeregisterAfter].
var ErrUnhealthy = errors.New("critical for too long")

// An Instance is a service registered by this process. It remains discoverable, and runs a
// goroutine, until it is closed or the session expires without renewal. It is safe for concurrent
// use and must be closed.
//
// An instance starts out passing, with registration as its first heartbeat. Health changes are
// coalesced and written in the background. While disconnected, its last published health remains
// visible until the session expires.
type Instance struct {
	settings registerSettings
	node     *client.Registration
	wake     chan struct{} // signaled when the health may have changed
	ended    chan struct{} // closed when the goroutine has ended
	cancel   context.CancelFunc

	writing   chan struct{} // serializes writes, each of which replaces the whole record
	published assessment    // guarded by writing

	mu      sync.Mutex
	service Service
	passed  time.Time // time of the last heartbeat
	since   time.Time // when the instance became critical; zero while it is passing
	note    string
	err     error // wraps ErrUnhealthy once DeregisterAfter has elapsed
}

type registerSettings struct {
	ttl             time.Duration
	deregisterAfter time.Duration
}

// A RegisterOption configures an [Instance].
type RegisterOption func(*registerSettings)

// WithTTL marks the instance critical if [Instance.Pass] is not called within d. Call Pass several
// times per d from the work loop, so that heartbeats stop if it stalls. By default only
// [Instance.Fail] marks an instance critical.
func WithTTL(d time.Duration) RegisterOption { return func(s *registerSettings) { s.ttl = d } }

// DeregisterAfter removes the instance with [ErrUnhealthy] once it has been continuously critical
// for d. By default it stays registered.
func DeregisterAfter(d time.Duration) RegisterOption {
	return func(s *registerSettings) { s.deregisterAfter = d }
}

// Register registers an instance and returns once it is discoverable. It blocks while another
// session owns the ID, for example after a restart. An instance inherited through
// [client.Config].Handover is adopted.
//
// Register fails with [client.ErrNodeExists] if r has an open instance with that ID,
// [client.ErrBadArguments], [client.ErrTooLarge], or an error from [client.Client.Register]. If two
// Registries on one client register the same ID, they share a node and the last write wins.
func (r *Registry) Register(ctx context.Context, s Service, options ...RegisterOption) (*Instance, error) {
	path, err := r.servicePath("register", s.Name)
	if err != nil {
		return nil, err
	}
	if s, err = s.withDefaults(path); err != nil {
		return nil, err
	}
	i := &Instance{service: s, wake: make(chan struct{}, 1), writing: make(chan struct{}, 1), ended: make(chan struct{})}
	for _, o := range options {
		o(&i.settings)
	}
	first := assessment{health: HealthPassing}
	data, err := encodeNewInstance(path, s.record(first))
	if err != nil {
		return nil, err
	}
	if i.node, err = r.register(ctx, nodepath.Join(path, s.ID), data); err != nil {
		return nil, failed("register", path, err)
	}
	i.passed, i.published = time.Now(), first
	ctx, i.cancel = context.WithCancel(detach(ctx))
	go i.run(ctx, first)
	return i, nil
}

// register creates an instance's node. It rejects an ID that this registry still has open, because
// [client.Client.Register] would adopt the session's existing node instead of failing, and two
// Instances would share that node.
func (r *Registry) register(ctx context.Context, at string, data []byte) (*client.Registration, error) {
	r.mu.Lock()
	maps.DeleteFunc(r.own, func(_ string, node *client.Registration) bool {
		if node == nil {
			return false
		}
		state, _ := node.State()
		return state.Final()
	})
	_, there := r.own[at]
	if !there {
		r.own[at] = nil
	}
	r.mu.Unlock()
	if there {
		return nil, &Error{Op: "register", Path: at, Err: client.ErrNodeExists, Detail: "this process has registered the id and not closed it"}
	}
	node, err := r.c.Register(patience.Restored(ctx), at, data, client.ContainerParents())
	r.mu.Lock()
	defer r.mu.Unlock()
	r.own[at] = node
	if err != nil {
		delete(r.own, at)
	}
	return node, err
}

// Service returns the registered service, with the default ID filled in.
func (i *Instance) Service() Service {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.service
}

// Update replaces the instance's tags and metadata in one write, for the current and future
// sessions. The instance stays discoverable and keeps its health; Update is not a heartbeat. It
// fails with [client.ErrTooLarge] or like [client.Registration.Set]. A rejected update is
// discarded.
func (i *Instance) Update(ctx context.Context, tags []string, metadata map[string]string) error {
	path, s := i.node.Path(), i.Service()
	s.Tags, s.Metadata = slices.Clone(tags), maps.Clone(metadata)
	if _, err := encodeNewInstance(path, s.record(assessment{health: HealthPassing})); err != nil {
		return err
	}
	return failed("update", path, i.publish(ctx, func(next *Service, _ *assessment) { *next = s }))
}

// Pass records a heartbeat and marks the instance passing. It does not block and usually costs only
// a clock read.
func (i *Instance) Pass() {
	now := time.Now()
	i.mu.Lock()
	was := i.assess(now).health
	i.passed, i.since, i.note = now, time.Time{}, ""
	i.mu.Unlock()
	if was != HealthPassing {
		signal(i.wake)
	}
}

// Fail marks the instance critical until the next [Instance.Pass]. note gives the reason and is
// truncated to 1 KiB. Fail does not block.
func (i *Instance) Fail(note string) {
	note = truncate(note, layout.NoteBytesMax)
	i.mu.Lock()
	i.assess(time.Now())
	if i.since.IsZero() {
		i.since = time.Now()
	}
	i.note = note
	i.mu.Unlock()
	signal(i.wake)
}

// Health returns the current health and, if critical, the reason. It reads the clock, so it may be
// ahead of the published state.
func (i *Instance) Health() (Health, string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	o := i.assess(time.Now())
	return o.health, o.note
}

// State returns the registration state and a channel that is closed when it changes. See
// [client.Registration.State].
func (i *Instance) State() (client.RegistrationState, <-chan struct{}) { return i.node.State() }

// Err returns nil while the instance is discoverable, [ErrUnhealthy] after removal by
// [DeregisterAfter], and otherwise the error from [client.Registration.Err].
func (i *Instance) Err() error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.err != nil {
		return i.err
	}
	return i.node.Err()
}

// Close deregisters the instance and waits for its removal. If ctx is done first, it is removed on
// reconnect or session expiry. Closing an already removed instance returns nil.
func (i *Instance) Close(ctx context.Context) error {
	i.cancel()
	<-i.ended
	return failed("close", i.node.Path(), i.node.Close(ctx))
}

// truncate shortens a string to at most n bytes without splitting a character.
func truncate(text string, n int) string {
	if len(text) <= n {
		return text
	}
	for n > 0 && !utf8.RuneStart(text[n]) {
		n--
	}
	return strings.Clone(text[:n])
}

// An assessment is an instance's locally determined health.
type assessment struct {
	health Health
	note   string
}

// assess returns the health at time now and records when it became critical. The caller must hold
// mu.
func (i *Instance) assess(now time.Time) assessment {
	if over := i.passed.Add(i.settings.ttl); i.settings.ttl > 0 && i.since.IsZero() && !now.Before(over) {
		i.since, i.note = over, fmt.Sprintf("no sign of life for %v", i.settings.ttl)
	}
	if i.since.IsZero() {
		return assessment{health: HealthPassing}
	}
	return assessment{HealthCritical, i.note}
}

// nextAction returns the health, the time until it next needs attention (0 for never), and whether
// the instance must be deregistered.
func (i *Instance) nextAction(now time.Time) (o assessment, left time.Duration, over bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	o = i.assess(now)
	switch limit := i.settings.deregisterAfter; {
	case i.since.IsZero() && i.settings.ttl > 0:
		left = i.passed.Add(i.settings.ttl).Sub(now)
	case !i.since.IsZero() && limit > 0:
		left = i.since.Add(limit).Sub(now)
		if left <= 0 {
			i.err = &Error{Op: "register", Path: i.node.Path(), Err: ErrUnhealthy, Detail: o.note}
			over = true
		}
	}
	return o, left, over
}

// run writes the health whenever it has changed.
func (i *Instance) run(ctx context.Context, written assessment) {
	defer close(i.ended)
	timer := time.NewTimer(0)
	defer timer.Stop()
	var failures retrylog.Streak
	for {
		o, left, over := i.nextAction(time.Now())
		if over {
			_ = i.node.Close(ctx) // if this fails, the node is deleted when the session ends
			return
		}
		if o != written {
			err := i.write(ctx, o)
			if ctx.Err() != nil {
				return
			}
			failures.Note("report", i.node.Path(), err)
			switch {
			case err == nil:
				written = o
				continue // reassess, since the write may have taken a while
			case left == 0 || left > rereadPause:
				left = rereadPause // retry the rejected write soon, with the latest health
			}
		}
		state, changed := i.node.State()
		if state.Final() {
			return
		}
		var passes <-chan time.Time
		if left > 0 {
			timer.Reset(left)
			passes = timer.C
		}
		select {
		case <-i.wake:
		case <-passes:
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// write writes the health to the node.
func (i *Instance) write(ctx context.Context, o assessment) error {
	err := i.publish(ctx, func(_ *Service, next *assessment) { *next = o })
	if o.health == HealthCritical && isFull(err) {
		return i.write(ctx, assessment{health: healthFailing})
	}
	return err
}

// publish applies change to the last published record and writes the result.
func (i *Instance) publish(ctx context.Context, change func(*Service, *assessment)) error {
	select {
	case i.writing <- struct{}{}:
		defer func() { <-i.writing }()
	case <-ctx.Done():
		return contextError(ctx)
	}
	s, o := i.Service(), i.published
	change(&s, &o)
	data, err := marshal(s.record(o))
	if err != nil {
		return err
	}
	err = i.node.Set(ctx, data)
	// The registration retains the new data unless the write is known to have had no effect.
	if !client.NotApplied(err) {
		i.mu.Lock()
		i.service, i.published = s, o
		i.mu.Unlock()
	}
	return err
}

// record returns the data of an instance's node.
func (s Service) record(o assessment) layout.Instance {
	return layout.Instance{Address: s.Address, Tags: s.Tags, Metadata: s.Metadata, Health: string(o.health), Note: o.note}
}
