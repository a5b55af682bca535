package gateway

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Estimated sizes, in bytes, that the gateway charges to the server's memory budget.
const (
	streamBytes = 48 << 10 // a stream or lock wait: three goroutines and net/http's buffers
	watchBytes  = 4 << 10  // a watch of the Go client
	feedBytes   = 32 << 10 // a feed without its data
	entryBytes  = 512      // a listed node without its value, decoded and as JSON

	// blockedResponseBytes is the memory that a response uses besides its data while it waits for
	// the client to read. It includes the kernel's send queue.
	blockedResponseBytes = 128 << 10

	// responseCopies is the number of copies made of data between the server and the encoded
	// response.
	responseCopies = 4

	// largeResponseBytes is the minimum size of a response that must wait for free memory. Smaller
	// ones never wait, so that large reads cannot starve renewals and lock requests.
	largeResponseBytes = 64 << 10
)

// memory returns the holder through which the request charges memory to the server's budget,
// creating it on first use. If the budget evicts the holder, writing the response fails.
func (r *request) memory() *budget.Holder {
	if r.holder == nil {
		w := &meteredWriter{ResponseWriter: r.w}
		w.holder = r.shared.Peer().NewHolder(func() {
			r.gateway.limits.rejected[limitBodies].Add(1)
			w.interrupt(r.Request)
		})
		r.w, r.holder = w, w.holder
	}
	return r.holder
}

func (r *request) releaseMemory() {
	if r.holder != nil {
		r.holder.Close()
	}
}

// keep charges bytes to the memory budget until the request ends, replacing the amount of any
// earlier call.
func (r *request) keep(bytes int) error {
	return r.gateway.limits.rejectIfFull(r.memory().Charge(bytes, r.priority()))
}

// priority returns the budget priority for memory that r holds until it ends. It is capped at
// [budget.Resume], so that a session renewal that waits for a long time cannot occupy the memory
// reserved for [budget.Repair] requests.
func (r *request) priority() budget.Priority { return min(r.caller.Priority, budget.Resume) }

// priorityOf returns the budget priority of a request and of any connection opened for it.
func priorityOf(r *http.Request) budget.Priority {
	switch {
	case r.Method == http.MethodDelete, r.URL.Path == "/v1/session":
		return budget.Repair
	case r.Header.Get("Last-Event-Id") != "", r.URL.RawQuery != "" && r.URL.Query().Has("since"):
		return budget.Restore
	}
	return budget.Ordinary
}

// expect waits until there is memory to read and encode a response of about the given size. The
// reservation lasts until the response has been encoded.
func (r *request) expect(bytes int) error {
	if bytes < largeResponseBytes {
		return nil
	}
	return r.awaitOutput(bytes * responseCopies)
}

// awaitOutput waits until it can reserve bytes of memory for the response, or fails after
// responseWaitMax. The reservation lasts until endExpecting is called.
func (r *request) awaitOutput(bytes int) error {
	defer r.excludeFromDeadline(time.Now())
	ctx, cancel := context.WithTimeout(r.lifetime, responseWaitMax)
	defer cancel()
	r.expecting = r.memory().Await(ctx.Done(), budget.Output, bytes)
	if !r.expecting {
		return r.gateway.limits.rejectBodies("responses")
	}
	return nil
}

// endExpecting releases the memory reserved by [request.expect], if any.
func (r *request) endExpecting() {
	if r.expecting {
		r.expecting = false
		r.holder.Release(budget.Output)
	}
}

// expectValue reserves memory for a response that contains the value of the node at path. See
// [request.expect].
func (r *request) expectValue(path string) error {
	peer, path := r.shared.Peer(), r.absolute(path)
	bytes := peer.ValueBytes(path)
	// Only a caller who may read the value may learn its size.
	if r.bundled && bytes > bundledReadBytesMax && peer.Precheck(znode.OpRead, path) == nil {
		return sendAlone("the value is large")
	}
	return r.expect(bytes)
}

// expectSubtree reserves memory for a response that contains the node at path and its descendants,
// with their values. See [request.expect].
func (r *request) expectSubtree(path string) error { return r.expect(r.subtreeBytes(path)) }

// expectPage reserves memory for a response that lists one page of the descendants of path. See
// [request.expect].
func (r *request) expectPage(path string, limit int, withData bool) error {
	nodes, bytes := r.shared.Peer().SubtreeBytes(r.absolute(path))
	if limit > 0 {
		nodes = min(nodes, limit)
	}
	size := min(nodes*entryBytes, 2*wire.PageBytesMax)
	if withData {
		size += min(bytes, wire.PageBytesMax+wire.DataMax)
	}
	return r.expect(size)
}

func (r *request) subtreeBytes(path string) int {
	nodes, bytes := r.shared.Peer().SubtreeBytes(r.absolute(path))
	return nodes*entryBytes + bytes
}

// meteredWriter tells the memory budget while a write is in progress, so that the budget can evict
// a request whose client has stopped reading.
type meteredWriter struct {
	http.ResponseWriter
	holder  *budget.Holder
	writing atomic.Bool
}

// interrupt makes the write in progress fail. Over HTTP/2, a write deadline only queues a stream
// reset, which cannot be sent if the client has stopped reading the whole connection. So if the
// write is still blocked after [budget.StallMax], interrupt closes the socket.
func (w *meteredWriter) interrupt(r *http.Request) {
	// Expire the write deadline. The error is ignored because w may not support deadlines.
	_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now())
	if c, ok := r.Context().Value(connectionKey{}).(connection); ok && isMultiplexed(r) {
		time.AfterFunc(budget.StallMax, func() {
			if w.writing.Load() {
				closeSocket(c.socket)
			}
		})
	}
}

func (w *meteredWriter) Write(p []byte) (n int, err error) {
	if len(p) >= budget.PacedBytes {
		w.holder.Pace()
	}
	err = w.block(func() error {
		n, err = w.ResponseWriter.Write(p)
		return err
	})
	return n, err
}

// FlushError and Unwrap are for [http.ResponseController].
func (w *meteredWriter) FlushError() error {
	return w.block(http.NewResponseController(w.ResponseWriter).Flush)
}

func (w *meteredWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *meteredWriter) block(write func() error) error {
	w.writing.Store(true)
	defer w.writing.Store(false)
	// Do not write after an eviction. The eviction made the write deadline expire, but the deadline
	// may have been extended again since.
	if w.holder.Evicted() {
		return http.ErrAbortHandler
	}
	w.holder.Block(budget.Output)
	defer w.holder.Unblock(budget.Output)
	return write()
}
