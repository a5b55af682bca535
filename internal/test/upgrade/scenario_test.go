//go:build linux

package upgrade_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// A scenario is a workload of two applications that share a cluster: a large one in Go, which uses any protocol,
// and a small one in Python or JavaScript.
type scenario struct {
	deployment
	Programs  []program
	Downloads int // concurrent HTTP downloads of one large value, each with a pause
}

func (w scenario) String() string {
	text := fmt.Sprintf("%+v, %d downloads", w.deployment, w.Downloads)
	for _, p := range w.Programs {
		text += fmt.Sprintf("\n%+v", p)
	}
	return text
}

type deployment struct {
	LimitMiB, DataMiB int // no limit if 0
	IPv6, TLS         bool
	Failover          bool          // three servers, one of which fails
	PeerRTT           time.Duration // between the servers
	PeerMbit          int           // per second, on each connection between servers; unlimited if 0
	ContainerGrace    time.Duration // for ZooKeeper clients; the default if 0
	Crash             crash
	ACLUpdates        int // see restartAfterUpdates
}

// A program is an application and its circumstances. Its last process takes every step. The earlier
// ones start, take their watches and locks, and exit.
type program struct {
	Library   string
	Processes int  // one after the other
	Killed    bool // a process exits without closing its sessions
	Clients   int  // of each process
	Watches   int  // of each client, all on one tree
	Abandons  bool // each client gives up a further watch
	Locks     bool // each client holds one
	Steady    bool // a Go client must stay connected while it holds its lock
	Pauses    bool // the process is stopped while the tree is deleted
	Burst     int  // concurrent writes
	BurstKiB  int  // of each such write, in Python and JavaScript
	Nodes     int  // in the tree
	NameBytes int  // of each node
	Timeout   time.Duration
	Session   time.Duration // its timeout; 40 s if 0
	route
}

// A route is the way from a program to the servers.
type route struct {
	Address   addressKind
	Proxy     bool
	RTT       time.Duration
	NearFirst bool // the first server is local, and RTT applies to the others
	OnlyLast  bool // the program knows only the last server
	SendKiB   int  // per second, shared by all connections to a server
	ReadKiB   int  // per second on the slowest connection; others are up to four times as fast
}

type addressKind string

const (
	literalAddress addressKind = "literal"
	absoluteName   addressKind = "absolute name"
	partlySilent   addressKind = "name with a silent address"
)

// distantClientsMax limits how many clients connect over a long link, to keep a run within seconds.
const distantClientsMax = 32

func oneOf[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

func newScenario(seed uint64) scenario {
	rng := rand.New(rand.NewPCG(seed, 0))
	w := scenario{Programs: []program{drawService(rng), drawScript(rng)}}
	demanding := seed > 50 // several lower seeds reproduce the regressions of a release, and must stay the same
	if demanding {
		w.Programs[1].enlarge(rng)
	}
	w.IPv6, w.TLS = rng.IntN(3) == 0, rng.IntN(2) == 0
	if script := &w.Programs[1]; w.TLS && script.Library == "node" && script.Address == absoluteName {
		script.Address = literalAddress // no release could do that
	}
	w.Failover = (rng.IntN(2) == 0 || demanding) && !slices.ContainsFunc(w.Programs, program.usesOneServer)
	if rng.IntN(4) > 0 {
		w.size(rng)
	}
	if seed > 35 {
		w.drawTransfers(rng)
		if w.LimitMiB == 0 { // a limit shrinks the history
			w.Crash = drawCrash(rng, !w.Failover)
		} else if w.DataMiB <= w.LimitMiB/4 { // with more, the releases exceed the limit in the replay
			w.ACLUpdates = 300_000
		}
	}
	if seed > 72 { // the lower seeds are known to be served without this
		w.DataMiB = max(0, w.DataMiB-w.overheadMiB())
	}
	return w
}

// overheadMiB is the memory that size leaves out. Under a limit of 128 MiB, it can take a server
// past the planned share, and then no version serves the scenario.
func (w *scenario) overheadMiB() (total int) {
	const (
		passwordCheckMiB = 19 // from docs/performance.md
		replicationMiB   = 10 // one of three servers reports 4 to 10 MiB more than size expects
	)
	if slices.ContainsFunc(w.Programs, program.logsIn) {
		total += passwordCheckMiB
	}
	if w.Failover {
		total += replicationMiB
	}
	return total
}

// logsIn reports whether the program uses a password. A loopback HTTP port accepts no absolute name
// without a login.
func (p program) logsIn() bool { return p.Address == absoluteName }

// drawTransfers adds uploads over a narrow link, and downloads.
func (w *scenario) drawTransfers(rng *rand.Rand) {
	script := &w.Programs[1]
	if script.Burst > 0 && script.RTT < 100*time.Millisecond && script.Timeout >= 10*time.Second {
		script.Burst, script.BurstKiB, script.Timeout = 128, 100, 30*time.Second
		script.RTT, script.SendKiB = 40*time.Millisecond, 1250
		w.DataMiB = max(0, w.DataMiB-script.Burst*script.BurstKiB>>10)
	}
	if rng.IntN(3) == 0 {
		w.Downloads = 60
		if w.LimitMiB > 0 { // the data gives up as much memory as they take
			w.DataMiB = max(0, w.DataMiB-w.Downloads*downloadBytes>>20)
		}
	}
}

// drawService returns a fleet that restarts, a stream of short jobs, or caches of a large tree.
func drawService(rng *rand.Rand) program {
	p := drawHabits(rng, oneOf(rng, "zookeeper", "zookeeper", "zookeeper", "go", "go", "etcd", "etcd", "http", "http", "dns"))
	p.Watches, p.Nodes, p.NameBytes = 1, oneOf(rng, 10, 100), 20
	switch rng.IntN(3) {
	case 0:
		p.Processes, p.Clients = oneOf(rng, 2, 3), oneOf(rng, 100, 300, 500)
	case 1:
		p.Processes, p.Clients = oneOf(rng, 10, 60, 80), 16
	default:
		p.Processes, p.Clients = 1, oneOf(rng, 20, 40, 50)
		p.Nodes, p.NameBytes = oneOf(rng, 2000, 8000, 10000), 1000 // long names make many bytes from few events
		p.ReadKiB = oneOf(rng, 0, 700, 700, 1200)
	}
	switch p.Library {
	case "dns":
		p.Watches, p.Abandons, p.Locks, p.Burst, p.Nodes = 0, false, false, 0, 0
	case "etcd", "http": // their clients and connections cost several times as much
		p.Processes, p.Clients, p.Nodes = min(p.Processes, 10), p.Clients/4, min(p.Nodes, 2000)
	}
	if p.Address == partlySilent { // each connection may first wait for that address
		p.Processes = min(p.Processes, 10)
	}
	if p.RTT > 0 {
		p.Processes = min(p.Processes, 2)
		p.Clients = min(p.Clients, distantClientsMax/p.Processes)
	}
	return p
}

// drawScript returns a program with few clients, each of which does a lot.
func drawScript(rng *rand.Rand) program {
	p := drawHabits(rng, oneOf(rng, "python", "asyncio", "node", "node"))
	p.Processes, p.Clients, p.Watches = oneOf(rng, 1, 1, 2), oneOf(rng, 1, 3), oneOf(rng, 0, 2, 12, 20)
	p.Nodes, p.NameBytes = oneOf(rng, 5, 50), 20
	p.RTT = oneOf(rng, p.RTT, p.RTT, 600*time.Millisecond) // a satellite link
	if p.RTT > 0 {
		p.Processes, p.Clients = 1, 1
	} else if p.Burst == 0 && p.Watches < 10 { // a health check or a request handler
		p.Clients, p.Timeout = 4, 2*time.Second
	}
	return p
}

// enlarge turns a script into a stream of short jobs, or a slow reader of a large deletion.
func (p *program) enlarge(rng *rand.Rand) {
	p.Clients, p.Watches, p.RTT, p.Timeout = 1, oneOf(rng, 1, 2), 0, 10*time.Second
	if rng.IntN(3) == 0 {
		p.Processes = 10
	} else {
		p.Processes, p.Nodes, p.NameBytes, p.ReadKiB = 1, 2000, 1000, 700
	}
}

func drawHabits(rng *rand.Rand, library string) program {
	return program{
		Library: library, Killed: rng.IntN(3) > 0, Abandons: rng.IntN(2) == 0, Locks: rng.IntN(2) == 0, Pauses: rng.IntN(4) == 0,
		Burst: oneOf(rng, 0, 0, 50, 350), Timeout: 10 * time.Second,
		route: route{
			Address: oneOf(rng, literalAddress, literalAddress, absoluteName, partlySilent),
			Proxy:   rng.IntN(4) == 0,
			RTT:     oneOf(rng, 0, 0, 0, 0, 0, 80*time.Millisecond),
		},
	}
}

// usesOneServer reports whether the program cannot fail over, or has no time to.
func (p program) usesOneServer() bool {
	return slices.Contains([]string{"zookeeper", "http", "dns"}, p.Library) || p.Timeout < 10*time.Second
}

// size sets a memory limit, and adds data up to the half of it that docs/performance.md plans for, or up
// to just below the 63% at which cox status asks for more memory.
func (w *scenario) size(rng *rand.Rand) {
	used := 4 << 20 // what an empty server reports
	for _, p := range w.Programs {
		used += p.Clients * p.clientBytes()
		used += 2 * p.Nodes * (250 + p.NameBytes) // the tree, and the events of its deletion
	}
	w.LimitMiB = max(128, 2*used>>20+1)
	w.DataMiB = w.LimitMiB*oneOf(rng, 50, 58, 60)/100 - used>>20
}

// clientBytes is the server's memory for one client, from the table in docs/performance.md.
func (p program) clientBytes() int {
	switch p.Library {
	case "go", "zookeeper", "dns":
		return 33 << 10
	case "etcd":
		return (56 + 2*24) << 10
	}
	return (96 + 48*(p.Watches+1)) << 10
}
