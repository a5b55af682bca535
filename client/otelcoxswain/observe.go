package otelcoxswain

import (
	"context"
	"errors"
	"net"
	"strconv"
	"strings"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"github.com/coxswain-io/coxswain/client"
)

// scope is the instrumentation scope name of the tracer and meter.
const scope = "github.com/coxswain-io/coxswain/client/otelcoxswain"

// bounds are the histogram's bucket boundaries in seconds. They add finer buckets to those of the
// semantic conventions, because most calls take less than a millisecond.
var bounds = []float64{0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10}

// operation converts a call's kind to the spelling in the servers' spans and metrics.
var operation = strings.NewReplacer(" ", "_", "-", "_")

// An Option configures [Observe].
type Option func(*observer)

// WithTracerProvider records spans with p instead of the global provider.
func WithTracerProvider(p trace.TracerProvider) Option {
	return func(o *observer) { o.tracers = p }
}

// WithMeterProvider records latencies with p instead of the global provider.
func WithMeterProvider(p metric.MeterProvider) Option {
	return func(o *observer) { o.meters = p }
}

// observer records the calls of a client.
type observer struct {
	tracers trace.TracerProvider
	meters  metric.MeterProvider

	tracer    trace.Tracer
	durations metric.Float64Histogram
}

// Observe returns a function for [client.Config].Observe. Several clients may share it.
func Observe(options ...Option) func(ctx context.Context, kind, path string) (client.Trace, func(client.CallEnd)) {
	o := &observer{tracers: otel.GetTracerProvider(), meters: otel.GetMeterProvider()}
	for _, option := range options {
		option(o)
	}
	o.tracer = o.tracers.Tracer(scope)
	var err error
	o.durations, err = o.meters.Meter(scope).Float64Histogram("db.client.operation.duration", metric.WithUnit("s"),
		metric.WithDescription("Duration of database client operations."), metric.WithExplicitBucketBoundaries(bounds...))
	if err != nil {
		otel.Handle(err) // the returned histogram is still usable, possibly as a no-op
	}
	return o.begin
}

// begin starts the span of a call.
func (o *observer) begin(ctx context.Context, kind, path string) (client.Trace, func(client.CallEnd)) {
	kind = operation.Replace(kind)
	about := []attribute.KeyValue{attribute.String("db.system.name", "coxswain"), attribute.String("db.operation.name", kind)}
	ctx, span := o.tracer.Start(ctx, "coxswain "+kind, trace.WithSpanKind(trace.SpanKindClient), trace.WithAttributes(about...),
		trace.WithAttributes(attribute.String("coxswain.path", path)))
	where := span.SpanContext()
	return client.Trace{ID: where.TraceID(), Span: where.SpanID(), Flags: byte(where.TraceFlags())}, func(end client.CallEnd) {
		about = append(about, outcome(end)...)
		o.durations.Record(ctx, end.Duration.Seconds(), metric.WithAttributes(about...))
		span.SetAttributes(about...)
		span.SetAttributes(attribute.Int("coxswain.attempt", end.Attempts))
		if end.Err != nil {
			span.SetStatus(codes.Error, end.Err.Error())
		}
		span.End()
	}
}

// outcome returns the attributes that are known only when a call has ended.
func outcome(end client.CallEnd) []attribute.KeyValue {
	var all []attribute.KeyValue
	if host, port, err := net.SplitHostPort(end.Server); err == nil {
		all = append(all, attribute.String("server.address", host))
		if n, err := strconv.Atoi(port); err == nil {
			all = append(all, attribute.Int("server.port", n))
		}
	} else if end.Server != "" { // a custom DialContext may use other address formats
		all = append(all, attribute.String("server.address", end.Server))
	}
	if end.Err != nil {
		all = append(all, attribute.String("error.type", errorType(end.Err)))
	}
	return all
}

// errorType returns a low-cardinality name for err, for the attribute error.type.
func errorType(err error) string {
	// Check for a WaitError first, because it may wrap an Error that does not belong to this call.
	if wait, ok := errors.AsType[*client.WaitError](err); ok {
		switch {
		case errors.Is(wait.Cause, client.ErrUnreached):
			return "unreached"
		case errors.Is(wait, context.DeadlineExceeded):
			return "timeout"
		}
		return "canceled"
	}
	if refused, ok := errors.AsType[*client.Error](err); ok {
		return refused.Code.Name()
	}
	if errors.Is(err, client.ErrClosed) {
		return "closed"
	}
	return "_OTHER"
}
