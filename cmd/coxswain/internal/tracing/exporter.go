package tracing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/go-logr/logr"
	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/coxswain-io/coxswain/internal/service/measure"
)

// An Exporter turns requests into spans and sends them in the background. It drops spans while the
// collector is unreachable.
type Exporter struct {
	provider *sdk.TracerProvider
	tracer   trace.Tracer
}

// Wanted reports whether the environment names a collector.
func Wanted() bool {
	return !strings.EqualFold(os.Getenv("OTEL_TRACES_EXPORTER"), "none") && !strings.EqualFold(os.Getenv("OTEL_SDK_DISABLED"), "true") &&
		cmp.Or(os.Getenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"), os.Getenv("OTEL_EXPORTER_OTLP_ENDPOINT")) != ""
}

// New returns an Exporter for a server. Failures to send are logged.
func New(ctx context.Context, version string, server uint64, log zerolog.Logger) (*Exporter, error) {
	const protocol = "http/protobuf"
	if p := cmp.Or(os.Getenv("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL"), os.Getenv("OTEL_EXPORTER_OTLP_PROTOCOL"), protocol); !strings.EqualFold(strings.TrimSpace(p), protocol) {
		return nil, fmt.Errorf("unsupported trace protocol %s; set OTEL_EXPORTER_OTLP_PROTOCOL to %s and use the collector's matching port, usually 4318", p, protocol)
	}
	otel.SetLogger(logr.FromSlogHandler(zerolog.NewSlogHandler(log.Level(zerolog.WarnLevel))))
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { log.Warn().Err(err).Msg("failed to export traces") }))
	client, err := otlptracehttp.New(ctx)
	if err != nil {
		return nil, fmt.Errorf("traces: %w", err)
	}
	about, err := resource.New(ctx, resource.WithAttributes(
		attribute.String("service.name", "coxswain"), attribute.String("service.version", version),
		attribute.String("service.instance.id", strconv.FormatUint(server, 10)),
	), resource.WithTelemetrySDK(), resource.WithFromEnv())
	if errors.Is(err, resource.ErrPartialResource) {
		log.Warn().Err(err).Msg("ignoring malformed entries in OTEL_RESOURCE_ATTRIBUTES")
	} else if err != nil {
		return nil, fmt.Errorf("traces: %w", err)
	}
	provider := sdk.NewTracerProvider(sdk.WithBatcher(client), sdk.WithResource(about))
	return &Exporter{provider, provider.Tracer("github.com/coxswain-io/coxswain/server")}, nil
}

// Request records a request's spans as children of the client's span. It does not block.
func (e *Exporter) Request(o measure.Operation) {
	client := trace.NewSpanContext(trace.SpanContextConfig{
		TraceID: o.Trace.ID, SpanID: o.Trace.Span, TraceFlags: trace.TraceFlags(o.Trace.Flags), Remote: true,
	})
	at := o.Ended.Add(-o.Took)
	ctx, span := e.tracer.Start(trace.ContextWithRemoteSpanContext(context.Background(), client), "coxswain "+measure.KindName(o.Kind),
		trace.WithSpanKind(trace.SpanKindServer), trace.WithTimestamp(at), trace.WithAttributes(
			attribute.String("coxswain.path", o.Path), attribute.String("coxswain.session", o.Session.String()),
			attribute.String("coxswain.code", o.Code.Name()), attribute.String("client.address", o.Client),
		))
	for _, stage := range []struct {
		name string
		took time.Duration
	}{{"queue", o.Queue}, {"commit", o.Commit}, {"apply", o.Apply}} {
		if o.Commit == 0 { // only writes have these stages
			break
		}
		_, part := e.tracer.Start(ctx, stage.name, trace.WithTimestamp(at))
		at = at.Add(stage.took)
		part.End(trace.WithTimestamp(at))
	}
	span.End(trace.WithTimestamp(o.Ended))
}

// Close flushes the remaining spans, waiting until ctx is done.
func (e *Exporter) Close(ctx context.Context) error { return e.provider.Shutdown(ctx) }
