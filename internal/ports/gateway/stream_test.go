package gateway_test

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
)

// events is an event stream that a test reads.
type events struct {
	lines *bufio.Reader
	last  string // the id with which another stream continues this one
	end   func()
	check func(data string)
}

// event is a server-sent event.
type event struct{ name, id, data string }

// follow opens an event stream. It ends when the test does, or earlier by end.
func (s *site) follow(t testing.TB, path string, headers ...string) *events {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
	}
	response, err := s.transport.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	e := &events{lines: bufio.NewReader(response.Body), end: func() { cancel(); response.Body.Close() }}
	e.check = func(data string) {
		api().validate(t, api().operation(r).location+"/responses/200/content/text~1event-stream/x-event-data", data)
	}
	t.Cleanup(e.end)
	if kind := response.Header.Get("Content-Type"); kind != "text/event-stream" {
		text, _ := io.ReadAll(response.Body)
		t.Fatalf("%s: %s", kind, text)
	}
	return e
}

// next returns the next event, as a browser would: what has no data is none. At the end of the stream it returns an empty one.
func (e *events) next() (next event) {
	for {
		line, err := e.lines.ReadString('\n')
		if err != nil {
			return event{}
		}
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		switch name {
		case "event":
			next.name = value
		case "id":
			next.id, e.last = value, value
		case "data":
			next.data = value
			e.check(value)
		case "":
			if next.data != "" {
				return next
			}
			next = event{}
		}
	}
}
