package nameserver

import (
	"net"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestRecordsFollowOnTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const peerRTT, ttl = 80 * time.Millisecond, 3 * time.Second
		cluster := servertest.StartVirtual(t, 3)
		cluster.DelayPeers(peerRTT / 2)
		s := &Server{catalog: &catalog{domain: "coxswain."}, closing: t.Context()} // sockets would stop the clock
		s.Follow(cluster.Server(0))
		t.Cleanup(s.running.Wait)
		await := func(what string, limit time.Duration, records int) {
			t.Helper()
			query := new(dns.Msg).SetQuestion("web.service.coxswain.", dns.TypeA)
			testkit.Within(t, limit, what, func() bool { return len(s.respond(query, true, &net.UDPAddr{}).Answer) == records })
		}

		service := recipes.Service{Name: "web", ID: "a", Address: "127.0.0.1:80"}
		instance, err := recipes.NewRegistry(cluster.Client(t), "/services").Register(t.Context(), service, recipes.WithTTL(ttl))
		if err != nil {
			t.Fatal(err)
		}
		instance.Pass()
		await("the registration", time.Second, 1)
		await("the missed report", ttl+time.Second, 0)
		instance.Pass()
		await("the next report", time.Second, 1)
		if err := instance.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		await("the deregistration", time.Second, 0)
	})
}
