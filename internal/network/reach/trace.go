package reach

import "context"

// A Trace observes the connection attempts of a client for as long as the client exists. It is
// passed in the context of client.Dial. Either function may be nil.
type Trace struct {
	// Connected is called with a server, as configured, before the client's handshake with it.
	Connected func(server string)
	// Unreachable is called when no address accepted a connection and no lookup is pending.
	Unreachable func()
	// Failed is called with the reason when a connection attempt fails. Calls are sequential.
	Failed func(error)
}

type traceKey struct{}

// WithTrace returns a context that carries t.
func WithTrace(ctx context.Context, t Trace) context.Context {
	return context.WithValue(ctx, traceKey{}, t)
}

// TraceOf returns the trace that ctx carries, or the zero Trace.
func TraceOf(ctx context.Context) Trace {
	t, _ := ctx.Value(traceKey{}).(Trace)
	return t
}
