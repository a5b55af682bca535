package etcd

import (
	"context"
	"net"
	"net/url"
	"strconv"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/network/addr"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// These are the etcd versions that the port reports. Clients choose their behavior by them, and
// trust progress notifications only from 3.5.13 on.
const serverVersion, clusterVersion = "3.5.13", "3.5.0"

type authService struct {
	pb.UnimplementedAuthServer
	*Port
}

func (s authService) Authenticate(ctx context.Context, r *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	token, revision, err := connOf(ctx).Authenticate(r.Name, r.Password)
	if failed, ok := err.(*znode.Error); ok && wire.Code(failed.Code) == wire.CodeAuthFailed {
		return nil, rpctypes.ErrGRPCAuthFailed
	} else if err != nil {
		return nil, err
	}
	return &pb.AuthenticateResponse{Header: s.header(revision), Token: token}, nil
}

type clusterService struct {
	pb.UnimplementedClusterServer
	*Port
}

// MemberList needs no login, because clients discover the members before they log in. It includes
// the members' Raft addresses only if the client is allowed to use the cluster.
func (s clusterService) MemberList(ctx context.Context, _ *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	_, _, _, denied := usage(ctx)
	response := &pb.MemberListResponse{Header: s.header(0)}
	if denied == nil {
		response.Header = s.currentHeader(ctx)
	}
	// Do not let this call's cancellation abort the query, because other callers share its result.
	for _, server := range s.server.Cluster(context.WithoutCancel(ctx)).Servers {
		m := &pb.Member{ID: server.ID, Name: "coxswain-" + strconv.FormatUint(server.ID, 10), IsLearner: server.Role == "joining"}
		if denied == nil {
			m.PeerURLs = []string{"raft://" + server.RaftAddr}
		}
		if u := s.clientURL(&server); u != "" {
			m.ClientURLs = []string{withHost(u, server.RaftAddr, reachedAddr(ctx))}
		}
		response.Members = append(response.Members, m)
	}
	return response, nil
}

// clientURL returns the URL of a member's etcd port, or "". For a member that is down it returns
// the last known URL, because clients would otherwise drop the member permanently.
func (p *Port) clientURL(s *health.Server) string {
	if s.Report == nil {
		last, _ := p.urls.Load(s.ID)
		text, _ := last.(string)
		return text
	}
	p.urls.Store(s.ID, s.Report.EtcdURL)
	return s.Report.EtcdURL
}

// withHost fills in the host in the URL of a member that listens on all addresses. It uses the host
// of the member's Raft address. If that is a loopback address, the member runs on this server's
// machine, so it uses the host of reached, the address that the client connected to.
func withHost(text, raftAddr, reached string) string {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() != "" {
		return text
	}
	host, _, _ := net.SplitHostPort(raftAddr)
	if addr.IsLoopback(host) {
		host, _, _ = net.SplitHostPort(reached)
	}
	u.Host = net.JoinHostPort(host, u.Port())
	return u.String()
}

// reachedAddr returns the address at which a call's client has reached this server.
func reachedAddr(ctx context.Context) string {
	dialed := metadataOf(ctx, ":authority")
	// If the client dialed a loopback address, return that address rather than the socket's,
	// because the client may have connected through a forwarded port.
	if host, _, _ := net.SplitHostPort(dialed); addr.IsLoopback(host) {
		return dialed
	}
	return connOf(ctx).LocalAddr().String()
}

// learnURLs polls the members' URLs until the port closes, so that they are known during an outage.
func (p *Port) learnURLs() {
	const interval = 10 * time.Second
	for sleep.For(p.closing, interval) == nil {
		for _, server := range p.server.Cluster(p.closing).Servers {
			p.clientURL(&server)
		}
	}
}

func usage(ctx context.Context) (index uint64, bytes int64, full bool, err error) {
	client, err := clientOf(ctx)
	if err != nil {
		return 0, 0, false, err
	}
	return client.Usage()
}

type maintenanceService struct {
	pb.UnimplementedMaintenanceServer
	*Port
}

func (s maintenanceService) Status(ctx context.Context, _ *pb.StatusRequest) (*pb.StatusResponse, error) {
	index, bytes, _, err := usage(ctx)
	if err != nil {
		return nil, err
	}
	status := s.server.Status()
	response := &pb.StatusResponse{
		Header: s.currentHeader(ctx), Version: serverVersion, DbSize: bytes, DbSizeInUse: bytes,
		Leader: status.Leader, RaftTerm: status.Term, RaftIndex: index, RaftAppliedIndex: index,
	}
	if status.Err != nil {
		response.Errors = []string{statusOf(status.Err).Message()}
	}
	return response, nil
}

// Alarm supports only listing alarms, which "etcdctl endpoint health" needs.
func (s maintenanceService) Alarm(ctx context.Context, r *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	if r.Action != pb.AlarmRequest_GET {
		return s.UnimplementedMaintenanceServer.Alarm(ctx, r)
	}
	_, _, full, err := usage(ctx)
	if err != nil {
		return nil, err
	}
	response := &pb.AlarmResponse{Header: s.currentHeader(ctx)}
	if full {
		response.Alarms = []*pb.AlarmMember{{MemberID: response.Header.MemberId, Alarm: pb.AlarmType_NOSPACE}}
	}
	return response, nil
}
