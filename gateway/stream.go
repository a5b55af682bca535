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
	"github.com/coxswain-io/coxswain/internal/usertext"
)

const (
	// streamAlive is how long a stream is silent at most: proxies close connections that are silent for longer, often after a minute.
	streamAlive = 15 * time.Second

	// reconnectDelay is the retry field that EventSource receives after a transient error.
	reconnectDelay = time.Second

	// streamBufferBytes is how much a stream collects before it writes. Larger events are not copied.
	streamBufferBytes = 4 << 10

	gapEvent = "gap"
)

// stream is a response of server-sent events. What is added is sent by flush at the latest.
type stream struct {
	r      *request
	buffer bytes.Buffer
	err    error // of the first write that failed
}

// stream begins the response, if it has not begun. No error can be reported afterwards.
func (r *request) stream() *stream {
	if r.events == nil {
		h := r.w.Header()
		h.Set("Content-Type", mediaEvents)
		h.Set("X-Accel-Buffering", "no")   // nginx would keep events back
		closeAfterResponse(r.w, r.Request) // the deadlines of the stream are not for other requests
		r.events = &stream{r: r}
		if r.Method == http.MethodHead {
			r.events.err = http.ErrBodyNotAllowed
		}
	}
	return r.events
}

// add adds an event with data in JSON. Without a name it is a message, which is what most events are. The id is where the client can continue;
// 0 if it cannot after this event.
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

// share charges data, which other streams may be sending too, until done is called.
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

// addID adds no event, only where the client can continue.
func (s *stream) addID(id client.Zxid) { fmt.Fprintf(&s.buffer, "id: %s\n\n", id) }

// addNothing keeps proxies from closing a silent stream.
func (s *stream) addNothing() { s.buffer.WriteString(":\n\n") }

// flush sends what was added, and reports whether the stream goes on.
func (s *stream) flush() bool {
	if s.write(s.buffer.Next(s.buffer.Len())); s.err == nil {
		s.err = http.NewResponseController(s.r.w).Flush()
	}
	return s.err == nil
}

// end says why the stream ends, if the client still reads it.
func (s *stream) end() {
	if s.r.gateway.closing.Err() != nil {
		s.buffer.WriteString(": this server is shutting down: continue at another one\n\n")
		s.flush()
	} else if p, ok := errors.AsType[*problem](context.Cause(s.r.ctx)); ok {
		fmt.Fprintf(&s.buffer, ": %s\n", encodeJSON(p))
		s.flush()
	}
}

// sinceParam says where a stream continues.
var sinceParam = param{"since", "start after this zxid or event ID; equivalent to Last-Event-ID", stringSchema}

// since returns where the stream of an earlier request stopped, and whether the request says so.
func (r *request) since() (client.Zxid, bool, error) {
	if last := r.Header.Get("Last-Event-ID"); last != "" { // a browser sends it when it connects again, with the URL of the first time
		id, err := usertext.Uint(last)
		if err != nil {
			return 0, false, badRequest("Last-Event-ID: want an event ID such as 0x1f, not %q", last)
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
func askToReconnect(w http.ResponseWriter, r *http.Request, p *problem) {
	data := fmt.Appendf(nil, ": %sretry: %d\n", encodeJSON(p), reconnectDelay.Milliseconds())
	if id, err := usertext.Uint(r.Header.Get("Last-Event-ID")); err == nil {
		data = fmt.Appendf(data, "id: %v\n", client.Zxid(id)) // a block without an id may reset the position
	}
	write(w, r, http.StatusOK, mediaEvents, append(data, '\n'))
}
