//go:build linux

package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// An incident is a workload in which something happens to the cluster while small applications run.
type incident struct {
	Kind string
	deployment
	Programs []program

	inflict func(*site, []program) ([]*application, error)
}

func newIncident(seed uint64) incident {
	const rtt = 200 * time.Millisecond
	rng := rand.New(rand.NewPCG(seed, 0))
	service := program{
		Library: "go", Processes: 1, Clients: 4, Watches: 1, Locks: true, Burst: 10, Nodes: 10, NameBytes: 20,
		Timeout: 20 * time.Second, route: route{Address: literalAddress},
	}
	script := service
	script.Library = oneOf(rng, "python", "asyncio", "node")
	w := incident{deployment: deployment{Failover: true, PeerRTT: rtt, TLS: rng.IntN(2) == 0}}
	switch seed % 3 {
	case 0:
		w.Kind, w.inflict = "observer", (*site).holdAtObserver
		service.OnlyLast, service.Session = true, 4*time.Second
		script.OnlyLast, script.Session = true, 2*time.Second
	case 1:
		w.Kind, w.inflict, w.TLS = "flapping", (*site).flapNearest, true
		service.RTT, service.NearFirst, service.Session, service.Clients = 3*rtt/2, true, 6*time.Second, 16
		service.Steady = true // whether a suspension costs the lock is a matter of chance
		script.route, script.Session = service.route, 6*time.Second
	default:
		w.Kind, w.inflict = "restore", (*site).restoreUnder
		w.Failover, w.PeerRTT = false, 0
		service.Library = "etcd"
		service.Watches, service.Locks = 0, false // a restore ends both
		script.Watches, script.Locks = 0, false
	}
	w.Programs = []program{service, script}
	return w
}

func (w incident) run(t *testing.T, v version) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute+runWithin) // the incident itself takes that minute
	defer cancel()
	s := &site{deployment: w.deployment, version: v, t: t, ctx: ctx, host: "127.0.0.1"}
	s.start()
	apps, err := w.inflict(s, w.Programs)
	together(apps, (*application).disturb)
	together(apps, (*application).finish)
	return errors.Join(err, failuresOf(apps))
}

// operate runs a coxswain command on the first server, as its operator.
func (s *site) operate(args ...string) {
	command := []string{"COXSWAIN_DATA_DIR=" + s.cluster.DataDir(0), "COXSWAIN_ADMIN_ADDR=" + s.places[0].Admin, s.coxswain}
	run(s.t, "", "env", append(command, args...)...)
}

// flapNearest starts the programs while their nearest server hangs. They have no reason to use it,
// so its next hang must not affect them.
func (s *site) flapNearest(programs []program) ([]*application, error) {
	const healthyFor, hangsFor = 30 * time.Second, 6 * time.Second
	if err := s.cluster.Transfer(s.ctx, 1, 1); err != nil {
		return nil, fmt.Errorf("moving the leader: %w", err)
	}
	apps := s.newApplications(programs)
	together(apps, (*application).createTree)
	together(apps, (*application).start)
	check(s.t, s.cluster.Pause(0))
	together(apps, func(a *application) error { return a.steps(step{"open", true}) })
	check(s.t, s.cluster.Resume(0))
	together(apps, func(a *application) error { return a.steps(step{"watch", true}, step{"lock", true}) })
	time.Sleep(healthyFor)
	check(s.t, s.cluster.Pause(0))
	time.Sleep(hangsFor)
	check(s.t, s.cluster.Resume(0))
	return apps, nil
}

// holdAtObserver adds an observer, at which the programs hold their locks during unrelated writes.
func (s *site) holdAtObserver(programs []program) ([]*application, error) {
	const writes, writeEvery = 200, 50 * time.Millisecond
	if err := s.addObserver(); err != nil {
		return nil, fmt.Errorf("adding an observer: %w", err)
	}
	apps := s.newApplications(programs)
	together(apps, (*application).prepare)
	var writing sync.WaitGroup
	failures, ticks := make([]error, writes), time.Tick(writeEvery)
	for i := range failures {
		<-ticks
		writing.Go(func() { _, failures[i] = s.writer.Set(s.ctx, "/", nil) })
	}
	writing.Wait()
	return apps, errors.Join(failures...)
}

func (s *site) addObserver() error {
	i, err := s.cluster.Add()
	check(s.t, err)
	// Add starts the server at addresses of its own choice.
	check(s.t, s.cluster.Kill(i))
	check(s.t, os.RemoveAll(s.cluster.DataDir(i)))
	place := s.addPlace()
	place.Through = append(place.Through, "COXSWAIN_JOIN=true")
	s.cluster.Move(i, place)
	check(s.t, s.cluster.Run(i))
	testkit.Eventually(s.t, "the observer listens", func() bool {
		socket, err := net.Dial("tcp", s.places[i].Raft)
		return err == nil && socket.Close() == nil
	})
	s.operate("members", "add", "--observer", fmt.Sprintf("%d=%s", i+1, s.cluster.RaftAddr(i)))
	return s.cluster.WaitReady(s.ctx, i)
}

// restore replaces the only server's data with a current backup.
func (s *site) restore() error {
	file := filepath.Join(s.t.TempDir(), "backup")
	s.operate("backup", file)
	check(s.t, s.cluster.Stop(0))
	s.operate("restore", "--replace", "--sequence-gap", "0", "--raft-addr", s.places[0].Raft, file)
	check(s.t, s.cluster.Run(0))
	if err := s.cluster.WaitReady(s.ctx, 0); err != nil {
		return fmt.Errorf("starting the restored server: %w", err)
	}
	return nil
}

// restoreUnder restores a backup that lacks no write. Programs keep versions and sequence numbers
// as data, for example as worker IDs, so those must continue.
func (s *site) restoreUnder(programs []program) ([]*application, error) {
	const prefix = "/workers/id-"
	apps := s.newApplications(programs)
	together(apps, (*application).prepare)
	first, stat, err := s.writer.Create(s.ctx, prefix, nil, client.Sequential(), client.Parents())
	if err != nil {
		return nil, fmt.Errorf("registering a worker: %w", err)
	}
	if err := s.restore(); err != nil {
		return nil, err
	}
	s.writer, err = client.Dial(s.ctx, client.Config{Servers: s.addrs["native"], TLS: s.clientTLS})
	check(s.t, err)
	s.t.Cleanup(s.writer.Detach)
	if next, _, err := s.writer.Create(s.ctx, prefix, nil, client.Sequential()); next != prefix+"0000000001" {
		return apps, fmt.Errorf("the worker after %s is %s (error: %v)", first, next, err)
	}
	_, err = s.writer.Set(s.ctx, first, nil, client.IfVersion(stat.Version))
	return apps, err
}
