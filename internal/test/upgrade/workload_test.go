//go:build linux

package upgrade_test

import (
	"context"
	"flag"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/coxswain-io/coxswain/client"
)

var runWorkloads = flag.Bool("upgrade.workloads", false, "run the TestWorkload tests, whose deadlines need an idle machine")

// A workload is a program that an earlier release has served, and a later change had broken.
type workload struct {
	deployment
	program func(*site) error
}

// wantServed runs program on new servers of this source. Like compare, it excuses a missed deadline
// if two further runs succeed.
func wantServed(t *testing.T, d deployment, program func(*site) error) {
	if !*runWorkloads {
		t.Skip("needs an idle machine; run make suite NAME=workloads")
	}
	w, v := workload{d, program}, version{name: "this source", commit: thisSource, coxswain: filepath.Join(today(t), "coxswain")}
	err := attempt(t, w, v)
	if err != nil && !(excusable(err) && attempt(t, w, v) == nil && attempt(t, w, v) == nil) {
		t.Error(err)
	}
}

// threeServersAt returns a cluster whose servers send mbit Mbit/s to each peer.
func threeServersAt(mbit int) deployment {
	return deployment{Failover: true, PeerMbit: mbit}
}

func (w workload) run(t *testing.T, v version) error {
	ctx, cancel := context.WithTimeout(t.Context(), runWithin)
	defer cancel()
	s := &site{deployment: w.deployment, version: v, t: t, ctx: ctx, host: "127.0.0.1"}
	s.start()
	if w.Failover {
		if err := s.cluster.Transfer(ctx, 0, 0); err != nil {
			return fmt.Errorf("making the first server the leader: %w", err)
		}
	}
	return w.program(s)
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
