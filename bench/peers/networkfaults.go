package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/bench/load"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/test/chaos"
)

const (
	faultLasts      = 20 * time.Second
	faultWriters    = 10
	faultWriteEvery = 100 * time.Millisecond
	// faultWriteMax bounds one write, because etcd's client tries another server only for a new call.
	faultWriteMax = 3 * time.Second

	largeWritePath  = "/large"
	largeWriteBytes = 1_000_000
	// largeWriteAfter lets the servers and TCP adapt to the degraded links first.
	largeWriteAfter = 3 * time.Second
)

// A networkFault is what happens to a cluster while clients write small values.
type networkFault struct {
	degrade    func(n *chaos.Network, leader int)
	largeWrite bool // another client writes largeWriteBytes through a follower, once
}

func networkFaultGroups() []group {
	single := func(servers int, name, title string, fault networkFault) group {
		bars := []bar{
			withoutGoal(named("longest pause of all writers", "pause_s", "s", 1)),
			withoutGoal(named("longest pause of one writer", "writer_pause_s", "s", 1)),
			over(0, named("writes made", "written_percent", "%", 1)),
		}
		if fault.largeWrite {
			bars = append(bars, withoutGoal(named("until it succeeds", "large_write_s", "s", 1)))
		}
		return group{servers: servers, rows: []row{
			{name: "network-" + name, title: title, fault: &fault, rounds: 3, takes: 2 * faultLasts, bars: bars},
		}}
	}
	return []group{
		single(5, "zone", "the leader's zone is lost, two servers of five", networkFault{degrade: loseZone}),
		single(3, "loss", "the leader's links lose 20% of their packets", networkFault{degrade: makeLeaderLossy}),
		single(3, "partial", "the link from the leader to one follower is cut", networkFault{degrade: cutOneLink}),
		single(3, "large", "one write of 1 MB at 80 ms RTT and 1% loss", networkFault{degrade: makeLongAndLossy, largeWrite: true}),
	}
}

func loseZone(n *chaos.Network, leader int) {
	dropAround(n, leader, 1)
	dropAround(n, (leader+1)%n.Servers(), 1)
}

func makeLeaderLossy(n *chaos.Network, leader int) { dropAround(n, leader, 0.2) }

func cutOneLink(n *chaos.Network, leader int) {
	n.Between(leader, (leader+1)%n.Servers(), chaos.Link{Drop: 1})
}

// makeLongAndLossy degrades all links between servers. Clients stay close to them.
func makeLongAndLossy(n *chaos.Network, _ int) {
	for a := range n.Servers() {
		for b := range a {
			n.Between(a, b, chaos.Link{Delay: 40 * time.Millisecond, Drop: 0.01})
		}
	}
}

// dropAround makes all links of a server lose packets, including that to the clients.
func dropAround(n *chaos.Network, server int, probability float64) {
	for host := range n.Clients() + 1 {
		if host != server {
			n.Between(server, host, chaos.Link{Drop: probability})
		}
	}
}

// networked is a cluster with the network that it runs on.
type networked struct {
	load.Cluster
	network *chaos.Network
}

func (fault networkFault) measure(ctx context.Context, cluster networked) (load.Result, error) {
	path := func(writer int) string { return fmt.Sprint("/writer-", writer) }
	var clients []load.Client
	for i := range faultWriters {
		c, err := cluster.Dial(ctx, i)
		if err != nil {
			return load.Result{}, err
		}
		defer closeAfterFault(ctx, c)
		if err := c.Create(ctx, path(i), nil); err != nil {
			return load.Result{}, err
		}
		clients = append(clients, c)
	}
	if err := sleep.For(ctx, settleTime); err != nil {
		return load.Result{}, err
	}
	leader, err := cluster.Leader(ctx)
	if err != nil {
		return load.Result{}, err
	}
	var uploader load.Client
	if fault.largeWrite {
		uploader, err = cluster.DialAt(ctx, (leader+1)%cluster.Len())
		if err != nil {
			return load.Result{}, err
		}
		defer closeAfterFault(ctx, uploader)
		if err := uploader.Create(ctx, largeWritePath, nil); err != nil {
			return load.Result{}, err
		}
	}

	fault.degrade(cluster.network, leader)
	began := time.Now()
	during, cancel := context.WithTimeout(ctx, faultLasts)
	defer cancel()
	writes := make([][]time.Duration, len(clients))
	var writers sync.WaitGroup
	for i, c := range clients {
		writers.Go(func() { writes[i] = writeSteadily(during, c, path(i), began) })
	}
	var largeWriteTook time.Duration
	if fault.largeWrite {
		writers.Go(func() { largeWriteTook = writeLarge(during, uploader) })
	}
	<-during.Done()
	cluster.network.Heal()
	writers.Wait()
	figures := faultFigures(writes)
	if fault.largeWrite {
		figures["large_write_s"] = largeWriteTook.Seconds()
	}
	return load.Result{Target: cluster.Name(), Figures: figures}, ctx.Err()
}

func closeAfterFault(ctx context.Context, c load.Client) {
	ctx, cancel := context.WithTimeout(ctx, faultWriteMax)
	defer cancel()
	_ = c.Close(ctx) // the fault may have expired its session
}

// writeLarge returns how long one large write took, or faultLasts if it failed.
func writeLarge(ctx context.Context, c load.Client) time.Duration {
	value := make([]byte, largeWriteBytes)
	rand.Read(value) // so that compression cannot shrink it
	if sleep.For(ctx, largeWriteAfter) != nil {
		return faultLasts
	}
	began := time.Now()
	if c.Set(ctx, largeWritePath, value) != nil {
		return faultLasts
	}
	return time.Since(began)
}

// writeSteadily writes until ctx is done, and returns how long after began each write succeeded.
func writeSteadily(ctx context.Context, c load.Client, path string, began time.Time) (succeeded []time.Duration) {
	ticker := time.NewTicker(faultWriteEvery)
	defer ticker.Stop()
	for ; ctx.Err() == nil; <-ticker.C {
		call, cancel := context.WithTimeout(ctx, faultWriteMax)
		if c.Set(call, path, make([]byte, valueBytes)) == nil && ctx.Err() == nil {
			succeeded = append(succeeded, time.Since(began))
		}
		cancel()
	}
	return succeeded
}

// faultFigures summarizes the times of each writer's successes.
func faultFigures(writes [][]time.Duration) map[string]float64 {
	var writerPause time.Duration
	for _, own := range writes {
		writerPause = max(writerPause, longestPause(own))
	}
	all := slices.Concat(writes...)
	slices.Sort(all)
	planned := len(writes) * int(faultLasts/faultWriteEvery)
	return map[string]float64{
		"pause_s":         longestPause(all).Seconds(),
		"writer_pause_s":  writerPause.Seconds(),
		"written_percent": 100 * float64(len(all)) / float64(planned),
	}
}

func longestPause(sorted []time.Duration) (longest time.Duration) {
	var last time.Duration
	for _, at := range sorted {
		longest = max(longest, at-last)
		last = at
	}
	return max(longest, faultLasts-last)
}

const networkFaultMethod = `
Each fault lasts %v, on a fresh cluster in network namespaces with its data in memory. %d clients that know all
servers each write every %v, and give a write %v. A pause as long as the fault means that writes did not resume.
Links between servers have an MTU of 1,500 bytes and use CUBIC.
etcd's client has keep-alives turned on. It spreads calls over all servers that it can reach, even one without a leader.
With a lossy leader, one writer's longest pause varies too much between rounds to rank the systems.
The large write has random bytes, and goes through a follower. If it fails, it is not repeated, and counts as long as the fault.

| fault | coxswain | ZooKeeper | etcd | ratio |
|---|---:|---:|---:|---:|
`

func networkFaultReport(j *journal) string {
	introduction := fmt.Sprintf(networkFaultMethod, faultLasts, faultWriters, faultWriteEvery, faultWriteMax)
	return section(j, "Network faults", introduction, func(r row) bool { return r.fault != nil }, capacityLines)
}
