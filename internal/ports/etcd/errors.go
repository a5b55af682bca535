package etcd

import (
	"cmp"
	"path"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// etcdErrors maps error codes to their etcd equivalents.
var etcdErrors = map[wire.Code]error{
	wire.Code(kv.CodeKeyNotFound):    rpctypes.ErrGRPCKeyNotFound,
	wire.Code(kv.CodeLeaseNotFound):  rpctypes.ErrGRPCLeaseNotFound,
	wire.Code(kv.CodeLeaseExists):    rpctypes.ErrGRPCLeaseExist,
	wire.Code(kv.CodeCompacted):      rpctypes.ErrGRPCCompacted,
	wire.Code(kv.CodeFutureRevision): rpctypes.ErrGRPCFutureRev,
	wire.CodeTooLarge:                rpctypes.ErrGRPCRequestTooLarge,
	wire.CodeNoSpace:                 rpctypes.ErrGRPCNoSpace,
	wire.CodeThrottled:               rpctypes.ErrGRPCRequestTooManyRequests,
	wire.CodeNoAuth:                  rpctypes.ErrGRPCPermissionDenied,
	wire.CodeAuthFailed:              rpctypes.ErrGRPCInvalidAuthToken,
	wire.CodeNoQuorum:                rpctypes.ErrGRPCNoLeader,
	wire.CodeForgotten:               rpctypes.ErrGRPCTimeout,
	wire.CodeDraining:                rpctypes.ErrGRPCStopped,
}

// ownCodes maps the remaining error codes to gRPC codes. The default is FailedPrecondition, which
// clients do not retry.
var ownCodes = map[wire.Code]codes.Code{
	wire.CodeQuotaExceeded: codes.ResourceExhausted,
	wire.CodeTooMany:       codes.ResourceExhausted,
	wire.CodeThrottled:     codes.Unavailable, // read-only during a switch-over
	wire.CodeBusy:          codes.Unavailable,
	wire.CodeUnimplemented: codes.Unimplemented,
}

// statusOf returns the status that a client gets for err.
func statusOf(err error) *status.Status {
	failed, ok := err.(*znode.Error)
	if !ok {
		if s, ok := status.FromError(err); ok {
			return s
		}
		return status.FromContextError(err)
	}
	code := wire.Code(failed.Code)
	if failed == backend.ErrNoLogin {
		return status.Convert(rpctypes.ErrGRPCUserEmpty)
	} else if known := etcdErrors[code]; known != nil && failed.Reason != znode.ReasonReadOnly {
		return status.Convert(known)
	}
	text := failed.Detail
	if failed.Path != "" {
		text = failed.Error()
	}
	return status.New(cmp.Or(ownCodes[code], codes.FailedPrecondition), "coxswain: "+text)
}

// alternatives lists advice for unsupported methods, by prefix of the method name.
var alternatives = [][2]string{
	{"Member", "use coxswain members"},
	{"MoveLeader", "a server transfers leadership when it stops"},
	{"User", "use cox user"},
	{"Role", "use cox role"},
	{"Auth", "use cox access"},
	{"Snapshot", "use coxswain backup"},
	{"Downgrade", "use coxswain members level"},
	{"Defragment", "coxswain needs no defragmentation"},
	{"Hash", "replicas compare their digests continuously; use cox status"},
	{"Alarm", "alarms clear themselves; use cox status"},
	{"RangeStream", "use Range with a limit"},
}

func unimplemented(method string) error {
	name := path.Base(method)
	text := "coxswain: " + name + " is not supported"
	for _, a := range alternatives {
		if strings.HasPrefix(name, a[0]) {
			return status.Error(codes.Unimplemented, text+"; "+a[1])
		}
	}
	return status.Error(codes.Unimplemented, text)
}
