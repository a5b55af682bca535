package gateway

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/wire"
)

// jsonBytesMax is the size limit for a JSON request body. Such a body may encode about 1 MiB of
// node values.
const jsonBytesMax = 4 << 20

// body is a request body and the memory reserved for it. It is read only once, even if the gateway
// retries the request because its session has moved to another server.
type body struct {
	data   []byte
	loaded bool
	holder *budget.Holder // nil if the body is too small to need a reservation
}

// release drops the data and returns its reservation to the memory budget.
func (b *body) release() {
	b.data = nil
	if b.holder != nil {
		b.holder.Close()
	}
}

// readBody reads the request body into r.body, unless that was already done. The time spent reading
// does not count towards the request's deadline.
func (r *request) readBody() error {
	if r.body.loaded {
		return nil
	}
	r.body.loaded = true
	limit := int64(nodepath.DataLimit(r.URL.Path))
	if r.route.accepts != nil {
		limit = jsonBytesMax
	}
	if r.route.body != "" {
		if coding := r.Header.Get("Content-Encoding"); coding != "" && coding != "identity" {
			return &problem.Problem{Status: http.StatusUnsupportedMediaType, Code: "ContentEncoding", Detail: "encoded bodies are not supported; send it without Content-Encoding"}
		}
		if r.Header.Get("Content-Range") != "" {
			return problem.BadRequest("partial writes are not supported; send the whole value, without Content-Range")
		}
	}
	start := time.Now()
	err := r.body.read(r, http.MaxBytesReader(r.w, r.Body, limit), r.ContentLength, limit)
	r.excludeFromDeadline(start)
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return problem.Of(wire.CodeTooLarge, fmt.Sprintf("the body is too large: the limit is %d bytes", limit))
	}
	if p, ok := errors.AsType[*problem.Problem](err); ok {
		return p
	}
	if err != nil {
		return problem.BadRequest("reading the body: %v", err)
	}
	// Clear the read deadline now that the body has been read. net/http cancels the request when
	// that deadline passes, which would cut a long wait short.
	_ = http.NewResponseController(r.w).SetReadDeadline(time.Time{}) // r.w may not support deadlines
	if r.route.body == "" && r.route.method != http.MethodGet && !r.body.blank() {
		return problem.BadRequest("this request takes no body; pass options in the query string")
	}
	return nil
}

// read reads source into b.data, first reserving memory if the body is large. size is the declared
// length, or -1 if unknown. source must return an error after limit bytes.
func (b *body) read(r *request, source io.Reader, size, limit int64) (err error) {
	if b.data, err = io.ReadAll(io.LimitReader(source, smallBodyBytes)); err != nil || len(b.data) < smallBodyBytes {
		return err
	}
	reserve := limit
	if size >= 0 {
		reserve = min(size, limit)
	}
	ctx, cancel := context.WithTimeout(r.ctx, bodyWaitMax)
	defer cancel()
	control := http.NewResponseController(r.w)
	// If the budget evicts this holder, interrupt the read by expiring its deadline. The error is
	// ignored because r.w may not support deadlines.
	b.holder = r.shared.Peer().NewHolder(func() { _ = control.SetReadDeadline(time.Now()) })
	if !b.holder.Await(ctx.Done(), budget.Input, int(reserve)*budget.RequestCopies) {
		// Drain the body before rejecting the request, because most clients read the response only
		// after they have sent the whole body.
		_, _ = io.Copy(io.Discard, source)
		return r.gateway.limits.rejectBodies("request bodies")
	}
	buffer := bytes.NewBuffer(b.data)
	if size >= 0 {
		buffer.Grow(int(reserve))
	}
	_, err = buffer.ReadFrom(b.holder.Reader(source))
	if b.holder.Evicted() {
		return r.gateway.limits.rejectBodies("request bodies")
	}
	b.data = buffer.Bytes()
	b.holder.Set(budget.Input, len(b.data)*budget.RequestCopies)
	b.holder.Release(budget.Input)
	return err
}

// blank reports whether the body is empty, or is {}, null or "", which JSON clients send when they
// have no data.
func (b *body) blank() bool {
	switch string(bytes.TrimSpace(b.data)) {
	case "", "{}", "null", `""`:
		return true
	}
	return false
}

// limitBodyTime sets a deadline for receiving r's body. The deadline is needed even if no handler
// reads the body, because net/http then reads it in order to discard it.
func limitBodyTime(w http.ResponseWriter, r *http.Request) {
	// An HTTP/2 client can keep the body open even if it has declared a length of 0.
	if r.ContentLength != 0 || isMultiplexed(r) {
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(bodyMax)) // w may not support deadlines
	}
}
