package gateway

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/coxswain-io/coxswain/internal/network/clientcerts"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/service/budget"
)

const (
	bundledMax = 32 // requests in one bundle

	// bundledReadBytesMax keeps a large value from delaying the other responses of its bundle.
	bundledReadBytesMax = 16 << 10

	// bundledBytes is the estimated memory of one bundled request: its goroutine and its response.
	bundledBytes = 32 << 10

	// stragglerWait is how long finished responses wait for the rest of their bundle. Responses that
	// arrive together let the client bundle its next requests too.
	stragglerWait = 2 * time.Millisecond
)

var bundleRoutes = []route{{
	method: "POST", path: "/v1/bundles", id: "sendBundle", answer: postBundle, params: []param{staleParam},
	summary: "run independent requests concurrently; each line of the response is INDEX STATUS ZXID BODY, in any order",
	body:    "up to 32 HTTP/1.1 requests that get or put a node or apply a transaction, in under 4 KiB; status 421 means that one must be sent alone",
	returns: []response{{http.StatusOK, mediaBundle, ""}},
}}

// sendAlone rejects a request that was not run, because it cannot be part of a bundle.
func sendAlone(reason string) *problem.Problem {
	return &problem.Problem{Status: http.StatusMisdirectedRequest, Code: "SendAlone", Detail: reason + "; send each request separately"}
}

// A bundled is one request of a bundle. It is the [http.ResponseWriter] of that request.
type bundled struct {
	bundle  *request
	request *http.Request
	input   body
	index   int
	header  http.Header
	status  int // 0 if the request ended without a response
	body    []byte
}

func (b *bundled) Header() http.Header    { return b.header }
func (b *bundled) WriteHeader(status int) { b.status = status }

func (b *bundled) Write(data []byte) (int, error) {
	b.body = append(b.body, data...)
	return len(data), nil
}

// SetWriteDeadline keeps [http.ResponseController] from allocating an error.
func (*bundled) SetWriteDeadline(time.Time) error { return nil }

// answer is like [Gateway.answer], but uses the login, namespace and deadline of the bundle.
func (b *bundled) answer(hr *http.Request, to route) {
	outer := b.bundle
	r := &request{
		Request: hr, w: b, gateway: outer.gateway, route: to, began: outer.began, body: &b.input, bundled: true,
		lifetime: outer.lifetime, caller: outer.caller, client: outer.client, shared: outer.shared, scope: outer.scope,
	}
	defer r.releaseMemory()
	if err := r.runBundled(outer.ctx); err != nil && !clientcerts.CloseIfExpired(outer.Request) {
		writeProblem(b, hr, r.problem(err))
	}
}

func (r *request) runBundled(ctx context.Context) (err error) {
	if err := cmp.Or(r.readQuery(), r.checkGuards()); err != nil {
		return err
	}
	switch {
	case !r.route.bundles || r.Method != r.route.method:
		return sendAlone("a bundle cannot contain this request")
	case r.Header.Get("Authorization") != "" || r.Header.Get(sessionHeader) != "" || r.caller.Stale != (r.query.Get("level") == "stale"):
		return sendAlone("a request must have the login and level=stale of its bundle, and no session")
	case r.scope != "" && r.query.Has(namespaceParam.name):
		return sendAlone("the bundle has already selected a namespace")
	}
	if r.ctx, err = r.withSequence(ctx); err != nil {
		return err
	}
	return r.serve()
}

// postBundle passes each request to its ordinary handler, so that it has its own permission check,
// idempotency key, limits and outcome.
func postBundle(r *request) error {
	if !r.caller.Session.IsZero() {
		return sendAlone("a bundle cannot use a session")
	}
	calls, err := r.readBundle()
	if err != nil {
		return err
	}
	counter, _ := r.w.(*countingWriter)
	if r.memory().Charge(len(calls)*bundledBytes, budget.Ordinary) != nil {
		return sendAlone("the server is low on memory")
	}
	if counter != nil {
		counter.counted = true // its requests are counted instead
	}
	done := make(chan *bundled, len(calls))
	for _, call := range calls {
		go func() {
			defer func() {
				if recover() != nil { // as net/http does
					call.status = 0
				}
				done <- call
			}()
			r.gateway.dispatch(call, call.request)
		}()
	}
	r.w.Header().Set("Content-Type", mediaBundle)
	var lines []byte
	var due <-chan time.Time
	streaming := false
	for pending := len(calls); pending > 0; {
		select {
		case call := <-done:
			pending--
			if call.status == 0 {
				continue
			}
			if counter != nil && call.status != http.StatusMisdirectedRequest {
				counter.listener.countAnswer(call.status)
			}
			if call.header.Get("Connection") == "close" {
				closeAfterResponse(r.w, r.Request)
			}
			lines = call.appendLine(lines)
			if due == nil {
				due = time.After(stragglerWait)
			}
		case <-due:
			r.w.Header().Set("X-Accel-Buffering", "no") // stop nginx from buffering
			_ = writeChunks(r.w, lines)                 // a failure cancels the remaining requests
			flush(r.w)
			lines, due, streaming = lines[:0], nil, true
		}
	}
	if streaming {
		_ = writeChunks(r.w, lines) // net/http closes the connection after a failure
	} else {
		write(r.w, r.Request, http.StatusOK, mediaBundle, lines)
	}
	return nil
}

// appendLine appends the response, whose body is one line of JSON.
func (b *bundled) appendLine(lines []byte) []byte {
	zxid := cmp.Or(b.header.Get("Coxswain-Zxid"), "0x0")
	return fmt.Appendf(lines, "%d %d %s %s\n", b.index, b.status, zxid, bytes.TrimSpace(b.body))
}

// readBundle parses the requests in r's body.
func (r *request) readBundle() (calls []*bundled, _ error) {
	if len(r.body.data) >= smallBodyBytes {
		return nil, sendAlone("the bundle is too large")
	}
	source := bufio.NewReaderSize(bytes.NewReader(r.body.data), len(r.body.data))
	for {
		if _, err := source.Peek(1); err != nil {
			return calls, nil
		}
		if len(calls) == bundledMax {
			return nil, sendAlone("the bundle has too many requests")
		}
		call, err := http.ReadRequest(source)
		var data []byte
		if err == nil {
			data, err = io.ReadAll(call.Body)
		}
		if err != nil {
			return nil, problem.BadRequest("request %d of the bundle: %v", len(calls), err)
		}
		call.Header.Set("Accept", mediaJSON)
		calls = append(calls, &bundled{bundle: r, request: call.WithContext(r.Context()), input: body{data: data}, index: len(calls), header: http.Header{}})
	}
}
