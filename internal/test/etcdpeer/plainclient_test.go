//go:build interop

package etcdpeer

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
)

// grpcPaths maps the paths of the JSON gateway to those of gRPC.
var grpcPaths = map[string]string{
	"auth/authenticate": pb.Auth_Authenticate_FullMethodName,
	"kv/put":            pb.KV_Put_FullMethodName,
	"kv/range":          pb.KV_Range_FullMethodName,
	"lease/keepalive":   pb.Lease_LeaseKeepAlive_FullMethodName,
	"lock/lock":         "/v3lockpb.Lock/Lock",
	"watch":             pb.Watch_Watch_FullMethodName,
}

// plainClient is a [client] of one server that retries only to replace a stale token. It frames gRPC
// itself, because the server expects retries from grpc-go's user agent.
type plainClient struct {
	transport http.Transport
	addr      string
	grpc      bool
	password  *atomic.Value
	token     atomic.Value
}

func newPlainClient(addr string, grpc bool, password *atomic.Value) *plainClient {
	c := &plainClient{addr: addr, grpc: grpc, password: password}
	c.transport.Protocols = new(http.Protocols)
	c.transport.Protocols.SetHTTP1(!grpc)
	c.transport.Protocols.SetUnencryptedHTTP2(grpc)
	return c
}

func (c *plainClient) encode(m proto.Message) []byte {
	if c.grpc {
		return must(proto.Marshal(m))
	}
	return must(protojson.Marshal(m))
}

// open sends a request, and returns a function that reads the next response until ctx is canceled.
func (c *plainClient) open(ctx context.Context, method string, body []byte) (func(proto.Message) error, error) {
	path, contentType := "/v3/"+method, "application/json"
	if c.grpc {
		path, contentType = grpcPaths[method], "application/grpc"
		body = append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(body))), body...)
	}
	request := must(http.NewRequestWithContext(ctx, "POST", "http://"+c.addr+path, bytes.NewReader(body)))
	request.Header.Set("Content-Type", contentType)
	if token, ok := c.token.Load().(string); ok && method != "auth/authenticate" {
		request.Header.Set("Authorization", token)
	}
	r, err := c.transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { r.Body.Close() })
	if c.grpc {
		return func(m proto.Message) error { return readGRPC(r, m) }, nil
	}
	decoder := json.NewDecoder(r.Body)
	return func(m proto.Message) error { return readJSON(decoder, m) }, nil
}

func readGRPC(r *http.Response, m proto.Message) error {
	var header [5]byte
	if _, err := io.ReadFull(r.Body, header[:]); err != nil {
		return fmt.Errorf("%w: %s%s", err, r.Header.Get("Grpc-Message"), r.Trailer.Get("Grpc-Message"))
	}
	data := make([]byte, binary.BigEndian.Uint32(header[1:]))
	if _, err := io.ReadFull(r.Body, data); err != nil {
		return err
	}
	return proto.Unmarshal(data, m)
}

func readJSON(decoder *json.Decoder, m proto.Message) error {
	var fields map[string]json.RawMessage
	if err := decoder.Decode(&fields); err != nil {
		return err
	}
	text := must(json.Marshal(fields))
	if fields["result"] != nil {
		text = fields["result"]
	} else if fields["header"] == nil {
		return fmt.Errorf("%s", text)
	}
	return protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(text, m)
}

func (c *plainClient) callOnce(ctx context.Context, method string, body []byte, response proto.Message) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	next, err := c.open(ctx, method, body)
	if err != nil {
		return err
	}
	return next(response)
}

func (c *plainClient) call(ctx context.Context, method string, body []byte, response proto.Message) error {
	err := c.callOnce(ctx, method, body, response)
	if err == nil || !strings.Contains(err.Error(), "invalid auth token") {
		return err
	}
	if err := c.logIn(ctx); err != nil {
		return err
	}
	return c.callOnce(ctx, method, body, response)
}

func (c *plainClient) logIn(ctx context.Context) error {
	var r pb.AuthenticateResponse
	err := c.callOnce(ctx, "auth/authenticate", c.encode(&pb.AuthenticateRequest{Name: "app", Password: c.password.Load().(string)}), &r)
	if err == nil {
		c.token.Store(r.Token)
	}
	return err
}

func (c *plainClient) put(ctx context.Context, key string) error {
	return c.call(ctx, "kv/put", c.encode(&pb.PutRequest{Key: []byte(key)}), new(pb.PutResponse))
}

func (c *plainClient) get(ctx context.Context, key string) error {
	return c.call(ctx, "kv/range", c.encode(&pb.RangeRequest{Key: []byte(key)}), new(pb.RangeResponse))
}

func (c *plainClient) renew(ctx context.Context, lease int64) error {
	var r pb.LeaseKeepAliveResponse
	err := c.call(ctx, "lease/keepalive", c.encode(&pb.LeaseKeepAliveRequest{ID: lease}), &r)
	if err == nil && r.TTL <= 0 {
		return errLeaseLost
	}
	return err
}

func (c *plainClient) lock(ctx context.Context, name string, lease int64) error {
	body := must(json.Marshal(map[string]any{"name": []byte(name), "lease": lease}))
	if c.grpc { // the API module lacks this message
		body = protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), name)
		body = protowire.AppendVarint(protowire.AppendTag(body, 2, protowire.VarintType), uint64(lease))
	}
	return c.call(ctx, "lock/lock", body, new(emptypb.Empty))
}

func (c *plainClient) watch(ctx context.Context, prefix string) (eventSource, error) {
	next, err := c.open(ctx, "watch", c.encode(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: []byte(prefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(prefix))},
	}}))
	if err != nil {
		return nil, err
	}
	events := func() ([]*clientv3.Event, error) {
		var r pb.WatchResponse
		err := next(&r)
		if r.Canceled {
			err = fmt.Errorf("canceled: %s", r.CancelReason)
		}
		return r.Events, err
	}
	_, err = events()
	return events, err
}
