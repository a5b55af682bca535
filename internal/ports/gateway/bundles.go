package gateway

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net/http"
	"time"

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
	body:    "up to 32 HTTP/1.1 requests that get or put a node or add an item, in under 4 KiB; status 421 means that one must be sent alone",
	returns: []response{{http.StatusOK, mediaBundle, ""}},
}}

// sendAlone rejects a request that was not run, because it cannot be part of a bundle.
func sendAlone(reason string) *problem.Problem {
	return &problem.Problem{Status: http.StatusMisdirectedRequest, Code: "SendAlone", Detail: reason + "; send each request separately"}
}

// A bundled is one request of a bundle. It is the [http.ResponseWriter] of that request.
type bundled struct {
	request *http.Request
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

// SetReadDeadline and SetWriteDeadline keep [http.ResponseController] from allocating an error.
func (*bundled) SetReadDeadline(time.Time) error  { return nil }
func (*bundled) SetWriteDeadline(time.Time) error { return nil }

// postBundle passes each request through the ordinary handlers, so that it has its own login check,
// idempotency key, limits and outcome.
func postBundle(r *request) error {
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
			r.gateway.ServeHTTP(call, call.request)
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

// readBundle parses the requests in r's body, and gives them r's connection and credentials.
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
		var body []byte
		if err == nil {
			body, err = io.ReadAll(call.Body)
		}
		if err != nil {
			return nil, problem.BadRequest("request %d of the bundle: %v", len(calls), err)
		}
		call.Body = io.NopCloser(bytes.NewReader(body))
		call.Host, call.RemoteAddr, call.TLS = r.Host, r.RemoteAddr, r.TLS
		call.ProtoMajor, call.ProtoMinor = 1, 1
		for _, name := range []string{"Authorization", "Traceparent"} {
			call.Header[name] = r.Header[name]
		}
		call.Header.Set("Accept", mediaJSON)
		calls = append(calls, &bundled{request: call.WithContext(r.Context()), index: len(calls), header: http.Header{}})
	}
}
