package tracing

import (
	"testing"

	"github.com/rs/zerolog"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/otelcoxswain"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/server"
)

// A write is one trace, from the program that makes it through the client and the server to the stages of the write.
func TestAWriteIsOneTraceFromItsProgramToTheStages(t *testing.T) {
	spans := tracetest.NewInMemoryExporter()
	provider := sdk.NewTracerProvider(sdk.WithSyncer(spans))
	traces := Exporter{provider, provider.Tracer("server")}
	free, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	log := zerolog.Nop()
	s, err := server.Start(server.Config{DataDir: t.TempDir(), ClientAddr: "127.0.0.1:0", RaftAddr: free[0], Log: &log, Traced: traces.Request})
	if err != nil {
		t.Fatal(err)
	}
	c, err := client.Dial(t.Context(), client.Config{
		Servers: []string{s.ClientAddr()}, Observe: otelcoxswain.Observe(otelcoxswain.WithTracerProvider(provider)),
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, program := provider.Tracer("program").Start(t.Context(), "program")
	if _, _, err := c.Create(ctx, "/a", nil); err != nil {
		t.Fatal(err)
	}
	program.End()
	if err := c.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}

	byID := map[trace.SpanID]sdk.ReadOnlySpan{}
	for _, span := range spans.GetSpans().Snapshots() {
		if span.SpanContext().TraceID() == program.SpanContext().TraceID() {
			byID[span.SpanContext().SpanID()] = span
		}
	}
	found := map[string]bool{} // the names of each span and of those above it
	for _, span := range byID {
		name := span.Name()
		for above := byID[span.Parent().SpanID()]; above != nil; above = byID[above.Parent().SpanID()] {
			name = above.Name() + " > " + name
		}
		found[name] = true
	}
	for _, name := range []string{
		"program",
		"program > coxswain create",
		"program > coxswain create > coxswain create",
		"program > coxswain create > coxswain create > queue",
		"program > coxswain create > coxswain create > commit",
		"program > coxswain create > coxswain create > apply",
	} {
		if !found[name] {
			t.Errorf("no span %s", name)
		}
		delete(found, name)
	}
	if len(found) > 0 {
		t.Errorf("other spans: %v", found)
	}
}
