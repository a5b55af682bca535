package server_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// diagnosisSettles is the age of a fault by which the servers have also reported its effects.
const diagnosisSettles = 7 * time.Second

type diagnosisCase struct {
	name string
	// inject breaks the server with index victim, or its link to the follower with index peer.
	inject   func(c *faultyCluster, victim, peer int)
	want     health.Code
	link     bool // the problem must name both servers
	isolated bool // the victim itself can only tell that it has no quorum
	realTime bool // Dragonboat holds a mutex during the hang, which stops a bubble's clock
	short    bool
}

func breaking(op operation) func(*faultyCluster, int, int) {
	return func(c *faultyCluster, victim, _ int) { c.breakOperation(victim, op) }
}

func TestStatusNamesTheFaultyServerOrLink(t *testing.T) {
	t.Parallel()
	for _, test := range []diagnosisCase{
		{name: "crash", want: health.MemberSilent, inject: func(c *faultyCluster, victim, _ int) { c.Kill(victim) }},
		{name: "isolation", want: health.MemberSilent, isolated: true, inject: func(c *faultyCluster, victim, _ int) {
			c.breakOperation(victim, allPackets)
			c.Partition([]int{(victim + 1) % 3, (victim + 2) % 3})
		}},
		{name: "cut link", want: health.LinkBroken, link: true, short: true, inject: (*faultyCluster).cutLink},
		{name: "one-way cut", want: health.LinkBroken, link: true, inject: (*faultyCluster).Block},
		{name: "no new connections", want: health.LinkBroken, link: true, inject: func(c *faultyCluster, victim, peer int) {
			c.breakOperation(victim, newConnections)
			c.cutLink(victim, peer)
		}},
		{name: "large packets dropped", want: health.LinkBroken, inject: breaking(largePackets)},
		{name: "hung log write", want: health.DiskStalled, realTime: true, inject: breaking(logWrite)},
		{name: "hung log sync", want: health.DiskStalled, realTime: true, inject: breaking(logSync)},
		{name: "stuck apply", want: health.CommitsStalled, realTime: true, inject: breaking(applying)},
		{name: "hung stat", want: health.TaskFailing, inject: breaking(dataStat)},
		{name: "hung statfs", want: health.TaskFailing, inject: breaking(dataStatfs)},
		{name: "hung backup", want: health.BackupFailing, inject: breaking(backupStatfs)},
		{name: "lost audit directory", want: health.AuditLogFailing, inject: func(c *faultyCluster, victim, _ int) {
			if err := os.RemoveAll(filepath.Dir(c.configs[victim].AuditLog)); err != nil {
				c.t.Fatal(err)
			}
			writer := c.Client(c.t, func(config *client.Config) { config.Servers = c.Addrs()[victim : victim+1] })
			if _, _, err := writer.Create(c.t.Context(), "/audited", nil); err != nil {
				c.t.Fatal(err)
			}
		}},
	} {
		for offset, role := range []string{"leader", "follower"} {
			t.Run(test.name+"/"+role, func(t *testing.T) {
				if !test.short {
					testkit.SkipSlow(t)
				}
				if test.realTime {
					t.Parallel()
					test.run(t, offset)
				} else {
					bubble.Test(t, func(t *testing.T) { test.run(t, offset) })
				}
			})
		}
	}
}

// run gives the fault to the server that is offset places after the leader.
func (test diagnosisCase) run(t *testing.T, offset int) {
	c := startFaulty(t, 3)
	c.Client(t) // its session keeps the log busy
	testkit.Eventually(t, "all links to be measured", func() bool {
		return !slices.ContainsFunc(c.Server(0).Cluster(t.Context()).Servers, func(s health.Server) bool {
			return s.Report == nil || len(s.Report.Timing.PeerRTTSeconds) < 2
		})
	})
	victim := (c.Leader() + offset) % 3
	peer := (victim + 1) % 3
	test.inject(c, victim, peer)
	c.awaitStatus(func(status health.Cluster) error { return test.check(status, uint64(victim+1), uint64(peer+1)) })
	c.repair()
	c.awaitStatus(func(status health.Cluster) error {
		if len(status.Problems) > 0 {
			return fmt.Errorf("%s outlasts the fault", status.Problems[0].Code)
		}
		return nil
	})
}

func (test diagnosisCase) check(status health.Cluster, victim, peer uint64) error {
	want, faulty := test.want, []uint64{victim}
	if test.link {
		faulty = append(faulty, peer)
	}
	if test.isolated && status.Asked == victim {
		want = health.NoQuorum
	}
	if len(status.Problems) == 0 || status.Problems[0].Code != want || time.Since(status.Problems[0].Since) < diagnosisSettles {
		return fmt.Errorf("the first problem is not a lasting %s", want)
	}
	if link := fmt.Sprintf("server %d cannot reach server %d", min(victim, peer), max(victim, peer)); test.link && status.Problems[0].What != link {
		return fmt.Errorf("the first problem is not %q", link)
	}
	if want == health.NoQuorum {
		status.Problems = status.Problems[:1] // to an isolated server, the others may be switched off
	}
	for _, p := range status.Problems {
		if !slices.Contains(faulty, p.Server) {
			return fmt.Errorf("healthy server %d is blamed", p.Server)
		}
		if want != health.MemberSilent && strings.HasPrefix(p.Do, "start ") {
			return fmt.Errorf("%s advises starting a running server", p.Code)
		}
	}
	for _, s := range status.Servers {
		if test.want != health.MemberSilent && (s.Report == nil || s.Report.Relayed != nil) {
			return fmt.Errorf("server %d has the report %+v", s.ID, s.Report)
		}
	}
	return nil
}

// awaitStatus waits until the status passes check through every running server.
func (c *faultyCluster) awaitStatus(check func(health.Cluster) error) {
	c.t.Helper()
	var mismatch string
	defer func() {
		if c.t.Failed() {
			c.t.Log(mismatch)
		}
	}()
	testkit.Eventually(c.t, "the expected status", func() bool {
		for i := range c.Len() {
			if c.Server(i) == nil {
				continue
			}
			status := c.Server(i).Cluster(c.t.Context())
			if err := check(status); err != nil {
				mismatch = fmt.Sprintf("through server %d, %v: %+v", i+1, err, status.Problems)
				return false
			}
		}
		return true
	})
}

func TestStatusShowsThatAllDependsOnOneServer(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		c := startFaulty(t, 5)
		if err := c.Server(c.Leader()).TransferLeader(t.Context(), 5); err != nil {
			t.Fatal(err)
		}
		for a := range 4 {
			for b := range a {
				c.cutLink(a, b)
			}
		}
		want := []string{"server 1 cannot reach servers 2, 3 and 4", "server 2 cannot reach servers 3 and 4", "server 3 cannot reach server 4"}
		c.awaitStatus(func(status health.Cluster) error {
			if !slices.EqualFunc(status.Problems, want, func(p health.Problem, what string) bool { return p.What == what }) {
				return fmt.Errorf("want %q", want)
			}
			return nil
		})
	})
}

func TestStatusReportsNoBrokenLinkForStartsAndRestarts(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		c := startFaulty(t, 3)
		c.DelayPeers(125 * time.Millisecond)
		// observe checks the status through server i for ten virtual seconds.
		observe := func(i int) {
			for range 20 {
				for _, p := range c.Server(i).Cluster(t.Context()).Problems {
					if p.Code == health.LinkBroken || p.Code == health.TaskFailing {
						t.Fatalf("through server %d: %+v", i+1, p)
					}
				}
				time.Sleep(500 * time.Millisecond)
			}
		}
		observe(0)
		for i := range 3 {
			c.Kill(i)
			observe((i + 1) % 3)
			c.Run(i)
			observe(i)
		}
	})
}

func TestHousekeeperOutlastsHungStatfs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startFaulty(t, 1)
		session := c.Client(t).Session().ID
		c.breakOperation(0, dataStatfs)
		c.HoldSession(session)
		testkit.Eventually(t, "the session to expire", func() bool { return c.Server(0).Status().Sessions == 0 })
	})
}

func TestStatusSaysThatAServerIsStarting(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startFaulty(t, 3)
		leader := c.Leader()
		victim := (leader + 1) % 3
		c.Stop(victim)
		time.Sleep(diagnosisSettles)
		c.breakOperation(victim, opening)
		var starting sync.WaitGroup
		starting.Go(func() { c.Run(victim) })
		defer starting.Wait()
		defer c.breakOperation(victim, "")
		time.Sleep(time.Second)
		status := c.Server(leader).Cluster(t.Context())
		if p := status.Problems; !status.Servers[victim].Starting || len(p) != 1 || p[0].Code != health.NotReady || !strings.HasSuffix(p[0].What, "is starting") {
			t.Errorf("server %+v, problems %+v", status.Servers[victim], p)
		}
	})
}

func TestStatusIgnoresEarlierCallersCancellation(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startFaulty(t, 3)
		c.DelayPeers(10 * time.Millisecond)
		time.Sleep(diagnosisSettles)
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		c.Server(0).Cluster(canceled)
		if problems := c.Server(0).Cluster(t.Context()).Problems; len(problems) > 0 {
			t.Errorf("problems %+v", problems)
		}
	})
}

// It runs in real time, because the log store holds a mutex during the hang.
func TestStatusReportsDiskThatHangsInNewLogFile(t *testing.T) {
	testkit.SkipSlow(t)
	c := startFaulty(t, 3)
	leader := c.Leader()
	victim := (leader + 1) % 3
	writer := c.Client(t, func(cfg *client.Config) { cfg.Servers = c.Addrs()[leader : leader+1] })
	c.breakOperation(victim, logReserve)
	defer c.repair()
	for i := range 70 { // a log file holds 64 MiB
		if _, _, err := writer.Create(t.Context(), fmt.Sprint("/", i), megabyte); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Eventually(t, "the disk is reported", func() bool {
		return slices.ContainsFunc(c.Server(leader).Cluster(t.Context()).Problems, func(p health.Problem) bool {
			return p.Code == health.DiskStalled && p.Server == uint64(victim+1)
		})
	})
}
