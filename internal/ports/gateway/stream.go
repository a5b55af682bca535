package gateway

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
)

const (
	// streamAlive is the longest time that a stream goes without sending anything. It is needed
	// because proxies close idle connections, often after a minute.
	streamAlive = 15 * time.Second

	// reconnectDelay is how long a browser's EventSource is told to wait before it reconnects after
	// a transient error.
	reconnectDelay = time.Second

	// streamBufferBytes is how much a stream collects before it writes. Larger events are not copied.
	streamBufferBytes = 4 << 10

	gapEvent = "gap"
)

// A stream is a server-sent events response. Events are buffered until flush is called or the
// buffer is full.
type stream struct {
	r      *request
	buffer bytes.Buffer
	err    error // the first write error
}

// stream returns the request's event stream, setting the response headers on the first call. After
// that, the request can no longer respond with an error status.
func (r *request) stream() *stream {
	if r.events == nil {
		h := r.w.Header()
		h.Set("Content-Type", mediaEvents)
		h.Set("X-Accel-Buffering", "no") // stop nginx from buffering events
		// Do not reuse the connection, because the stream's deadlines would affect later requests.
		closeAfterResponse(r.w, r.Request)
		r.events = &stream{r: r}
		if r.Method == http.MethodHead {
			r.events.err = http.ErrBodyNotAllowed
		}
	}
	return r.events
}

// add adds an event with data encoded as JSON. Most events have an empty name, which means
// "message". id is the position from which the client can resume, or 0 if it cannot resume after
// this event.
func (s *stream) add(name string, id client.Zxid, data any) {
	line := encodeJSON(data)
	defer s.share(line)()
	s.addEncoded(name, id, line)
}

// addEncoded is like add for a line of JSON.
func (s *stream) addEncoded(name string, id client.Zxid, line []byte) {
	if name != "" {
		fmt.Fprintf(&s.buffer, "event: %s\n", name)
	}
	if id > 0 {
		fmt.Fprintf(&s.buffer, "id: %s\n", id)
	}
	s.buffer.WriteString("data: ")
	if s.buffer.Len()+len(line) < streamBufferBytes {
		s.buffer.Write(line)
	} else {
		s.write(s.buffer.Next(s.buffer.Len()))
		s.write(line)
	}
	s.buffer.WriteByte('\n')
}

// share charges data to the memory budget until done is called. Data that several streams are
// sending is charged only once, and small data not at all.
func (s *stream) share(data []byte) (done func()) {
	if len(data) < streamBufferBytes {
		return func() {}
	}
	s.r.memory().Pin(data)
	return func() { s.r.memory().Unpin(data) }
}

func (s *stream) write(data []byte) {
	if s.err == nil {
		s.err = writeChunks(s.r.w, data)
	}
}

// addID updates the client's resume position without adding an event.
func (s *stream) addID(id client.Zxid) { fmt.Fprintf(&s.buffer, "id: %s\n\n", id) }

// addNothing adds an empty comment, which keeps proxies from closing an idle stream.
func (s *stream) addNothing() { s.buffer.WriteString(":\n\n") }

// flush sends the buffered events and reports whether the stream is still usable.
func (s *stream) flush() bool {
	s.write(s.buffer.Next(s.buffer.Len()))
	if s.err == nil {
		s.err = http.NewResponseController(s.r.w).Flush()
	}
	return s.err == nil
}

// end sends a comment that explains why the stream is ending, in case the client is still reading.
func (s *stream) end() {
	if s.r.gateway.closing.Err() != nil {
		s.buffer.WriteString(": this server is shutting down: continue at another one\n\n")
		s.flush()
	} else if p, ok := errors.AsType[*problem.Problem](context.Cause(s.r.ctx)); ok {
		fmt.Fprintf(&s.buffer, ": %s\n", encodeJSON(p))
		s.flush()
	}
}

// sinceParam is the position from which a stream resumes.
var sinceParam = param{"since", "start after this zxid or event ID; equivalent to Last-Event-ID", openapi.String}

// since returns the position from which to resume a stream, and whether the request specifies one.
func (r *request) since() (client.Zxid, bool, error) {
	// Last-Event-ID takes precedence, because a browser reconnects with the original URL.
	if last := r.Header.Get("Last-Event-ID"); last != "" {
		id, err := usertext.Uint(last)
		if err != nil {
			return 0, false, problem.BadRequest("Last-Event-ID: want an event ID such as 0x1f, not %q", last)
		}
		return client.Zxid(id), true, nil
	}
	id, given, err := r.number("since")
	return client.Zxid(id), given, err
}

// isEventSource reports whether r has the Accept header that EventSource sends.
func isEventSource(r *http.Request) bool {
	return r.Method == http.MethodGet && strings.EqualFold(r.Header.Get("Accept"), mediaEvents)
}

// askToReconnect reports a transient problem as an empty stream. EventSource reconnects when a
// stream ends, but gives up permanently on any status other than 200.
func askToReconnect(w http.ResponseWriter, r *http.Request, p *problem.Problem) {
	data := fmt.Appendf(nil, ": %sretry: %d\n", encodeJSON(p), reconnectDelay.Milliseconds())
	if id, err := usertext.Uint(r.Header.Get("Last-Event-ID")); err == nil {
		// Repeat the ID, because an event without one may reset the client's resume position.
		data = fmt.Appendf(data, "id: %v\n", client.Zxid(id))
	}
	write(w, r, http.StatusOK, mediaEvents, append(data, '\n'))
}
