package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/bench/load"
)

// profile is an injected round-trip time between servers and an injected fsync time.
type profile struct{ rtt, fsync time.Duration }

const (
	zoneRTT    = 2 * time.Millisecond
	farRTT     = 80 * time.Millisecond
	largeBytes = 100_000

	// Profiles warm up for longer than loopback rows, because they complete far fewer requests.
	warmupStretch = 3

	// followerGoal is the time of a small write at a distant follower, relative to a peer's.
	followerGoal = 0.6

	// settleTime lets servers that measure their network notice a new profile.
	settleTime = 3 * time.Second
)

// floor returns the least time in milliseconds for a request that a majority confirms.
func (p profile) floor(workload string) float64 {
	least := p.rtt + p.fsync
	switch workload {
	case "get":
		least = p.rtt
	case "lock":
		least *= 2 // with its release
	}
	return least.Seconds() * 1000
}

// profileRows omits the combinations whose results repeat those of their neighbours. Large closed
// loops need the longest links, because forwarding the packets would otherwise be the bottleneck.
func profileRows() []row {
	const fast, slow, nearRTT = time.Millisecond, 5 * time.Millisecond, 20 * time.Millisecond
	small := func(p profile) row { return p.openLoop(valueBytes, 50, "set", "get") }
	large := func(p profile) row { return p.openLoop(largeBytes, 10, "set") }
	zone, slowZone := profile{zoneRTT, fast}, profile{zoneRTT, slow}
	near, slowNear := profile{nearRTT, fast}, profile{nearRTT, slow}
	far, slowFar := profile{farRTT, fast}, profile{farRTT, slow}
	return slices.Concat(
		[]row{small(zone), large(zone), zone.closedLoop(valueBytes)},
		[]row{small(slowZone), large(slowZone), slowZone.closedLoop(valueBytes)},
		[]row{small(near), large(near), large(slowNear)},
		[]row{small(far), large(far), far.closedLoop(valueBytes), far.closedLoop(largeBytes)},
		far.atFollower(),
		[]row{large(slowFar), slowFar.closedLoop(largeBytes)},
	)
}

func (p profile) row(loop string, size int) row {
	kind, name, title := "region", "small", fmt.Sprintf("%d B", size)
	if p.rtt == zoneRTT {
		kind = "zone"
	}
	if size == largeBytes {
		name, title = "large", fmt.Sprintf("%d KB", size/1000)
	}
	name = fmt.Sprintf("%s-%d-fsync%d-%s-%s", kind, p.rtt.Milliseconds(), p.fsync.Milliseconds(), loop, name)
	return row{name: name, title: title, profile: p, size: size, takes: 5 * time.Second}
}

// openLoop is a row in which every server receives rate requests per second of each workload.
func (p profile) openLoop(size int, rate float64, workloads ...string) row {
	r := p.row("open", size)
	r.rate, r.streams = rate, workloads
	r.eachStream(func(workload string, at place, median, tail figure) {
		switch {
		case workload == "set" && p.rtt == zoneRTT:
			r.bars = append(r.bars, atMost(1.1, median))
		case workload == "set" && at == onFollower && size != largeBytes:
			r.bars = append(r.bars, atMost(followerGoal, median), atMost(1.2, tail))
		case workload == "set":
			r.bars = append(r.bars, atMost(1.05, median), atMost(1.2, tail))
		case p.rtt != zoneRTT:
			r.bars = append(r.bars, under(1.15*p.floor(workload), median))
		}
	})
	return r
}

func (p profile) closedLoop(size int) row {
	r := p.row("closed", size)
	r.workload, r.clients, r.bars = "set", 64, []bar{atLeast(0.95, throughput)}
	return r
}

// atFollower returns the rows of one client at a follower, for each protocol.
func (p profile) atFollower() (rows []row) {
	for _, workload := range []string{"set", "lock"} {
		for _, client := range []string{"", "ZooKeeper", "etcd"} {
			r := p.row("follower-"+workload+"-"+strings.ToLower(cmp.Or(client, "native")), valueBytes)
			r.workload, r.clients, r.place, r.client = workload, 1, onFollower, client
			r.title += ", one " + cmp.Or(client, "native") + " client"
			r.systems, r.bars = []string{ours, cmp.Or(client, "ZooKeeper")}, []bar{atMost(followerGoal, p50).against(cmp.Or(client, "ZooKeeper"))}
			rows = append(rows, r)
		}
	}
	return rows
}

func streamKey(workload string, at place, of figure) string {
	return fmt.Sprintf("%s_%s_%s_ms", workload, at, of.name)
}

// eachStream visits the reported request streams of an open-loop row.
func (r row) eachStream(visit func(workload string, at place, median, tail figure)) {
	for _, workload := range r.streams {
		for _, at := range []place{onLeader, onFollower} {
			stream := func(f figure) figure {
				return named(fmt.Sprint(workload, " ", at, " ", f.name), streamKey(workload, at, f), "ms", 1)
			}
			visit(workload, at, stream(p50), stream(p99))
		}
	}
}

// measureProfile measures a row whose profile has been imposed. Any failed request fails the row.
func (c *comparison) measureProfile(ctx context.Context, cluster load.Cluster, r row) (load.Result, error) {
	leader, err := cluster.Leader(ctx)
	if err != nil {
		return load.Result{}, err
	}
	cluster = withClientOf(r.client, cluster)
	// run connects the clients to count servers, starting at an offset from the leader.
	run := func(offset, count int, plan load.Plan) (load.Result, error) {
		plan.Size, plan.Warmup = r.size, warmupStretch*c.warmup
		result, err := load.Run(ctx, placed{cluster, func(n int) int { return (leader + offset + n%count) % cluster.Len() }}, plan, nil)
		if err == nil && result.Errors > 0 {
			err = fmt.Errorf("%d requests failed: %q", result.Errors, result.Problems)
		}
		return result, err
	}
	closedLoop := load.Plan{Workload: r.workload, Clients: r.clients, Callers: 1, Duration: c.duration}
	if r.place == onFollower {
		return run(1, 1, closedLoop)
	}
	if r.throughput() {
		return run(0, cluster.Len(), closedLoop)
	}
	var mu sync.Mutex
	var running sync.WaitGroup
	all := load.Result{Target: cluster.Name(), Figures: map[string]float64{}}
	r.eachStream(func(workload string, at place, _, _ figure) {
		offset, count := 0, 1
		if at == onFollower {
			offset, count = 1, cluster.Len()-1
		}
		running.Go(func() {
			result, failure := run(offset, count, load.Plan{
				Workload: workload, Clients: 8 * count, Callers: 4, Rate: r.rate * float64(count), Poisson: true, Duration: c.duration,
			})
			mu.Lock()
			defer mu.Unlock()
			err = errors.Join(err, failure)
			all.Figures[streamKey(workload, at, p50)], all.Figures[streamKey(workload, at, p99)] = result.P50, result.P99
		})
	})
	running.Wait()
	return all, err
}

const profileMethod = `
Servers run in network namespaces with delayed IP packets, and keep their data in memory with a delay
added to each fsync. Clients have no delay to their server. Every server receives Poisson arrivals:
50 writes and 50 linearizable reads per second of 100 B, or 10 writes of 100 KB. The 64 writers are
a closed loop, spread over all servers. A single client is a closed loop on an otherwise idle cluster,
and is compared with the service whose protocol it uses, or else with ZooKeeper. Each row is measured for %s
in %d interleaved rounds, after a warm-up.

Times are p50 / p99 in ms, as medians of the rounds. The ratio is the median of coxswain's figure
divided by the better peer's in the same round; for reads it is the p50 divided by the floor. The
floor counts one round trip, and one fsync for a write. ZooKeeper's read is sync + get, which asks no majority.

| RTT | fsync | request | floor | coxswain | ZooKeeper | etcd | ratio |
|---:|---:|---|---:|---:|---:|---:|---:|
`

func profileReport(j *journal) string {
	introduction := fmt.Sprintf(profileMethod, j.setting.Duration, j.setting.Rounds)
	return section(j, "Zones and regions", introduction, row.injected, profileLines)
}

func profileLines(b *strings.Builder, j *journal, r row) {
	line := func(request string, floor float64, ratio string, figures ...figure) {
		fmt.Fprintf(b, "| %d | %d | %s, %s | %s |", r.profile.rtt.Milliseconds(), r.profile.fsync.Milliseconds(), r.title, request, boundText(floor))
		for _, system := range systemNames {
			var cells []string
			for _, f := range figures {
				cells = append(cells, numberOrDash(j.all(r.name, f)[system].median()))
			}
			fmt.Fprintf(b, " %s |", strings.Join(cells, " / "))
		}
		fmt.Fprintf(b, " %s |\n", ratio)
	}
	toPeer := func(goal bar) string { return numberOrDash(goal.judge(j.all(r.name, goal.figure)).ratio) }
	if r.place == onFollower {
		line(r.workload+" on follower", r.profile.floor(r.workload), toPeer(r.bars[0]), p50)
	} else if r.throughput() {
		limit := 1000 * float64(r.clients) / r.profile.floor("set")
		line(fmt.Sprintf("%d writers, per second", r.clients), limit, toPeer(r.bars[0]), throughput)
	}
	r.eachStream(func(workload string, at place, median, tail figure) {
		floor, ratio := r.profile.floor(workload), toPeer(atMost(1, median))+" / "+toPeer(atMost(1, tail))
		if workload == "get" {
			ratio = numberOrDash(j.all(r.name, median)[ours].median()/floor) + " × floor"
		}
		line(fmt.Sprint(workload, " on ", at), floor, ratio, median, tail)
	})
}

func numberOrDash(v float64) string {
	if v == 0 {
		return "–"
	}
	return number(v)
}
