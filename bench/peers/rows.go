package main

import (
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/bench/load"
)

// row is one measurement with what is asked of us in it.
type row struct {
	name     string // for --only, and in the file of results
	title    string
	workload string            // of load.Workloads or load.Capacities
	other    map[string]string // another workload for a system, by the system's name
	clients  int               // of a workload
	callers  int               // of each client; 0: 1
	samples  int64             // of a workload, at least, in each round
	options  load.Options      // of a capacity
	takes    time.Duration     // of a capacity, about, for the time that is left
	rounds   int               // at most; 0: as many as are asked for
	systems  []string          // those that are measured; none: all
	place    place             // where the clients connect
	client   string            // the peer whose client is used for our cluster too, if any
	stall    *stall            // instead of a workload
	recipe   *recipe           // likewise
	fault    *networkFault     // likewise
	bars     []bar

	profile profile  // zero: loopback and the real disk
	size    int      // of a value under the profile, in bytes
	streams []string // the workloads of an open loop
	rate    float64  // of each stream, per server and second
}

func (r row) injected() bool { return r.profile != profile{} }

// throughput reports whether the row is about a workload, and not about a capacity.
func (r row) throughput() bool { return r.clients > 0 }

// group is rows that are measured on the same clusters.
type group struct {
	servers int
	// together: the clusters of all systems are up side by side, warm, for all rounds. Otherwise there is one cluster at a time, and a new
	// one in each round, because the rows kill servers, fill them, or leave them idle.
	together bool
	rows     []row
}

var (
	onlyOurs    = []string{ours}
	withOneShot = []string{ours, "ZooKeeper"} // etcd has no such watches
	withEtcd    = []string{ours, "etcd"}      // go-zookeeper has no persistent watches
	sameClient  = []string{ours, "ZooKeeper"}
)

// groups are all rows, in the order in which they are measured and told. Which bars there are was decided before anything was
// measured; a bar is changed only together with its reason. Groups in network namespaces come
// last, because fsync then stays intercepted for the rest of the process.
var groups = slices.Concat(loopbackGroups, stallGroups(), networkFaultGroups(), []group{
	{servers: 3, together: true, rows: profileRows()},
	{servers: 3, together: true, rows: recipeRows()},
})

var loopbackGroups = []group{
	{servers: 3, together: true, rows: slices.Concat(
		oneClient(row{name: "set-1", title: "set", workload: "set", samples: tailSamples, bars: []bar{atMost(0.8, p50), atMost(1, p99)}}),
		[]row{
			{name: "set-64", title: "set", workload: "set", clients: 64, bars: []bar{atLeast(3, throughput), atMost(1.0/3, cpu)}},
			{name: "set-256", title: "set", workload: "set", clients: 256, bars: []bar{atLeast(3, throughput), atMost(1/2.5, cpu)}},
		},
		oneClient(row{name: "get-local-1", title: "get, local", workload: "get-local", bars: []bar{atLeast(3, throughput)}}),
		[]row{
			{name: "get-local-64", title: "get, local", workload: "get-local", clients: 64, bars: []bar{atLeast(3, throughput), atMost(1.0/4, cpu)}},
		},
		oneClient(row{name: "get-1", title: "get, linearizable", workload: "get", bars: []bar{atLeast(1.5, throughput)}}),
		[]row{
			{name: "get-64", title: "get, linearizable", workload: "get", clients: 64, bars: []bar{atLeast(4, throughput)}},
			// At each service's default level: ZooKeeper's reads are local.
			{name: "mix-64", title: "80 % get, 20 % set, default levels", workload: "mix", other: map[string]string{"ZooKeeper": "mix-local"},
				clients: 64, bars: []bar{atLeast(3, throughput).against("ZooKeeper")}},
			{name: "ephemeral-64", title: "ephemeral create + delete", workload: "ephemeral", clients: 64, bars: []bar{atLeast(2.5, throughput)}},
		},
		oneClient(row{name: "lock-1", title: "lock: acquire + release, uncontended", workload: "lock", bars: []bar{atLeast(1.5, throughput)}}),
		[]row{
			{name: "handover-16", title: "lock: handovers among 16 contenders", workload: "handover", clients: 16, bars: []bar{atLeast(3, throughput)}},
			{name: "pipelined-set", title: "set, pipelined", workload: "set", clients: 64, callers: 16, bars: []bar{over(100_000, throughput)}},
			{name: "pipelined-get", title: "get, local, pipelined", workload: "get-local", clients: 64, callers: 16, bars: []bar{over(500_000, throughput)}},
			{name: "zookeeper-set-64", title: "set with the ZooKeeper client", workload: "set", clients: 64, systems: sameClient, client: "ZooKeeper",
				bars: []bar{atLeast(2, throughput).against("ZooKeeper")}},
			{name: "zookeeper-get-64", title: "get with the ZooKeeper client", workload: "get-local", clients: 64, systems: sameClient, client: "ZooKeeper",
				bars: []bar{atLeast(2, throughput).against("ZooKeeper")}},
			{name: "etcd-set-64", title: "set with the etcd client", workload: "set", clients: 64, systems: withEtcd, client: "etcd",
				bars: []bar{atLeast(3, throughput).against("etcd")}},
			{name: "etcd-get-64", title: "get with the etcd client, linearizable", workload: "get", clients: 64, systems: withEtcd, client: "etcd",
				bars: []bar{atLeast(2, throughput).against("etcd")}},

			{name: "fanout-10", title: "one change to 1,000 one-shot watches on 10 connections", workload: "fanout-one-shot", systems: withOneShot,
				options: load.Options{Clients: 10, Watches: 1000, Times: 30}, takes: 5 * time.Second, rounds: 2, bars: []bar{
					under(2, p50.called("last event")), atMost(0.6, p50.called("last event")).against("ZooKeeper"),
				}},
			{name: "fanout-1000", title: "one change to 1,000 one-shot watches on 1,000 connections", workload: "fanout-one-shot", systems: withOneShot,
				options: load.Options{Clients: 1000, Watches: 1000, Times: 30}, takes: 8 * time.Second, rounds: 2, bars: []bar{
					under(12, p50.called("last event")), atMost(0.6, p50.called("last event")).against("ZooKeeper"),
				}},
			{name: "fanout-persistent-10", title: "one change to 1,000 persistent watches on 10 connections", workload: "fanout", systems: withEtcd,
				options: load.Options{Clients: 10, Watches: 1000, Times: 30}, takes: 4 * time.Second, rounds: 2, bars: []bar{
					under(2, p50.called("last event")), atMost(0.6, p50.called("last event")).against("etcd"),
				}},
			{name: "fanout-persistent-1000", title: "one change to 1,000 persistent watches on 1,000 connections", workload: "fanout", systems: withEtcd,
				options: load.Options{Clients: 1000, Watches: 1000, Times: 30}, takes: 6 * time.Second, rounds: 2, bars: []bar{
					under(12, p50.called("last event")), atMost(0.6, p50.called("last event")).against("etcd"),
				}},
			{name: "biglist", title: "listing 100,000 children", workload: "biglist", takes: 15 * time.Second, rounds: 1, bars: []bar{
				under(16, p50.called("time")),
				under(15, figure{name: "server CPU", unit: "ms", of: func(r load.Result) float64 { return r.ServerCPUMicros / 1000 }}),
			}},
		},
	)},
	{servers: 3, rows: []row{
		{name: "idle-cpu", title: "three idle servers", workload: "idle-cpu", rounds: 1, takes: 20 * time.Second,
			options: load.Options{Times: 1, Duration: 10 * time.Second}, bars: []bar{
				under(40, named("resident memory of the largest", "resident_mb_max", "MB", 1)),
				under(2, named("CPU per server, of one core", "cpu_percent_per_server", "%", 1)),
			}},
	}},
	{servers: 3, rows: []row{
		{name: "failover", title: "leader kill -9 under 10 writers", workload: "failover", rounds: 1, takes: 25 * time.Second, bars: []bar{
			under(350, named("write pause, median", "silence_ms", "ms", 1)),
			under(600, named("write pause, max", "silence_max_ms", "ms", 1).largest()),
			under(1000, named("until all clients resume, max", "back_max_ms", "ms", 1).largest()),
		}},
		{name: "freeze", title: "leader frozen under 10 writers", workload: "freeze", systems: onlyOurs, rounds: 1, takes: 15 * time.Second, bars: []bar{
			under(1000, named("writers on other servers", "others_back_ms", "ms", 1)),
			under(3000, named("all writers", "clients_back_ms", "ms", 1)),
		}},
	}},
	{servers: 3, rows: []row{
		// A client of etcd that knows all servers has a connection to each; one to one server is the least that it can have.
		{name: "idle-sessions", title: "10,000 idle sessions on separate connections", workload: "idle", place: spread, rounds: 1, takes: 60 * time.Second,
			options: load.Options{Duration: 10 * time.Second}, bars: []bar{
				under(15, named("CPU of all servers, of one core", "cpu_percent", "%", 1)),
				under(30, named("memory per session, all servers", "resident_bytes_per_session", "kB", 1e-3)),
				under(1.2, quotient("disk write rate relative to 1,000 sessions", "written_bytes_per_second", "written_bytes_per_second_tenth")),
			}},
	}},
	{servers: 1, rows: []row{
		{name: "bulk", title: "200,000 nodes of 100 B, one server", workload: "bulk", rounds: 1, takes: 20 * time.Second, bars: []bar{
			atLeast(3, throughput.called("load rate")),
			under(700, named("resident memory per node", "resident_bytes_per_node", "B", 1)),
		}},
	}},
	{servers: 1, rows: []row{
		{name: "million", title: "1,000,000 nodes of 100 B, one server", workload: "bulk", systems: withEtcd, rounds: 1,
			options: load.Options{Nodes: 1_000_000}, takes: 60 * time.Second, bars: []bar{
				under(5000, named("restart until the first read", "restart_ms", "ms", 1)),
				atMost(0.5, named("restart until the first read", "restart_ms", "ms", 1)).against("etcd"),
			}},
	}},
	{servers: 1, rows: []row{
		{name: "crash", title: "restart after kill -9 during writes, 1,000,000 nodes, one server", workload: "crash", systems: withEtcd, rounds: 1,
			takes: 90 * time.Second, bars: []bar{
				atMost(1, named("just after the bulk load", "first_ms", "ms", 1)).against("etcd"),
				atMost(1, named("median of all kills", "median_ms", "ms", 1)).against("etcd"),
			}},
	}},
	{servers: 3, rows: []row{
		{name: "restart", title: "restart after kill -9 with 200,000 nodes", workload: "restart", rounds: 1, takes: 40 * time.Second,
			options: load.Options{Times: 3}, bars: []bar{
				withoutGoal(named("one server, until its first linearizable read", "one_ms", "ms", 1)),
				withoutGoal(named("all three, until the first", "all_ms", "ms", 1)),
			}},
	}},
	{servers: 3, rows: []row{
		{name: "growth", title: "cost with 1,000,000 nodes relative to 1,000", workload: "growth", systems: onlyOurs, rounds: 1, takes: 100 * time.Second,
			options: load.Options{Duration: 2 * time.Second}, bars: []bar{
				under(1.3, named("set, CPU", "set_us_ratio", "×", 1)),
				under(1.3, named("get, CPU", "get_us_ratio", "×", 1)),
				under(1.3, named("create + delete, CPU", "create_us_ratio", "×", 1)),
			}},
	}},
}

// oneClient is a row for a client on the leader, and one for a client on another server: it makes a difference of up to a half.
func oneClient(r row) []row {
	leader, follower := r, r
	leader.name, leader.title, leader.clients, leader.place = r.name+"-leader", r.title+"; on the leader", 1, onLeader
	follower.name, follower.title, follower.clients, follower.place = r.name+"-follower", r.title+"; on a follower", 1, onFollower
	return []row{leader, follower}
}

// called is f under another name.
func (f figure) called(name string) figure {
	f.name = name
	return f
}
