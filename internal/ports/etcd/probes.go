package etcd

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

// serveHealth serves /health. If serializable is set, the request is a liveness probe and succeeds
// even without a quorum, because a failure would get the server restarted.
func (p *Port) serveHealth(s *jsonStream, serializable bool) error {
	health := map[string]string{"health": "true", "reason": ""}
	if err := p.server.Status().Err; err != nil && !serializable {
		health["health"], health["reason"] = "false", statusOf(err).Message()
		s.w.WriteHeader(http.StatusServiceUnavailable)
	}
	body, _ := json.Marshal(health) // marshaling strings cannot fail
	return s.write(body)
}

// quorumCheck is etcd's name for the only check that needs a quorum.
const quorumCheck = "linearizable_read"

// probePaths are etcd's probes and their individual checks.
var probePaths = []string{
	"/livez", "/livez/serializable_read",
	"/readyz", "/readyz/serializable_read", "/readyz/data_corruption", "/readyz/" + quorumCheck,
}

// checkProbe returns the reason why a probe fails, or nil. The checks besides quorumCheck pass on any
// running server, because one that finds its data corrupt exits.
func (p *Port) checkProbe(u *url.URL) error {
	if u.Path == "/readyz/"+quorumCheck || u.Path == "/readyz" && !slices.Contains(u.Query()["exclude"], quorumCheck) {
		return p.server.Status().Err
	}
	return nil
}

// serveProbe serves one of probePaths.
func serveProbe(s *jsonStream, problem error) error {
	s.w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if problem == nil {
		return s.write([]byte("ok\n"))
	}
	s.w.WriteHeader(http.StatusServiceUnavailable)
	return s.write([]byte(statusOf(problem).Message() + "\n"))
}

// healthService is gRPC's standard probe. As in etcd, it does not depend on the quorum.
type healthService struct {
	healthpb.UnimplementedHealthServer
	closing <-chan struct{}
}

func (healthService) Check(_ context.Context, r *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	if r.Service != "" {
		return nil, status.Error(codes.NotFound, "unknown service")
	}
	return &healthpb.HealthCheckResponse{Status: healthpb.HealthCheckResponse_SERVING}, nil
}

// Watch serves client-side health checking. The status changes only when the port closes.
func (s healthService) Watch(r *healthpb.HealthCheckRequest, stream healthpb.Health_WatchServer) error {
	current := healthpb.HealthCheckResponse_SERVING
	if r.Service != "" {
		current = healthpb.HealthCheckResponse_SERVICE_UNKNOWN
	}
	if err := stream.Send(&healthpb.HealthCheckResponse{Status: current}); err != nil {
		return err
	}
	select {
	case <-stream.Context().Done():
		return stream.Context().Err()
	// When the port closes, it is enough to end the call, because the client then counts the server
	// as unhealthy.
	case <-s.closing:
		return rpctypes.ErrGRPCStopped
	}
}
