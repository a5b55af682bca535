package etcd

import (
	"testing"

	"google.golang.org/grpc"
)

func TestGRPCVersionIsReviewed(t *testing.T) {
	const reviewed = "1.86.0"
	if grpc.Version != reviewed {
		t.Errorf("gRPC is now %s instead of %s: check each assumption in doc.go, then update this test", grpc.Version, reviewed)
	}
}
