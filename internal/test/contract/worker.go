package contract

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/checker/history"
	"github.com/coxswain-io/coxswain/wire"
)

// worker is one client of a Workload.
type worker struct {
	*workloadRun
	protocol Protocol
	user     string
	rng      *rand.Rand
	client   Client // nil between sessions
	version  int64  // of the register, as last seen
}

type operation struct {
	name   string
	weight int
	run    func(*worker, context.Context) error
}

var operations = []operation{
	{"read", 4, (*worker).read},
	{"write", 5, (*worker).write},
	{"lock", 2, (*worker).holdLock},
	{"election", 2, (*worker).lead},
	{"revocation", 1, (*worker).revoke},
	{"expiry", 1, (*worker).outlastLease},
}

func (w *worker) run(ctx context.Context) {
	defer w.closeSession(ctx)
	// SASL logs in with a password from the JAAS file, so it has no token to revoke.
	supported := slices.DeleteFunc(slices.Clone(operations), func(op operation) bool {
		return op.name == "revocation" && w.protocol.Name == SASL.Name || op.name == "expiry" && w.protocol.Name != Etcd.Name
	})
	var weighted []operation
	for _, op := range supported {
		for range op.weight {
			weighted = append(weighted, op)
		}
	}
	var err error
	for remaining := supported; len(remaining) > 0; {
		if !w.think(ctx) {
			w.violate("%s as %s: no %s succeeded after the faults: %v", w.protocol.Name, w.user, remaining[0].name, err)
			return
		}
		select {
		case <-w.Healed:
			if err = w.perform(ctx, remaining[0]); err == nil {
				remaining = remaining[1:]
			}
		default:
			err = w.perform(ctx, weighted[w.rng.IntN(len(weighted))])
		}
		if errors.Is(err, ErrDenied) {
			w.violate("%s as %s: valid token denied: %v", w.protocol.Name, w.user, err)
			return
		}
	}
}

func (w *worker) think(ctx context.Context) bool {
	return pause(ctx, time.Duration(w.rng.Int64N(int64(thinkTime))))
}

func (w *worker) dial(ctx context.Context, token client.Secret) (Client, error) {
	return w.protocol.Dial(ctx, w.Deployment, Options{w.Deployment.From(w.rng.Int()), token, workloadTTL})
}

// perform runs op. After a failure it abandons the session, which may still hold a lock.
func (w *worker) perform(ctx context.Context, op operation) (err error) {
	if w.client == nil {
		if w.client, err = w.dial(ctx, w.Deployment.Tokens[w.user]); err != nil {
			return err
		}
	}
	if err := op.run(w, ctx); err != nil {
		w.closeSession(ctx)
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.result.Completed[w.protocol.Name+" "+op.name]++
	return nil
}

func (w *worker) closeSession(ctx context.Context) {
	if w.client != nil {
		discard(ctx, w.client)
		w.client = nil
	}
}

func (w *worker) read(ctx context.Context) error {
	op := w.begin(history.Input{Kind: history.Get, Path: w.register, Level: client.Linearizable})
	node, err := w.client.Get(ctx, w.register)
	if err == nil {
		op.Out, w.version = history.Output{Fate: history.Applied, Data: node.Data, Stat: node.Stat}, node.Stat.Version
		w.record(op)
	}
	return err
}

func (w *worker) write(ctx context.Context) error {
	var guard Guard
	if w.rng.IntN(3) == 0 {
		guard.Version = new(w.version)
	}
	data := w.protocol.Name + strconv.Itoa(w.rng.Int())
	op := w.begin(history.Input{Kind: history.Set, Path: w.register, Data: []byte(data), Version: guard.Version})
	stat, err := w.client.Set(ctx, w.register, data, guard)
	switch {
	case err == nil:
		op.Out, w.version = history.Output{Fate: history.Applied, Zxid: stat.Mzxid, Stat: stat}, stat.Version
	case errors.Is(err, ErrRejected):
		op.Out, err = history.Output{Fate: history.Refused, Code: wire.CodeBadVersion}, nil
	}
	w.record(op)
	return err
}

func (w *worker) holdLock(ctx context.Context) error {
	hold, err := w.client.Lock(ctx, w.lock, workloadTTL/2)
	if err != nil {
		return err
	}
	return w.use(ctx, w.lock, hold)
}

func (w *worker) lead(ctx context.Context) error {
	hold, err := w.client.Campaign(ctx, w.election, w.protocol.Name, workloadTTL/2)
	if err != nil {
		return err
	}
	return w.use(ctx, w.election, hold)
}

// use writes to path twice under a hold, then releases it. The guard only checks that the hold's
// node exists, so overlapping holders show up as a fence that decreases in zxid order.
func (w *worker) use(ctx context.Context, path string, hold Hold) error {
	holder, name := w.rng.Int(), path
	if !w.protocol.sharesLocks(Native) {
		name = w.protocol.Name + " " + path
	}
	for i := range 2 {
		if i > 0 {
			w.think(ctx)
		}
		stat, err := w.client.Set(ctx, path, "", Guard{Hold: &hold})
		if err != nil {
			return err
		}
		w.mu.Lock()
		w.uses[name] = append(w.uses[name], history.Use{At: int64(stat.Mzxid), Holder: holder, Fence: hold.Fence, Admitted: true})
		w.mu.Unlock()
	}
	return w.client.Release(ctx, hold)
}

// outlastLease lets an etcd lease expire, and checks that it lasted for its TTL.
func (w *worker) outlastLease(ctx context.Context) error {
	const ttl = 2 * time.Second
	lasted, err := w.client.(*etcdClient).outlast(ctx, ttl, func() { w.think(ctx) })
	if err == nil && lasted < ttl {
		w.violate("an etcd lease for %v ended %v after its renewal was sent", ttl, lasted)
	}
	return err
}

// revoke checks that a token works as soon as it is issued, and not after it is revoked.
func (w *worker) revoke(ctx context.Context) error {
	users, name := w.users, "t"+strconv.Itoa(w.rng.Int())
	token, err := users.NewToken(ctx, w.user, name, time.Hour)
	if err != nil {
		return err
	}
	c, err := w.dial(ctx, token)
	if err == nil {
		defer discard(ctx, c)
		_, err = c.Get(ctx, w.register)
	}
	if err := errors.Join(err, users.DeleteToken(ctx, w.user, name)); err != nil {
		return err
	}
	attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	if _, err := c.Set(attempt, DataRoot, "revoked", Guard{}); err == nil {
		w.violate("%s as %s: revoked token wrote in an open session", w.protocol.Name, w.user)
	}
	return nil
}
