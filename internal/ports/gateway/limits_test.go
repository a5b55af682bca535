package gateway_test

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/ports/gateway"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// dialRaw opens a connection and sends the start of a request.
func (s *site) dialRaw(t *testing.T, request string) net.Conn {
	t.Helper()
	conn, err := s.transport.DialContext(t.Context(), "tcp", s.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if _, err := io.WriteString(conn, request); err != nil {
		t.Fatal(err)
	}
	return conn
}

func TestFullPortRejectsAndReports(t *testing.T) {
	t.Parallel()
	cluster, sites := upToDate(t, 1)
	l, err := gateway.Listen("127.0.0.1:0", 8, nil)
	if err != nil {
		t.Fatal(err)
	}
	s, session := serveOn(t, l, new(net.Dialer).DialContext, cluster.Server(0), nil), sites[0].open(t, "?ttl=10m")
	for range 7 {
		s.follow(t, "/v1/watch/a")
	}
	s.run(t, []step{{"PUT /v1/session", "", session, 200, ""}, {"GET /v1/watch/a", "", "", 429, "wait limit (7)"}})
	// The rejected stream's connection may take a moment to free its slot.
	for status := 0; status != http.StatusContinue; {
		conn := s.dialRaw(t, "PUT /v1/nodes/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n")
		if _, err := fmt.Fscanf(conn, "HTTP/1.1 %d", &status); err != nil {
			t.Fatal(err)
		}
	}
	s.run(t, []step{{"GET /", "", "", 429, "connection limit (8)"}})
	sites[0].awaitBody(t, "/v1/cluster", "http-full")
	var metrics strings.Builder
	if l.WriteMetrics(&metrics); !strings.Contains(metrics.String(), `coxswain_http_rejected_total{limit="streams"} 1`) {
		t.Error(&metrics)
	}
}

// useUp takes all the memory of one kind from a namespace, until release is called.
func (s *site) useUp(t *testing.T, namespace string, kind budget.Kind) (release func()) {
	conn, err := s.server.ConnectAdministrator()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	holder := conn.(interface{ NewHolder(func()) *budget.Holder }).NewHolder(nil)
	_ = holder.Move(namespace, budget.Always)
	holder.Set(kind, 1023<<20)
	t.Cleanup(holder.Close)
	return holder.Close
}

func TestUploadsShareABudget(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s, large := sites[0], strings.Repeat("x", 8<<10)
		s.expect(t, 201, "PUT /v1/nodes/first", "x")
		stalled := s.dialRaw(t, "POST /v1/transactions HTTP/1.1\r\nHost: localhost\r\nContent-Length: 4194304\r\n\r\n"+large)
		s.expect(t, 201, "PUT /v1/nodes/second", large)
		release := s.useUp(t, "", budget.Input)
		s.run(t, []step{{"PUT /v1/nodes/large", large, "", 429, "--memory-limit"}, {"PUT /v1/nodes/small", "x", "", 201, ""}})
		var status int
		if _, err := fmt.Fscanf(stalled, "HTTP/1.1 %d", &status); status != 429 {
			t.Errorf("the stalled upload got status %d, %v", status, err)
		}
		release()
		s.expect(t, 201, "PUT /v1/nodes/large", large)
	})
}

func TestLargeResponseOutwaitsSlowReaders(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s := sites[0]
		s.expect(t, 201, "PUT /v1/nodes/large", strings.Repeat("x", 200<<10))
		for _, read := range []step{
			{"GET /v1/nodes/large", "", "", 200, "xxx"},
			{"GET /v1/tree/?data=true", "", "", 200, "xxx"},
			{"POST /v1/transactions", `{"then":[{"get":{"path":"/large"}}]}`, "", 200, "xxx"},
		} {
			time.AfterFunc(30*time.Second, s.useUp(t, "", budget.Output))
			s.run(t, []step{read})
		}
	})
}

func TestOneConnectionServesUploadsAndSmallRequests(t *testing.T) {
	small, large := "x", strings.Repeat("x", 5000)
	for name, bodies := range map[string][2]string{"small first": {small, large}, "upload first": {large, small}} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := serve(t, servertest.StartVirtual(t, 1, func(c *server.Config) { c.ConnectionsMax = 1 }), 0)
				s.expect(t, 201, "PUT /v1/nodes/a", bodies[0])
				s.expect(t, 200, "PUT /v1/nodes/a", bodies[1])
				s.expect(t, 200, "PUT /v1/nodes/a", bodies[0])
				s.expect(t, 200, "PUT /v1/nodes/a", bodies[1])
			})
		})
	}
}

func TestMemoryIsChargedToTheCallersNamespace(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		cluster, root := startWithSuperUser(t)
		s, large := serve(t, cluster, 0), strings.Repeat("x", 100<<10)
		team := func(name string) (header string, native *client.Client) {
			setup := cmp.Or(admin.NamespacesOf(root).Create(ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: name}}), admin.UsersOf(root).Put(ctx, name, name))
			token, err := admin.UsersOf(root).NewToken(ctx, name, "t", time.Hour)
			if err := cmp.Or(setup, err); err != nil {
				t.Fatal(err)
			}
			header = "Authorization: Bearer " + token.Reveal()
			s.expect(t, 201, "PUT /v1/nodes/large?namespace="+name, large, header)
			return header, cluster.Client(t, func(c *client.Config) { c.Token = token })
		}
		greedy, greedyNative := team("greedy")
		other, otherNative := team("other")
		release := s.useUp(t, "greedy", budget.Output)
		s.run(t, []step{
			{"GET /v1/nodes/large?namespace=greedy", "", greedy, 429, "--memory-limit"},
			{"GET /v1/tree/?data=true&namespace=greedy", "", greedy, 429, "--memory-limit"},
			{"GET /v1/children/?namespace=greedy", "", greedy, 200, "large"},
			{"GET /v1/nodes/large?namespace=other", "", other, 200, "xxx"},
		})
		began := time.Now()
		time.AfterFunc(time.Second, release)
		if _, err := otherNative.Get(ctx, "/namespaces/other/large"); err != nil || time.Since(began) >= time.Second {
			t.Errorf("the other team's read took %v: %v", time.Since(began), err)
		}
		if _, err := greedyNative.Get(ctx, "/namespaces/greedy/large"); err != nil || time.Since(began) < time.Second {
			t.Errorf("the greedy team's read took %v: %v", time.Since(began), err)
		}
	})
}
