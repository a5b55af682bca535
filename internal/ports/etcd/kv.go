package etcd

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/znode"
)

type kvService struct {
	pb.UnimplementedKVServer
	*Port
}

// serve converts a request to an operation with convert, runs it, and builds the response from its
// result with respond.
func serve[Request, Response any](
	ctx context.Context, p *Port, request *Request, stale bool,
	convert func(*Request) (kv.Op, error), respond func(*Request, *kv.Result, *pb.ResponseHeader) *Response,
) (*Response, error) {
	op, err := convert(request)
	if err != nil {
		return nil, err
	}
	result, err := do(ctx, &op, stale)
	if err != nil {
		return nil, err
	}
	return respond(request, result, p.header(result.Revision)), nil
}

func (s kvService) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	return serve(ctx, s.Port, r, r.Serializable, rangeOp, rangeResponse)
}

func (s kvService) Put(ctx context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
	return serve(ctx, s.Port, r, false, putOp, putResponse)
}

func (s kvService) DeleteRange(ctx context.Context, r *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	return serve(ctx, s.Port, r, false, deleteOp, deleteResponse)
}

func (s kvService) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	// A transaction is serializable only if it has operations and all are serializable ranges.
	ops := slices.Concat(r.Success, r.Failure)
	stale := len(ops) > 0 && !slices.ContainsFunc(ops, func(op *pb.RequestOp) bool { return !op.GetRequestRange().GetSerializable() })
	return serve(ctx, s.Port, r, stale, s.checkedTxnOp, txnResponse)
}

func (s kvService) checkedTxnOp(r *pb.TxnRequest) (kv.Op, error) {
	op, err := txnOp(r, s.server.TxnOpsMax(), kv.DepthMax)
	if err != nil {
		return op, err
	}
	if _, ok := footprintOf(&op); !ok {
		return op, rpctypes.ErrGRPCDuplicateKey
	}
	return op, nil
}

func (s kvService) Compact(ctx context.Context, r *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	result, err := do(ctx, &kv.Op{Kind: kv.Compact, Revision: r.Revision}, false)
	if err != nil {
		return nil, err
	}
	return &pb.CompactionResponse{Header: s.header(result.Revision)}, nil
}

func keyOf(n *znode.Node) []byte {
	// Decoding the name cannot fail, because package kv returns only nodes that are keys.
	key, _ := keyspace.AppendKey(make([]byte, 0, len(n.Name())), n.Name())
	return key
}

// keyValue converts a node to a key-value pair. It returns nil if n is nil.
func keyValue(n *znode.Node) *mvccpb.KeyValue {
	if n == nil {
		return nil
	}
	return &mvccpb.KeyValue{
		Key: keyOf(n), Value: n.Data(), Lease: n.Lease(),
		CreateRevision: kv.FieldCreate.Of(n), ModRevision: kv.FieldMod.Of(n), Version: kv.FieldVersion.Of(n),
	}
}

func keyValues(nodes []*znode.Node) []*mvccpb.KeyValue {
	all := make([]*mvccpb.KeyValue, len(nodes))
	for i, n := range nodes {
		all[i] = keyValue(n)
	}
	return all
}

func rangeResponse(r *pb.RangeRequest, result *kv.Result, h *pb.ResponseHeader) *pb.RangeResponse {
	response := &pb.RangeResponse{Header: h, Kvs: keyValues(result.Nodes), More: result.More, Count: result.Count}
	if r.KeysOnly {
		for _, pair := range response.Kvs {
			pair.Value = nil
		}
	}
	return response
}

func putResponse(r *pb.PutRequest, result *kv.Result, h *pb.ResponseHeader) *pb.PutResponse {
	response := &pb.PutResponse{Header: h}
	if r.PrevKv && len(result.Nodes) > 0 {
		response.PrevKv = keyValue(result.Nodes[0])
	}
	return response
}

func deleteResponse(r *pb.DeleteRangeRequest, result *kv.Result, h *pb.ResponseHeader) *pb.DeleteRangeResponse {
	response := &pb.DeleteRangeResponse{Header: h, Deleted: result.Count}
	if r.PrevKv {
		response.PrevKvs = keyValues(result.Nodes)
	}
	return response
}

func txnResponse(r *pb.TxnRequest, result *kv.Result, h *pb.ResponseHeader) *pb.TxnResponse {
	response, branch := &pb.TxnResponse{Header: h, Succeeded: result.Succeeded}, r.GetFailure()
	if result.Succeeded {
		branch = r.GetSuccess()
	}
	for i, request := range branch {
		result, op := &result.Results[i], new(pb.ResponseOp)
		h := &pb.ResponseHeader{Revision: int64(result.Revision)}
		switch r := request.Request.(type) {
		case *pb.RequestOp_RequestRange:
			op.Response = &pb.ResponseOp_ResponseRange{ResponseRange: rangeResponse(r.RequestRange, result, h)}
		case *pb.RequestOp_RequestPut:
			op.Response = &pb.ResponseOp_ResponsePut{ResponsePut: putResponse(r.RequestPut, result, h)}
		case *pb.RequestOp_RequestDeleteRange:
			op.Response = &pb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: deleteResponse(r.RequestDeleteRange, result, h)}
		case *pb.RequestOp_RequestTxn:
			op.Response = &pb.ResponseOp_ResponseTxn{ResponseTxn: txnResponse(r.RequestTxn, result, new(pb.ResponseHeader))}
		}
		response.Responses = append(response.Responses, op)
	}
	return response
}
