//go:build linux

package upgrade_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

// firstFinding is the seed of findings[0].
const firstFinding = 1001

// A finding is a program with which a review exposed a regression.
type finding struct {
	name string
	deployment
	program func(*site) error
}

// findings is append-only, because seeds refer to its indexes.
var findings = []finding{
	{"small writes beside large ones", threeServersAt(50), func(s *site) error {
		return s.writeSmallBesideLarge(s.dialLeader)
	}},
	{"small writes beside large ones in one namespace", threeServersAt(50), func(s *site) error {
		return s.writeSmallBesideLarge(s.joinNamespace("team"))
	}},
	{"a light writer beside pipelines", threeServersAt(150), (*site).writeBesidePipelines},
	{"a large write beside many smaller ones", threeServersAt(50), (*site).writeLargeBesideSmaller},
	{"a write abandoned during a stall", deployment{Failover: true}, (*site).abandonDuringStall},
	{"a write and a close during a stall", deployment{Failover: true}, (*site).closeDuringStall},
	{"a put that times out behind an observer", deployment{Failover: true, PeerMbit: 200, PeerRTT: 30 * time.Millisecond}, (*site).timeOutBehindObserver},
	{"a TTL node above an empty queue", deployment{}, (*site).expireTTLNodeAboveQueue},
	{"queues under a hard limit that is below the soft one", deployment{}, (*site).queuePerRequestBelowSoftLimit},
	{"the contenders of a lock that threads share", deployment{}, (*site).listContenders},
	{"an etcd poller beside a cut-off server", deployment{Failover: true, PeerRTT: time.Millisecond}, (*site).pollBesideCutOffServer},
	{"a container named items after a restore", deployment{ContainerGrace: time.Second}, (*site).emptyContainerAfterRestore},
	{"a first large write beside a slow observer", threeServersAt(200), (*site).writeBesideObserver},
	{"raising a busy rate limit", deployment{}, (*site).raiseBusyLimiter},
}

// threeServersAt returns a cluster whose servers send mbit Mbit/s to each peer.
func threeServersAt(mbit int) deployment {
	return deployment{Failover: true, PeerMbit: mbit}
}

func (f finding) String() string { return f.name }

func (f finding) run(t *testing.T, v version) error {
	ctx, cancel := context.WithTimeout(t.Context(), runWithin)
	defer cancel()
	s := &site{deployment: f.deployment, version: v, t: t, ctx: ctx, host: "127.0.0.1"}
	s.start()
	if f.Failover {
		if err := s.cluster.Transfer(ctx, 0, 0); err != nil {
			return fmt.Errorf("making the first server the leader: %w", err)
		}
	}
	return f.program(s)
}

// dial opens a session that uses only the given server.
func (s *site) dial(server int, config client.Config) *client.Client {
	config.Servers, config.TLS = s.addrs["native"][server:server+1], s.clientTLS
	c, err := client.Dial(s.ctx, config)
	check(s.t, err)
	s.t.Cleanup(c.Detach)
	return c
}

func (s *site) dialSuperUser() *client.Client {
	return s.dial(leader, client.Config{User: superUser, Password: client.NewSecret(superPassword)})
}
