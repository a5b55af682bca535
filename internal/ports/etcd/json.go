package etcd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/service/budget"
)

const (
	// jsonBytesMax limits a JSON request. It allows for the overhead of base64.
	jsonBytesMax = 2 * receiveBytesMax

	// jsonCopies is the memory that encoding a response takes, as a multiple of its data.
	jsonCopies = 4

	jsonReadTimeout = 3 * ioTimeout
)

// route is a method that net/http serves. One of unary and stream is set.
type route struct {
	method  string
	service any
	unary   grpc.MethodHandler
	stream  grpc.StreamHandler
}

func (p *Port) addRoutes(desc *grpc.ServiceDesc, service any) {
	add := func(r route) {
		for _, path := range pathsOf(desc.ServiceName, r.method) {
			p.routes[path] = r
		}
	}
	for _, m := range desc.Methods {
		add(route{method: m.MethodName, service: service, unary: m.Handler})
	}
	for _, s := range desc.Streams {
		add(route{method: s.StreamName, service: service, stream: s.Handler})
	}
}

// pathsOf returns the URL paths that etcd's API module declares for a method. For a service that
// the module lacks, it derives the path from the service and method names.
func pathsOf(service, method string) (paths []string) {
	d, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(service + "." + method))
	if err != nil {
		_, name, _ := strings.Cut(service, ".")
		return []string{strings.ToLower("/v3/" + name + "/" + method)}
	}
	rule := proto.GetExtension(d.Options(), annotations.E_Http).(*annotations.HttpRule)
	for _, binding := range append([]*annotations.HttpRule{rule}, rule.GetAdditionalBindings()...) {
		if path := binding.GetPost(); path != "" {
			paths = append(paths, path)
		}
	}
	return paths
}

// olderPaths rewrites the URL prefixes of earlier etcd releases, which some clients still use by
// default.
var olderPaths = strings.NewReplacer("/v3beta/", "/v3/", "/v3alpha/", "/v3/")

// serveJSON serves the JSON gateway and the probes.
func (p *Port) serveJSON(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	ctx, cancel := context.WithCancel(metadata.NewIncomingContext(r.Context(), metadata.Pairs(
		rpctypes.TokenFieldNameSwagger, r.Header.Get("Authorization"),
		rpctypes.TokenFieldNameGRPC, r.Header.Get("Grpc-Metadata-Token"),
		rpctypes.MetadataRequireLeaderKey, r.Header.Get("Grpc-Metadata-Hasleader"),
		":authority", r.Host,
	)))
	defer cancel()
	s := newJSONStream(ctx, w, r.Body, r.ContentLength)
	s.encoders = p.encoders
	// Ignore the error: if setting the deadline fails, reading the body fails too.
	_ = s.control.SetReadDeadline(time.Now().Add(jsonReadTimeout))
	s.multiplexed = r.ProtoMajor == 2
	route, known := p.routes[olderPaths.Replace(r.URL.Path)]
	leave, err := enter(ctx, kindOf(route.method, route.stream != nil), func() int { return s.size })
	if err != nil {
		s.streaming = route.stream != nil
		s.fail(statusOf(err))
		return
	}
	defer leave()
	switch {
	case r.URL.Path == "/version":
		err = s.write(fmt.Appendf(nil, `{"etcdserver":%q,"etcdcluster":%q}`, serverVersion, clusterVersion))
	case r.URL.Path == "/health":
		err = p.serveHealth(s, r.URL.Query().Get("serializable") == "true")
	case slices.Contains(probePaths, r.URL.Path):
		err = serveProbe(s, p.checkProbe(r.URL))
	// Reject requests from browsers, or any web page could write to a loopback port.
	case r.Header.Get("Origin") != "":
		err = status.Error(codes.PermissionDenied, "coxswain: requests from web pages are not accepted")
	case r.URL.Path == "/metrics":
		err = p.serveMetrics(s, r)
	case r.URL.Path == "/v2" || strings.HasPrefix(r.URL.Path, "/v2/"):
		err = status.Error(codes.NotFound, "coxswain: etcd's v2 API is not supported; use a v3 client")
	case !known:
		err = status.Error(codes.NotFound, "Not Found")
	case r.Method != http.MethodPost:
		err = status.Error(codes.Unimplemented, "Method Not Allowed")
	case route.unary != nil:
		err = s.serveUnary(route, p.interceptUnary)
	default:
		defer s.beginStream()()
		err = p.interceptStream(route.service, s, &grpc.StreamServerInfo{FullMethod: route.method}, route.stream)
	}
	if err != nil {
		s.fail(statusOf(err))
	}
}

// jsonStream is a [grpc.ServerStream] over one HTTP request, whose body is a sequence of messages.
type jsonStream struct {
	grpc.ServerStream // nil: the handlers use no headers or trailers
	ctx               context.Context
	w                 http.ResponseWriter
	control           *http.ResponseController
	encoders          encoders
	streaming, sent   bool
	multiplexed       bool // other requests share the connection
	// response is the reservation for the message being written if multiplexed is set. Otherwise
	// [conn].response holds it.
	response backend.Reservation
	// started clears the read deadline once, after a stream's first request, unless the stream has
	// already ended.
	started sync.Once

	reading sync.Mutex    // held during a read, which may outlast the handler
	decoder *json.Decoder // reads from s; nil once the request is over
	body    io.Reader
	size    int // upper bound on the size of a message

	// State of the current message.
	admission
	read     int
	rejected error
}

type jsonKey struct{}

// isJSON reports whether ctx belongs to a [jsonStream].
func isJSON(ctx context.Context) bool { return ctx.Value(jsonKey{}) != nil }

func newJSONStream(ctx context.Context, w http.ResponseWriter, body io.Reader, length int64) *jsonStream {
	s := &jsonStream{w: w, control: http.NewResponseController(w), body: body, size: jsonBytesMax}
	if length >= 0 {
		s.size = int(min(length, jsonBytesMax))
	}
	ctx = context.WithValue(ctx, jsonKey{}, true)
	s.ctx, s.decoder = context.WithValue(ctx, admissionKey{}, &s.admission), json.NewDecoder(s)
	return s
}

// Read reads the body for the decoder, and waits for memory once a message proves large.
func (s *jsonStream) Read(p []byte) (int, error) {
	if s.read >= jsonBytesMax {
		s.rejected = rpctypes.ErrGRPCRequestTooLarge
	} else if s.read >= backend.LargeBytes && s.held == nil && s.rejected == nil {
		s.rejected = s.awaitMemory()
	}
	if s.rejected != nil {
		return 0, s.rejected
	}
	n, err := s.body.Read(p[:min(len(p), backend.LargeBytes)])
	s.read += n
	return n, err
}

// awaitMemory waits until there is memory for the request. For a unary request it clears the read
// deadline during the wait, because HTTP/2 cannot extend a deadline that has passed.
func (s *jsonStream) awaitMemory() error {
	if s.streaming {
		return s.await(s.ctx, s.size)
	}
	_ = s.control.SetReadDeadline(time.Time{}) // if this fails, so does the second SetReadDeadline call
	err := s.await(s.ctx, s.size)
	return cmp.Or(err, s.control.SetReadDeadline(time.Now().Add(jsonReadTimeout)))
}

func (s *jsonStream) Context() context.Context { return s.ctx }

func (s *jsonStream) serveUnary(r route, intercept grpc.UnaryServerInterceptor) error {
	defer s.release()
	response, err := r.unary(r.service, s.ctx, func(request any) error {
		if err := s.RecvMsg(request); err != nil && err != io.EOF {
			return err
		}
		// Read the body to its end, because net/http notices a client's disconnect only after that.
		if _, err := s.decoder.Token(); err != io.EOF {
			return cmp.Or(s.rejected, status.Error(codes.InvalidArgument, "coxswain: the body must be one JSON object"))
		}
		s.received()
		s.decoder = nil                               // frees its buffer
		return s.control.SetReadDeadline(time.Time{}) // clear the deadline: a lock call may wait indefinitely
	}, intercept)
	if err != nil {
		return err
	}
	return s.SendMsg(response)
}

// beginStream prepares s for a streaming call, which writes responses while it still reads
// requests. The returned function interrupts any read in progress.
func (s *jsonStream) beginStream() (end func()) {
	s.streaming = true
	if !s.multiplexed {
		_ = s.control.EnableFullDuplex() // cannot fail over HTTP/1
		s.w.Header().Set("Connection", "close")
	}
	return func() {
		s.started.Do(func() {})
		_ = s.control.SetReadDeadline(time.Now())
		s.reading.Lock()
		defer s.reading.Unlock()
		s.decoder = nil
	}
}

func (s *jsonStream) RecvMsg(m any) error {
	s.reading.Lock()
	defer s.reading.Unlock()
	if s.decoder == nil {
		return io.EOF
	}
	var text json.RawMessage
	if s.streaming {
		s.read = 0
		defer s.release()
	}
	err := s.decoder.Decode(&text)
	if err == nil {
		err = unmarshalJSON(text, messageOf(m))
	}
	if err == nil && s.streaming {
		s.started.Do(func() { err = s.control.SetReadDeadline(time.Time{}) })
	}
	if s.rejected != nil {
		return s.rejected
	} else if err == nil || err == io.EOF || err == rpctypes.ErrGRPCTooManyOps {
		return err
	}
	return status.Error(codes.InvalidArgument, err.Error())
}

func (s *jsonStream) SendMsg(m any) error {
	var reservation backend.Reservation
	if r, ok := m.(reserved); ok {
		reservation = r.Reservation
		defer r.Release()
		r.Sending()
		response := &s.response
		// Over HTTP/1, let conn.Write split the message and report its progress. Splitting it here
		// would turn it into several HTTP chunks.
		if !s.multiplexed {
			response = &connOf(s.ctx).response
		}
		m, *response = r.message, r.Reservation
		defer func() { *response = nil }()
	}
	text, err := s.encode(m)
	if err != nil {
		return err
	}
	// Reduce the reservation to the size of the encoded text. A streaming call keeps its full
	// reservation, because its handler may still reference the events.
	if reservation != nil && !s.streaming {
		reservation.Encoded(cap(text))
	}
	return s.write(text)
}

func (s *jsonStream) encode(m any) ([]byte, error) {
	switch m := m.(type) {
	case encoded:
		return m, nil
	case *pb.WatchResponse:
		release := s.encoders.acquire(len(m.Events))
		defer release()
	}
	if s.streaming {
		return marshalLine(messageOf(m))
	}
	return marshalJSON(messageOf(m), false)
}

// marshalLine encodes one message of a stream as a line of JSON.
func marshalLine(m proto.Message) ([]byte, error) {
	text, err := marshalJSON(m, true)
	return append(text, '\n'), err
}

func marshalJSON(m proto.Message, asResult bool) ([]byte, error) {
	spaced, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(m)
	if err != nil {
		return nil, err
	}
	if asResult {
		spaced = fmt.Appendf(nil, `{"result":%s}`, spaced)
	}
	// Compact the JSON into text, because protojson inserts spaces at random.
	var text bytes.Buffer
	err = json.Compact(&text, spaced)
	return text.Bytes(), err
}

// write sends one message. In a stream, each message is one line and one HTTP chunk, which some
// clients rely on.
func (s *jsonStream) write(text []byte) error {
	s.sent = true
	_ = s.control.SetWriteDeadline(time.Now().Add(budget.PauseMax))
	_, err := writeReserved(s.w, text, s.response)
	if err != nil || !s.streaming && !s.multiplexed {
		return err
	}
	if err := s.control.Flush(); err != nil || !s.multiplexed {
		return err
	}
	// Clear the deadline. Otherwise HTTP/2 would reset the stream when it passes, even if no write
	// is in progress.
	return s.control.SetWriteDeadline(time.Time{})
}

// fail sends an error response. Its body has the fields of both etcd 3.5's error format and that of
// later releases.
func (s *jsonStream) fail(failure *status.Status) {
	code := runtime.HTTPStatusFromCode(failure.Code())
	body := map[string]any{"code": failure.Code(), "message": failure.Message()}
	if s.streaming {
		body["grpc_code"], body["http_code"], body["http_status"] = failure.Code(), code, http.StatusText(code)
		body = map[string]any{"error": body}
	} else {
		body["error"] = failure.Message()
	}
	if !s.sent {
		s.w.WriteHeader(code)
	}
	text, _ := json.Marshal(body) // marshaling strings and numbers cannot fail
	if s.streaming {
		text = append(text, '\n')
	}
	_ = s.write(text) // fails only if the client is gone
}
