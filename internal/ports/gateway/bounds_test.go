package gateway_test

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
)

func TestDeadInstanceIsDetectedOnTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const peerRTT, lateMax = 80 * time.Millisecond, time.Second
		cluster, sites := upToDate(t, 3)
		cluster.DelayPeers(peerRTT / 2)
		s, d := sites[0], discovery(t, cluster)
		register := func(session, check string, status int) {
			s.run(t, []step{{"PUT /v1/services/web/a", `{"address":"127.0.0.1:80","check":` + check + `}`, session, status, ""}})
			await(t, d, recipes.HealthPassing, "")
		}
		awaitWithin := func(limit time.Duration, health recipes.Health, note string) {
			t.Helper()
			began := time.Now()
			await(t, d, health, note)
			if took := time.Since(began); took > limit+lateMax {
				t.Errorf("detected after %v, want about %v", took, limit)
			}
		}
		session := s.open(t, "?ttl=6s")

		// The kernel completes connections. A goroutine in Accept would stop the bubble's clock.
		instance, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer instance.Close()
		register(session, fmt.Sprintf(`{"tcp":%q,"interval":"2s","timeout":"10s"}`, instance.Addr()), 201)
		instance.Close()
		awaitWithin(2*time.Second, recipes.HealthCritical, "refused")

		register(session, `{"ttl":"3s"}`, 200)
		awaitWithin(3*time.Second, recipes.HealthCritical, "no report for 3s")
		awaitWithin(3*time.Second, "", "") // the rest of the session's TTL
	})
}
