package gateway

import (
	"context"
	"encoding/hex"
	"strings"

	"github.com/coxswain-io/coxswain/client"
)

// traceKey is the key of a request's trace in its context.
type traceKey struct{}

// traceOf parses a W3C Trace Context traceparent header. It returns the zero Trace if the header is
// missing or invalid.
func traceOf(header string) (t client.Trace) {
	parts := strings.Split(header, "-")
	if len(parts) < 4 || len(parts[0]) != 2 || parts[0] == "ff" || parts[0] == "00" && len(parts) > 4 {
		return client.Trace{}
	}
	var flags [1]byte
	for i, field := range [][]byte{t.ID[:], t.Span[:], flags[:]} {
		text := parts[i+1]
		if len(text) != hex.EncodedLen(len(field)) || text != strings.ToLower(text) {
			return client.Trace{}
		}
		if _, err := hex.Decode(field, []byte(text)); err != nil {
			return client.Trace{}
		}
	}
	if t.ID == [len(t.ID)]byte{} || t.Span == [len(t.Span)]byte{} {
		return client.Trace{}
	}
	t.Flags = flags[0]
	return t
}

// observe is the [client.Config].Observe hook of every client. It adds each call to the trace of
// the HTTP request that made it.
func observe(ctx context.Context, _, _ string) (client.Trace, func(client.CallEnd)) {
	t, _ := ctx.Value(traceKey{}).(client.Trace)
	return t, nil
}
