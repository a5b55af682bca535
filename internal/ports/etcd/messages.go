package etcd

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
)

// etcd publishes the Lock and Election services only in its server module, and importing that would
// pull in all of its dependencies. The messages are therefore declared here, and package protobuf
// derives their descriptors from the struct tags.

// message is embedded in a struct to make it implement protoadapt.MessageV1. Its methods are empty,
// because messages are never reused or printed.
type message struct{}

func (*message) Reset()         {}
func (*message) String() string { return "" }
func (*message) ProtoMessage()  {}

// campaignRequest is etcd's CampaignRequest. It also serves as LockRequest and LeaderRequest, which
// have only its leading fields.
type campaignRequest struct {
	message
	Name  []byte `protobuf:"bytes,1,opt,name=name,proto3"`
	Lease int64  `protobuf:"varint,2,opt,name=lease,proto3"`
	Value []byte `protobuf:"bytes,3,opt,name=value,proto3"`
}

// lockResponse is etcd's LockResponse. It also serves as the response of the methods that return
// only a header.
type lockResponse struct {
	message
	Header *pb.ResponseHeader `protobuf:"bytes,1,opt,name=header,proto3"`
	Key    []byte             `protobuf:"bytes,2,opt,name=key,proto3"`
}

type unlockRequest struct {
	message
	Key []byte `protobuf:"bytes,1,opt,name=key,proto3"`
}

type leaderKey struct {
	message
	Name  []byte `protobuf:"bytes,1,opt,name=name,proto3"`
	Key   []byte `protobuf:"bytes,2,opt,name=key,proto3"`
	Rev   int64  `protobuf:"varint,3,opt,name=rev,proto3"`
	Lease int64  `protobuf:"varint,4,opt,name=lease,proto3"`
}

type campaignResponse struct {
	message
	Header *pb.ResponseHeader `protobuf:"bytes,1,opt,name=header,proto3"`
	Leader *leaderKey         `protobuf:"bytes,2,opt,name=leader,proto3"`
}

// proclaimRequest is etcd's ProclaimRequest. It also serves as ResignRequest, which lacks the
// value.
type proclaimRequest struct {
	message
	Leader *leaderKey `protobuf:"bytes,1,opt,name=leader,proto3"`
	Value  []byte     `protobuf:"bytes,2,opt,name=value,proto3"`
}

type leaderResponse struct {
	message
	Header *pb.ResponseHeader `protobuf:"bytes,1,opt,name=header,proto3"`
	Kv     *mvccpb.KeyValue   `protobuf:"bytes,2,opt,name=kv,proto3"`
}

var lockDesc = grpc.ServiceDesc{
	ServiceName: "v3lockpb.Lock", HandlerType: (*any)(nil),
	Methods: []grpc.MethodDesc{unary("Lock", (*Port).lock), unary("Unlock", (*Port).unlock)},
}

var electionDesc = grpc.ServiceDesc{
	ServiceName: "v3electionpb.Election", HandlerType: (*any)(nil),
	Methods: []grpc.MethodDesc{
		unary("Campaign", (*Port).campaign), unary("Proclaim", (*Port).proclaim), unary("Leader", (*Port).leader), unary("Resign", (*Port).resign),
	},
	Streams: []grpc.StreamDesc{{StreamName: "Observe", ServerStreams: true, Handler: func(p any, stream grpc.ServerStream) error {
		r := new(campaignRequest)
		if err := stream.RecvMsg(r); err != nil {
			return err
		}
		return p.(*Port).observe(r, stream)
	}}},
}

func unary[Request, Response any](name string, handle func(*Port, context.Context, *Request) (*Response, error)) grpc.MethodDesc {
	return grpc.MethodDesc{MethodName: name, Handler: func(p any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
		r := new(Request)
		if err := decode(r); err != nil {
			return nil, err
		}
		return intercept(ctx, r, &grpc.UnaryServerInfo{FullMethod: name}, func(ctx context.Context, _ any) (any, error) {
			return handle(p.(*Port), ctx, r)
		})
	}}
}
