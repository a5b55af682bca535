package chaos

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"

	"github.com/coxswain-io/coxswain/internal/test/contract"
	"github.com/coxswain-io/coxswain/internal/test/process"
)

// secure prepares TLS and logins for the servers at places and for the spare server. The spare runs
// on the clients' host, and clients use it like any other server.
func (r *run) secure(places []process.Place, s *site) error {
	host := "127.0.0.1"
	if s.network != nil {
		host = s.network.Addr(s.network.Clients()).String()
	}
	addrs, err := contract.FreeAddrs(host, 1)
	if err != nil {
		return err
	}
	all := append([]process.Place{{Client: addrs[0]}}, places...)
	if s.names != nil {
		// The spare is a new process in each round, so it has no earlier lookups to fall back on.
		hosts := filepath.Join(r.Dir, "hosts")
		if err := s.names.writeHosts(hosts); err != nil {
			return err
		}
		all[0].Through = withFile(hosts, "/etc/hosts")
		// The certificates cover the host of every place. These places only add the names.
		for i := range s.network.hosts {
			all = append(all, process.Place{Client: serverName(i) + ":0"})
		}
	}
	r.deployment, err = contract.NewDeployment(r.Cox, r.Dir, all)
	if err != nil {
		return err
	}
	r.deployment.Endpoints = r.deployment.Endpoints[:1+len(places)]
	r.deployment.ShortHistory = r.MemoryLimit > 0
	r.spare = all[0]
	copy(places, all[1:])
	return nil
}

// mixedRound runs the mixed-protocol workload and a cycle of membership changes while the faults of
// round n happen, and returns the violations.
func (r *run) mixedRound(ctx context.Context, n int, seed uint64, healed <-chan struct{}) (found []string) {
	var membership sync.WaitGroup
	var membershipErr error
	membership.Go(func() { membershipErr = r.cycleSpare(ctx, r.Servers+n, seed) })
	result, err := contract.Workload{Deployment: r.deployment, Operator: r.client, Seed: seed, Healed: healed}.Run(ctx)
	membership.Wait()
	if membershipErr != nil {
		found = append(found, "membership change: "+membershipErr.Error())
	}
	if err != nil {
		found = append(found, "mixed workload: "+err.Error())
	}
	if result == nil {
		return found
	}
	for name, count := range result.Completed {
		r.summary.Mixed[name] += count
	}
	found = append(found, result.Violations...)
	report := r.judge(&result.History)
	for _, v := range report.Violations {
		found = append(found, "mixed workload: "+v.Error())
	}
	if len(found) > 0 || report.Undecided {
		if _, err := r.keepHistory(fmt.Sprintf("mixed-%d.json", n), &result.History); err != nil {
			found = append(found, err.Error())
		}
	}
	return found
}
