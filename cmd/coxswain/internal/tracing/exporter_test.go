package tracing

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	spans "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/coxswain-io/coxswain/internal/service/measure"
	"github.com/coxswain-io/coxswain/wire"
)

// A write is a span below the client's, with a span for each stage.
func TestRequestIsSentWithItsStages(t *testing.T) {
	received := make(chan *collector.ExportTraceServiceRequest, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		var request collector.ExportTraceServiceRequest
		if err != nil || r.URL.Path != "/v1/traces" || proto.Unmarshal(body, &request) != nil {
			t.Errorf("%s with %d bytes: %v", r.URL, len(body), err)
		}
		received <- &request
	}))
	defer server.Close()
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", server.URL)
	t.Setenv("OTEL_SERVICE_NAME", "locks")
	if !Wanted() {
		t.Fatal("no traces are wanted")
	}
	e, err := New(t.Context(), "v1", 3, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	client := wire.Trace{ID: [16]byte{7}, Span: [8]byte{8}, Flags: 1}
	end := time.Unix(1_800_000_000, 0)
	e.Request(measure.Operation{Kind: wire.Set, Path: "/app", Trace: client, Ended: end, Took: 6 * time.Second,
		Queue: time.Second, Commit: 3 * time.Second, Apply: 2 * time.Second})
	if err := e.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	sent := (<-received).ResourceSpans[0]
	if about := sent.Resource.String(); !strings.Contains(about, "locks") || !strings.Contains(about, "v1") {
		t.Errorf("the service is %s", about)
	}
	byName := map[string]*spans.Span{}
	for _, s := range sent.ScopeSpans[0].Spans {
		byName[s.Name] = s
		if [16]byte(s.TraceId) != client.ID {
			t.Errorf("%s belongs to the trace %x", s.Name, s.TraceId)
		}
	}
	whole := byName["coxswain set"]
	if whole == nil || [8]byte(whole.ParentSpanId) != client.Span || !strings.Contains(whole.String(), "/app") {
		t.Fatalf("the request's span is %v", whole)
	}
	for name, want := range map[string][2]int{"coxswain set": {6, 0}, "queue": {6, 5}, "commit": {5, 2}, "apply": {2, 0}} {
		s := byName[name]
		if s == nil || name != whole.Name && string(s.ParentSpanId) != string(whole.SpanId) {
			t.Errorf("the span %s is %v", name, s)
			continue
		}
		for i, at := range []uint64{s.StartTimeUnixNano, s.EndTimeUnixNano} {
			if before := end.Sub(time.Unix(0, int64(at))); before != time.Duration(want[i])*time.Second {
				t.Errorf("%s begins or ends %v before the answer, not %d s", name, before, want[i])
			}
		}
	}
}

func TestOtherProtocolsAreRefused(t *testing.T) {
	t.Setenv("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc")
	if _, err := New(t.Context(), "", 1, zerolog.Nop()); err == nil || !strings.Contains(err.Error(), "http/protobuf") {
		t.Errorf("grpc: %v", err)
	}
}

func TestNewToleratesPlatformVariables(t *testing.T) {
	t.Setenv("OTEL_EXPORTER_OTLP_PROTOCOL", "HTTP/PROTOBUF")
	t.Setenv("OTEL_RESOURCE_ATTRIBUTES", "team=a,")
	collector := httptest.NewServer(http.NotFoundHandler())
	defer collector.Close()
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", collector.URL)
	exporter, err := New(t.Context(), "", 1, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	if err := exporter.Close(t.Context()); err != nil {
		t.Error(err)
	}
}
