package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/bench/load"
	"github.com/coxswain-io/coxswain/internal/sleep"
	"github.com/coxswain-io/coxswain/internal/test/chaos"
)

const (
	faultLasts      = 20 * time.Second
	faultWriters    = 10
	faultWriteEvery = 100 * time.Millisecond
	// faultWriteMax bounds one write, because etcd's client tries another server only for a new call.
	faultWriteMax = 3 * time.Second
)

// A networkFault degrades links around the leader.
type networkFault func(n *chaos.Network, leader int)

func networkFaultGroups() []group {
	single := func(servers int, name, title string, fault networkFault) group {
		return group{servers: servers, rows: []row{{
			name: "network-" + name, title: title, fault: fault, rounds: 3, takes: 2 * faultLasts, bars: []bar{
				withoutGoal(named("longest pause of all writers", "pause_s", "s", 1)),
				withoutGoal(named("longest pause of one writer", "writer_pause_s", "s", 1)),
				over(0, named("writes made", "written_percent", "%", 1)),
			},
		}}}
	}
	return []group{
		single(5, "zone", "the leader's zone is lost, two servers of five", func(n *chaos.Network, leader int) {
			dropAround(n, leader, 1)
			dropAround(n, (leader+1)%n.Servers(), 1)
		}),
		single(3, "loss", "the leader's links lose 20% of their packets", func(n *chaos.Network, leader int) {
			dropAround(n, leader, 0.2)
		}),
		single(3, "partial", "the link from the leader to one follower is cut", func(n *chaos.Network, leader int) {
			n.Between(leader, (leader+1)%n.Servers(), chaos.Link{Drop: 1})
		}),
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
		defer func() {
			ctx, cancel := context.WithTimeout(ctx, faultWriteMax)
			defer cancel()
			_ = c.Close(ctx) // the fault may have expired its session
		}()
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

	fault(cluster.network, leader)
	began := time.Now()
	during, cancel := context.WithTimeout(ctx, faultLasts)
	defer cancel()
	writes := make([][]time.Duration, len(clients))
	var writers sync.WaitGroup
	for i, c := range clients {
		writers.Go(func() { writes[i] = writeSteadily(during, c, path(i), began) })
	}
	<-during.Done()
	cluster.network.Heal()
	writers.Wait()
	return load.Result{Target: cluster.Name(), Figures: faultFigures(writes)}, ctx.Err()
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
etcd's client has keep-alives turned on. It spreads calls over all servers that it can reach, even one without a leader.
With a lossy leader, one writer's longest pause varies too much between rounds to rank the systems.

| fault | coxswain | ZooKeeper | etcd | ratio |
|---|---:|---:|---:|---:|
`

func networkFaultReport(j *journal) string {
	introduction := fmt.Sprintf(networkFaultMethod, faultLasts, faultWriters, faultWriteEvery, faultWriteMax)
	return section(j, "Network faults", introduction, func(r row) bool { return r.fault != nil }, capacityLines)
}
