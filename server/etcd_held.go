package server

import (
	"time"

	etcd "github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/service/measure"
	"github.com/coxswain-io/coxswain/server/internal/bulk"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
	"github.com/coxswain-io/coxswain/server/internal/tenant"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// submit proposes w, or leaves that to the scheduler. For a large write it waits until the last
// part is admitted, and returns how long that took. If it returns an error, w is finished and was
// not proposed.
func (w *etcdWrite) submit(outline *wire.Request) (waited time.Duration, err error) {
	c := w.client
	if w.bytes <= bulk.SmallBytesMax {
		w.schedule(&c.scheduled, outline)
		return 0, nil
	}
	held, granted := w.schedule(&c.scheduledLarge, outline)
	if held == nil {
		return 0, nil
	}
	if !w.awaitPermit(granted) && !w.drain(held, granted) && c.scheduler.Withdraw(&c.scheduledLarge, held) {
		w.finish(nil, nil)
		return 0, etcdError(wire.CodeForgotten, c.freshness.noQuorum())
	}
	return measure.Now() - w.arrived, nil
}

// schedule proposes w and returns nil, unless the scheduler holds it. granted closes when the
// scheduler admits it.
func (w *etcdWrite) schedule(queue *tenant.Client, outline *wire.Request) (held *tenant.Write, granted chan struct{}) {
	c := w.client
	c.submitting.Lock()
	defer c.submitting.Unlock()
	if !c.scheduler.Applies(queue, w.bytes) {
		w.propose(&c.writer, nil, nil)
		return nil, nil
	}
	load := c.loadOf(outline, w.bytes, w.cost)
	if permit, admitted := c.scheduler.Admit(queue, &load); admitted {
		w.propose(&c.writer, queue, permit)
		return nil, nil
	}
	admitted := make(chan struct{})
	load.Propose = func(permit *bulk.Permit) {
		close(admitted)
		from := &c.writer
		if permit != nil && from.Closed() { // see drain
			from = &c.uploader.writer
		}
		w.propose(from, queue, permit)
	}
	w.upload = &upload{request: w.body}
	c.hold(queue, &load, w.upload)
	return &load, admitted
}

// awaitPermit reports whether granted closes before the caller leaves. It also gives up if a whole
// request timeout passes without any log entry being applied.
func (w *etcdWrite) awaitPermit(granted <-chan struct{}) bool {
	c := w.client
	for {
		index := c.replica.appliedIndex()
		select {
		case <-granted:
			return true
		case <-w.call.Done():
		case <-c.owner.closing.Done():
		case <-time.After(etcd.RequestTimeout):
			if c.replica.appliedIndex() != index {
				continue
			}
		}
		return false
	}
}

// drain gives a large write one prompt attempt if its connection has closed within hangUpGrace, and
// reports whether that closed granted. A call that was merely canceled gets none, because the
// caller's next write may already be on its way.
func (w *etcdWrite) drain(held *tenant.Write, granted <-chan struct{}) bool {
	c := w.client
	left := w.arrived + hangUpGrace - measure.Now()
	if c.owner.closing.Err() == nil || left <= 0 {
		return false
	}
	c.scheduler.MarkDisconnected(&c.scheduledLarge, held)
	select {
	case <-granted:
		return true
	case <-time.After(left):
		return false
	}
}

// propose adds w to the open batch. scheduled is the queue in which it was admitted, or nil.
func (w *etcdWrite) propose(from *proposer.Writer, scheduled *tenant.Client, permit *bulk.Permit) {
	c := w.client
	w.scheduled = scheduled
	added := c.proposeWrite(from, 0, waiter{etcd: w, permit: permit, proposed: w.arrived}, func(b *batch) {
		b.Cost += w.cost
		if w.upload.started() {
			w.body = w.upload.join(b)
		}
		w.number = c.owner.server.writes.Add(1)
		b.Commands.Etcd(w.number, c.number, c.principal.Identity(), w.root, w.body)
		w.body, w.upload = nil, nil
	})
	if !added {
		w.finish(nil, &znode.Error{Code: znode.Code(wire.CodeDraining), Detail: drainingDetail})
	}
}
