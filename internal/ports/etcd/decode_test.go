package etcd

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

func TestUnmarshalBoundsNestedMessages(t *testing.T) {
	ops := bytes.Repeat(must(proto.Marshal(&pb.TxnRequest{Success: []*pb.RequestOp{{}}})), messagesMax)
	nested := protowire.AppendBytes([]byte{2<<3 | 2}, protowire.AppendBytes([]byte{4<<3 | 2}, ops))
	if err := unmarshalProto(nested, new(pb.TxnRequest)); err != rpctypes.ErrGRPCTooManyOps {
		t.Errorf("protobuf: %v", err)
	}
	if err := unmarshalProto(must(proto.Marshal(&pb.PutRequest{Value: nested})), new(pb.PutRequest)); err != nil {
		t.Errorf("a value that looks like messages: %v", err)
	}
	text := `{"success":[{}` + strings.Repeat(",{}", messagesMax) + `]}`
	if err := unmarshalJSON([]byte(text), new(pb.TxnRequest)); err != rpctypes.ErrGRPCTooManyOps {
		t.Errorf("JSON: %v", err)
	}
}

// FuzzUnmarshal checks that the JSON decoder rejects nothing but enum names that protojson ignores,
// and that counting messages accepts any input.
func FuzzUnmarshal(f *testing.F) {
	f.Add([]byte(`{"x":1e999,"compare":[{"result":"LESS","target":1}],"success":[{"request_range":{"sortOrder":"up"},"y":[{}]}],"failure":null}`))
	f.Add([]byte("\x12\x04\x22\x02\x12\x00"))
	f.Fuzz(func(t *testing.T, data []byte) {
		m := new(pb.TxnRequest)
		if n := countMessages(data, m.ProtoReflect().Descriptor(), 100); n > len(data)/2 {
			t.Errorf("%d messages in %d bytes", n, len(data))
		}
		lenient := protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(data, m)
		if !json.Valid(data) {
			return // the stream's decoder rejects it first
		}
		if err := unmarshalJSON(data, m); (err == nil) != (lenient == nil) && (err == nil || !strings.HasPrefix(err.Error(), "coxswain: invalid")) {
			t.Errorf("got %v, protojson %v", err, lenient)
		}
	})
}
