package server

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	etcd "github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/service/audit"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/service/login"
	"github.com/coxswain-io/coxswain/internal/service/measure"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
	"github.com/coxswain-io/coxswain/server/internal/tenant"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// etcdClient implements [etcd.Client].
type etcdClient struct {
	// caller.scheduled is never closed, because each write must reach [etcdWrite.finish].
	caller
	owner  *etcdConn
	number session.ID // distinguishes this client from other writers; see [tenant.Contention]
	home   atomic.Pointer[etcdHome]

	// scheduledLarge is like caller.scheduled for large writes, which must not delay lease renewals.
	scheduledLarge tenant.Client

	submitting sync.Mutex    // serializes the submissions to the scheduler
	watched    watch.Account // guarded by the watch table's lock
}

// start logs the client in. The login needs no quorum, because each request is authorized against
// the state that serves it.
func (c *etcdClient) start(attempt login.Attempt, priority budget.Priority) error {
	c.classify()
	who, err := c.logIn(0, attempt, forOptionalStaleLogin)
	if err != nil {
		return etcdError(state.RefusalOf(err))
	}
	c.principal.SetIdentity(who)
	if err := c.admit(who.User, c.raised(priority)); err != nil {
		return etcdError(wire.CodeBusy, err.Error())
	}
	if who.User != "" {
		returning := priority >= budget.Restore && c.peer().Renews()
		if r := c.conns.setUser(c.owner, who.User, 0, returning); r != nil {
			return etcdError(r.code, r.detail)
		}
	}
	c.beginAudit(*who)
	return nil
}

func (c *etcdClient) close() {
	c.holder.Close()
	c.logins.forget(&c.caller)
}

// view calls f with the client's keyspace, under the state lock that read takes.
func (c *etcdClient) view(read readFunc, f func(*store, *kv.View) *znode.Error) (err error) {
	home := c.findHome()
	if home.err != nil {
		return home.err
	}
	read(func(st *store) {
		c.mu.Lock()
		v := st.Keyspace(home.root, c.access())
		c.mu.Unlock()
		v.History, v.Floor = st.history, max(v.Floor, st.history.Start(v.Keys))
		if st.emptied {
			err = etcdError(wire.CodeBusy, loadingDetail)
		} else if v.Caller.LacksLogin() {
			err = c.loginError()
		} else if failed := f(st, &v); failed != nil {
			err = failed
		}
	})
	return err
}

func (c *etcdClient) LockedOut() bool {
	who := c.principal.Who()
	return c.replica.mode().LoginRequired && who.User == "" || c.excluded(who)
}

func (c *etcdClient) loginError() error {
	if c.principal.Who().User == "" {
		return etcd.ErrNoLogin
	}
	if c.principal.Restricted && !c.replica.mode().LoginRequired {
		return etcdError(wire.CodeNoAuth, notAdmittedDetail)
	}
	return etcdError(wire.CodeAuthFailed, "the login was revoked")
}

func (c *etcdClient) Revision() (revision znode.Zxid) {
	// Ignore the error: a client without a keyspace has no revision.
	_ = c.view(c.replica.read, func(_ *store, v *kv.View) *znode.Error {
		revision = v.Header()
		return nil
	})
	return revision
}

func (c *etcdClient) Usage() (index uint64, bytes int64, full bool, err error) {
	err = c.view(c.replica.read, func(st *store, _ *kv.View) *znode.Error {
		index, bytes, full = st.index, st.Footprint(), st.Sessions().LowDisk()
		return nil
	})
	return index, bytes, full, err
}

// etcdKinds names requests in the metrics and the slow log.
var etcdKinds = map[kv.Kind]wire.Kind{
	kv.Range: wire.Get, kv.Put: wire.Set, kv.Delete: wire.Delete, kv.Txn: wire.Txn, kv.Compact: wire.Set,
	kv.Grant: wire.Create, kv.Revoke: wire.Delete, kv.Inspect: wire.Exists, kv.Leases: wire.Children,
}

func (c *etcdClient) Do(ctx context.Context, op *kv.Op, stale bool, quorumWait time.Duration) (result *kv.Result, r etcd.Reservation, err error) {
	request := subject{kind: etcdKinds[op.Kind], path: c.findHome().root, arrived: measure.Now()}
	if stale && !op.Writes() {
		quorumWait = 0
	}
	repeatable := !op.Writes() || op.Renews()
	err = c.withQuorum(ctx, quorumWait, repeatable, func(deadline time.Time) (err error) {
		if op.Writes() {
			result, err = c.write(ctx, op, quorumWait, deadline)
		} else {
			result, r, err = c.read(ctx, op, stale, deadline)
		}
		return err
	})
	if err == nil && op.Writes() {
		bytes := result.Finish(op)
		if err = c.checkResponse(bytes, "the write was applied, but its response"); err == nil {
			r, err = c.Reserve(ctx, bytes)
		}
	}
	code := wire.CodeOK
	if failed, ok := err.(*znode.Error); ok {
		code = wire.Code(failed.Code)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.meter.served(&c.caller, &request, code)
	return result, r, err
}

func (c *etcdClient) read(ctx context.Context, op *kv.Op, stale bool, deadline time.Time) (result *kv.Result, r etcd.Reservation, err error) {
	serializable := stale
	// If the read asks for a revision that this server has not reached, catch up first. The client
	// may have seen that revision on another server, and must not get a "future revision" error.
	op.Each(func(op *kv.Op) { stale = stale && (op.Revision <= 0 || op.Revision <= int64(c.Revision())) })
	if !stale {
		if err := c.awaitCurrent(ctx, deadline); err != nil {
			return nil, nil, err
		}
	}
	for {
		err := c.view(c.replica.read, func(st *store, v *kv.View) (failed *znode.Error) {
			if moved := st.supersededKeys(v); moved != nil && !serializable {
				return moved
			}
			result, failed = v.Read(op)
			return failed
		})
		var bytes int
		if err == nil {
			bytes = result.Finish(op)
			err = c.checkResponse(bytes, "the response")
		}
		if err != nil {
			if r != nil {
				r.Release()
			}
			return nil, nil, err
		}
		if r != nil || bytes < etcd.LargeResponseBytes {
			return result, r, nil
		}
		if !c.holder.Fits(budget.Output, 0) {
			result = nil // free the large result while waiting for memory, then read again
			// The read has grown the goroutine's stack beyond what the call was charged. Charge for
			// the extra stack at Connect priority, so that the read is allowed to wait as long as
			// the server has enough memory to admit new connections.
			stack := c.newHolder()
			if err := c.chargeOrClose(stack, etcdCalls[etcd.ShortCall].bytes, budget.Connect); err != nil {
				return nil, nil, err
			}
			defer stack.Close()
		}
		r, err = c.Reserve(ctx, bytes)
		if err != nil || result != nil {
			return result, r, err
		}
	}
}

// etcdWrite is a write that awaits its result.
type etcdWrite struct {
	client    *etcdClient
	number    uint64 // see [state.Batch.Etcd]
	root      string
	body      []byte  // nil once it is encoded
	upload    *upload // nil unless the write is held
	bytes     int
	cost      int            // see [proposer.Cost]
	arrived   time.Duration  // from [measure.Now]
	scheduled *tenant.Client // set once the scheduler has admitted the write
	renews    bool           // the write is a batch of lease renewals

	call     context.Context
	timedOut atomic.Bool

	done   chan struct{} // closed after result and failed are set
	result *kv.Result
	failed *znode.Error
}

func (c *etcdClient) write(ctx context.Context, op *kv.Op, quorumWait time.Duration, deadline time.Time) (*kv.Result, error) {
	if err := c.checkCutOff(); err != nil {
		return nil, err
	}
	if c.LockedOut() {
		return nil, c.loginError()
	}
	if op.Kind == kv.Grant {
		if err := c.admitLease(); err != nil {
			return nil, err
		}
	}
	home := c.findHome()
	if home.err != nil {
		return nil, home.err
	}
	root, body := home.root, op.Append(make([]byte, 0, 64+len(op.Key)+len(op.Value)))
	outline, cost := c.outlineOf(op, root)
	if detail := c.vetoEarlyCreate(outline); detail != "" {
		return nil, etcdError(wire.CodeBadArguments, detail)
	}
	c.awaitAudit(outline)
	if full := c.shed(outline, len(body)); full != "" {
		return nil, etcdError(wire.CodeThrottled, full)
	}
	if !c.opFitsObserver(op, root, outline) {
		return nil, etcdError(wire.CodeNoSpace, observerFullDetail)
	}
	w := &etcdWrite{
		client: c, root: root, body: body, bytes: len(body), cost: cost, arrived: measure.Now(), renews: op.Renews(),
		call: ctx, done: make(chan struct{}),
	}
	if w.renews {
		c.owner.renewer.Do(c.owner.expectReturn)
	}
	c.work.Add(1, w.bytes)
	held, err := w.submit(outline)
	if err != nil {
		return nil, err
	}
	deadline = deadline.Add(held)
	var applied bool
	if w.renews {
		applied = c.awaitRenewal(ctx, w.done, quorumWait, deadline)
	} else {
		applied = c.await(ctx, w.done, etcd.RequestTimeout, deadline)
	}
	switch {
	case !applied:
		w.timedOut.Store(true)
		return nil, etcdError(wire.CodeForgotten, c.freshness.noQuorum())
	case w.failed != nil:
		return nil, w.failed
	}
	return w.result, nil
}

// outlineOf approximates an etcd write as a native request for the limit checks, which exempt
// writes that only free memory or keep a lock alive. It also returns the write's [proposer.Cost].
func (c *etcdClient) outlineOf(op *kv.Op, root string) (outline *wire.Request, cost int) {
	outline = &wire.Request{Kind: wire.Multi}
	op.Each(func(op *kv.Op) {
		switch op.Kind {
		case kv.Delete, kv.Revoke, kv.Renew:
			outline.Ops = append(outline.Ops, znode.Op{Kind: znode.OpDelete, Path: root})
		case kv.Put:
			outline.Ops = append(outline.Ops, c.outlinePut(op, root))
		case kv.Grant, kv.Compact:
			outline.Ops = append(outline.Ops, znode.Op{Kind: znode.OpCreate, Path: root})
		}
		if op.Kind == kv.Delete && op.End != "" {
			cost = proposer.TreeCost
		}
	})
	return outline, cost
}

// outlinePut describes a put as a set if its key exists, and otherwise as a create. It looks up the
// key only if the namespace has a write rate limit or the server is overloaded; without the lookup,
// it assumes a create.
func (c *etcdClient) outlinePut(op *kv.Op, root string) znode.Op {
	limited := c.principal.Membership().Namespace.WriteRate > 0 || c.work.Full() != ""
	if limited && !op.KeepValue {
		if path := nodepath.Join(keyspace.At(root).Keys, keyspace.Name(op.Key)); c.lookup(path) != nil {
			return znode.Op{Kind: znode.OpSet, Path: path, Data: op.Value}
		}
	}
	return znode.Op{Kind: znode.OpCreate, Path: root}
}

// abandoned reports whether the client has stopped waiting for w.
func (w *etcdWrite) abandoned() bool { return w.timedOut.Load() || w.call.Err() != nil }

// reached records zxid as the last transaction before w. It runs in Apply.
func (w *etcdWrite) reached(zxid znode.Zxid) { w.client.owner.server.recent.record(w.number, zxid) }

// applied audits the result of w and passes it to the waiting call. It runs in Apply.
func (w *etcdWrite) applied(e *state.Effect) {
	c := w.client
	c.reportWriteRefusal(e)
	if attempted := c.replica.locked().LastWrite(); c.principal.Audit != nil && (len(attempted.Ops) > 0 && !w.renews || e.Failed != nil) {
		c.audit.file.AnsweredBriefly(audit.WriteOf(c.principal.Audit, attempted), e.Code, e.Zxid, nil, e.Failed)
	}
	w.finish(e.Etcd, e.Failed)
}

func (w *etcdWrite) finish(result *kv.Result, failed *znode.Error) {
	c := w.client
	c.work.Add(-1, -w.bytes)
	if w.scheduled != nil {
		c.scheduler.Done(w.scheduled)
	}
	w.result, w.failed = result, failed
	close(w.done)
}
