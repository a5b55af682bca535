package gateway

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/coxswain-io/coxswain/internal/service/budget"
)

// writeChunk is the size of each write. A client must read this much before the write deadline, or
// the response is aborted.
const writeChunk = budget.ProgressBytes

// Media types.
const (
	mediaJSON    = "application/json"
	mediaText    = "text/plain"
	mediaBinary  = "application/octet-stream"
	mediaEvents  = "text/event-stream"
	mediaProblem = "application/problem+json"

	mediaAttached = "application/vnd.coxswain.attached" // a line of JSON, followed by raw values
	mediaBundle   = "application/vnd.coxswain.bundle"
)

// reply sends a JSON response.
func (r *request) reply(status int, v any) error {
	line := encodeJSON(v)
	if r.attachments == nil {
		return r.send(status, mediaJSON, line)
	}
	return r.sendCharged(status, mediaAttached, cap(line)+r.attachedBytes, slices.Insert(r.attachments, 0, line)...)
}

// replyText sends a plain text response.
func (r *request) replyText(status int, text string) error {
	return r.send(status, contentType(nil), []byte(text))
}

// replyEmpty sends a response without a body.
func (r *request) replyEmpty(status int) error {
	r.describe()
	extendWriteDeadline(r.w)
	r.w.WriteHeader(status)
	return nil
}

// send sends a response with the given body. If memory is short, it may reject a large response to
// a GET. It never rejects a response to another method, because that request's write has already
// been applied.
func (r *request) send(status int, contentType string, data []byte) error {
	return r.sendCharged(status, contentType, cap(data), data)
}

// borrow returns value, and the memory to charge while it is being sent. If value is large and still
// current at path, it returns the server's own copy, so that slow clients do not each keep one.
func (r *request) borrow(path string, value []byte) (_ []byte, bytes int) {
	if len(value) > blockedResponseBytes {
		if current := r.shared.Peer().BorrowValue(r.memory(), r.absolute(path), value); current != nil {
			return current, blockedResponseBytes
		}
	}
	return value, cap(value)
}

// sendCharged is like send, but charges the given number of bytes to the memory budget.
func (r *request) sendCharged(status int, contentType string, bytes int, parts ...[]byte) error {
	r.body.release()
	if size := sizeOf(parts); size > smallBodyBytes && r.shared != nil {
		if size >= largeResponseBytes && r.Method == http.MethodGet && !r.expecting {
			if err := r.awaitOutput(bytes); err != nil {
				return err
			}
		}
		r.memory().Set(budget.Output, bytes)
	}
	r.endExpecting()
	r.describe()
	write(r.w, r.Request, status, contentType, parts...)
	return nil
}

func sizeOf(parts [][]byte) (size int) {
	for _, part := range parts {
		size += len(part)
	}
	return size
}

// describe sets the headers that state how fresh a response is.
func (r *request) describe() {
	if r.zxid > 0 {
		r.w.Header().Set("Coxswain-Zxid", r.zxid.String())
	}
	if !r.upToDate.IsZero() {
		r.w.Header().Set("Coxswain-Up-To-Date", r.upToDate.UTC().Format("2006-01-02T15:04:05.000Z"))
	}
}

// encodeJSON returns v as one line of JSON, with a trailing newline.
func encodeJSON(v any) []byte {
	var data bytes.Buffer
	e := json.NewEncoder(&data)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		panic(err) // all response types can be encoded
	}
	return data.Bytes()
}

// write writes a complete response.
func write(w http.ResponseWriter, r *http.Request, status int, contentType string, parts ...[]byte) {
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("Content-Length", strconv.Itoa(sizeOf(parts)))
	extendWriteDeadline(w)
	w.WriteHeader(status)
	if r.Method == http.MethodHead {
		return
	}
	for _, part := range parts {
		for chunk := range slices.Chunk(part, writeChunk) {
			resumed := yieldIfStalled(r, len(chunk))
			err := writeChunks(w, chunk)
			resumed()
			if err != nil {
				return // the response cannot be completed; net/http closes the connection
			}
		}
	}
}

func writeChunks(w http.ResponseWriter, data []byte) error {
	for chunk := range slices.Chunk(data, writeChunk) {
		extendWriteDeadline(w)
		if _, err := w.Write(chunk); err != nil {
			return err
		}
	}
	return nil
}

func extendWriteDeadline(w http.ResponseWriter) {
	// The error is ignored because w may not support deadlines.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(budget.PauseMax))
}
