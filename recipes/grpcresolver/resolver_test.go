package grpcresolver_test

import (
	"context"
	"log"
	"net"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	health "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/recipes/grpcresolver"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// backend is a gRPC server that is registered as an instance of "web".
type backend struct {
	health.UnimplementedHealthServer
	*recipes.Instance
	server  *grpc.Server
	session client.SessionID
	calls   atomic.Int64
}

func (b *backend) Check(context.Context, *health.HealthCheckRequest) (*health.HealthCheckResponse, error) {
	b.calls.Add(1)
	return &health.HealthCheckResponse{}, nil
}

func startBackend(t *testing.T, cluster *servertest.Cluster) *backend {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	c := cluster.Client(t)
	b := &backend{server: grpc.NewServer(), session: c.Session().ID}
	health.RegisterHealthServer(b.server, b)
	go b.server.Serve(listener)
	t.Cleanup(b.server.Stop)
	b.Instance, err = recipes.NewRegistry(c, "/services").Register(t.Context(), recipes.Service{Name: "web", Address: listener.Addr().String()})
	must(t, err)
	return b
}

func (b *backend) awaitCalls(t *testing.T) {
	t.Helper()
	before := b.calls.Load()
	testkit.Eventually(t, "calls reach "+b.Service().Address, func() bool { return b.calls.Load() > before+10 })
}

// dial returns a function that makes one call to target.
func dial(t *testing.T, c *client.Client, target string, options ...grpc.DialOption) func() error {
	conn, err := grpc.NewClient(target, append(options, grpc.WithNoProxy(), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithResolvers(grpcresolver.New(recipes.NewRegistry(c, "/services"))))...)
	must(t, err)
	t.Cleanup(func() { must(t, conn.Close()) })
	return func() error {
		_, err := health.NewHealthClient(conn).Check(t.Context(), &health.HealthCheckRequest{})
		return err
	}
}

func TestCallsContinueWhileInstancesAndLeaderAreKilled(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 3)
	c := cluster.Client(t, func(c *client.Config) { c.Renew = true })
	current := startBackend(t, cluster)
	call := dial(t, c, "coxswain:///web", grpc.WithDefaultServiceConfig(`{"loadBalancingConfig":[{"round_robin":{}}]}`))

	ctx, stop := context.WithCancel(t.Context())
	var calling sync.WaitGroup
	defer calling.Wait()
	defer stop()
	var mayFail atomic.Bool // the call that is in progress at a killed instance
	calling.Go(func() {
		for ctx.Err() == nil {
			if err := call(); err != nil && !mayFail.Swap(false) {
				t.Error(err)
				return
			}
		}
	})
	replaceInstance := func() {
		next := startBackend(t, cluster)
		next.awaitCalls(t)
		mayFail.Store(true)
		current.server.Stop()
		next.awaitCalls(t) // while the dead instance is still registered
		mayFail.Store(false)
		cluster.ExpireSession(current.session)
		current = next
	}
	replaceInstance()
	cluster.ExpireSession(c.Session().ID)
	replaceInstance()
	cluster.Kill(cluster.Leader())
	replaceInstance()

	leader := cluster.Leader()
	cluster.Kill(leader)
	current.awaitCalls(t) // without a quorum
	cluster.Run(leader)
	replaceInstance()
}

func TestResolverFollowsTagsAndHealth(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c, b := cluster.Client(t), startBackend(t, cluster)
	call := dial(t, c, "coxswain:///web?tag=eu&tag=v2")
	awaitNone := func() {
		t.Helper()
		testkit.Eventually(t, "no instance", func() bool {
			err := call()
			return err != nil && strings.Contains(err.Error(), recipes.ErrNoInstance.Error())
		})
	}
	must(t, b.Update(t.Context(), []string{"eu"}, nil))
	awaitNone()
	must(t, b.Update(t.Context(), []string{"v2", "eu"}, nil))
	testkit.Eventually(t, "a successful call", func() bool { return call() == nil })
	b.Fail("no database")
	awaitNone()

	for target, want := range map[string]string{
		"coxswain://web": "invalid target", "coxswain:///web?tags=eu": "invalid target", "coxswain:///a/b": "service name",
	} {
		if err := dial(t, c, target)(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", target, err, want)
		}
	}
}

func TestClientAndRecipesDoNotLinkGRPC(t *testing.T) {
	t.Parallel()
	out, err := exec.Command("go", "list", "-deps", "../../client", "..").CombinedOutput()
	if err != nil || strings.Contains(string(out), "google.golang.org/grpc") {
		t.Errorf("error %v, dependencies:\n%s", err, out)
	}
}

func TestDefaultPolicySpreadsConnections(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c, a, b := cluster.Client(t), startBackend(t, cluster), startBackend(t, cluster)
	for connections := 0; a.calls.Load() == 0 || b.calls.Load() == 0; connections++ {
		if connections == 50 {
			t.Fatal("all connections chose the same instance")
		}
		must(t, dial(t, c, "coxswain:///web")())
	}
}

// serviceLog notes whether a log record has named the service "billing".
type serviceLog struct{ named atomic.Bool }

func (l *serviceLog) Write(record []byte) (int, error) {
	if strings.Contains(string(record), "service=billing") {
		l.named.Store(true)
	}
	return len(record), nil
}

func TestMissingServiceIsLogged(t *testing.T) {
	var logged serviceLog
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)
	c := servertest.Start(t, 1).Client(t)
	if dial(t, c, "coxswain:///billing", grpc.WithDefaultServiceConfig(`{"loadBalancingConfig":[{"round_robin":{}}]}`))() == nil {
		t.Error("the call succeeded")
	}
	testkit.Eventually(t, "a warning that names the service", logged.named.Load)
}
