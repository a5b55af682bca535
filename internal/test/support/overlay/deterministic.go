package overlay

import (
	"fmt"
	"runtime"
	"slices"
)

// Deterministic returns the replacements for builds with the tag "deterministic". In them a
// testing/synctest bubble runs the same way for the same seed, provided that GOMAXPROCS is 1 and the
// collector is off from the start. Its goroutines can be grouped into simulated processes and
// preempted. The product's size limits are small enough to reach, and it reports rare branches.
//
// It fails with any Go but 1.27. The replacements depend on the runtime's internals, and so does the
// schedule that a seed selects.
func Deterministic() ([]Replacement, error) {
	if !isGo127() {
		return nil, fmt.Errorf("the simulation patches the runtime of Go 1.27 and cannot run with %s; "+
			"install Go 1.27, put it first in PATH and set GOTOOLCHAIN=local", runtime.Version())
	}
	return slices.Concat(seeded(), isolated(), addressFree(), processes(), preemptible(), scaled(), probed()), nil
}

// isolated hides the properties of the machine that vary between runs.
func isolated() []Replacement {
	return []Replacement{
		{ // Dragonboat seeds its random numbers with the process ID and the host name.
			File: "GOROOT/os/exec.go",
			Old:  "func Getpid() int { return syscall.Getpid() }\n",
			New:  "func Getpid() int { return 1 }\n",
		},
		{
			File: "GOROOT/os/sys.go",
			Old:  "	return hostname()\n",
			New:  "	return \"simulated\", nil\n",
		},
		{ // Servers report their free disk space to each other.
			File: "internal/consensus/disk/space.go",
			Old:  "	return freeBytes(&st), nil\n",
			New:  "	return 1 << 40, nil\n",
		},
		{ // Restores bypass the simulated disk, and a memory file system would clear the reserved space.
			File: "internal/consensus/disk/filesystem_linux.go",
			Old:  "unix.FALLOC_FL_KEEP_SIZE, 0, n)",
			New:  "unix.FALLOC_FL_KEEP_SIZE, 0, min(n, 1))",
		},
		{ // Servers force a collection before they load a snapshot, and its workers are not seeded.
			File: "GOROOT/runtime/mgc.go",
			Old:  "func GC() {\n",
			New:  "func GC() {\n	if simOn {\n		return\n	}\n",
		},
		{ // Without the collector the heap only grows, and huge pages save many page faults.
			File: "GOROOT/runtime/mem_linux.go",
			Old:  "	if debug.disablethp != 0 {\n",
			New:  "	madvise(v, n, _MADV_HUGEPAGE)\n	if debug.disablethp != 0 {\n",
		},
		{ // The collector would adapt this size. Growing each goroutine's stack costs 4% of a run.
			File: "GOROOT/runtime/stack.go",
			Old:  "var startingStackSize uint32 = fixedStack\n",
			New:  "var startingStackSize uint32 = 8 << 10\n",
		},
		{File: "GOROOT/runtime/proc.go", Old: "newg = malg(stackMin)", New: "newg = malg(int32(startingStackSize))"},
		{ // Dragonboat's large buffers stay nearly empty, so clearing huge pages for them is wasted.
			File: "GOROOT/runtime/malloc.go",
			Old:  "	span := c.allocLarge(size, typ == nil || !typ.Pointers())\n",
			New: `	span := c.allocLarge(size, typ == nil || !typ.Pointers())
	if size >= 512<<10 {
		sysNoHugePage(unsafe.Pointer(span.base()), span.npages*pageSize)
	}
`,
		},
	}
}

// seeded draws the runtime's random choices from a stream that runtime.simSeed seeds.
func seeded() []Replacement {
	return []Replacement{
		{ // What is random in a bubble, but for crypto/rand, is drawn from one stream.
			File: "GOROOT/runtime/rand.go",
			Old:  "func rand() uint64 {\n",
			New: `func rand() uint64 {
	if gp := getg().m.curg; simOn && gp != nil && gp.bubble != nil {
		return simNext()
	}
`,
		},
		{ // The runtime draws for its own locks, too, and how often depends on the machine: so only these two have the stream.
			File: "GOROOT/runtime/select.go",
			Old:  "		j := cheaprandn(uint32(norder + 1))\n",
			New:  "		j := simCheaprand() % uint32(norder + 1)\n",
		},
		{
			File: "GOROOT/runtime/time.go",
			Old:  "			t.rand = cheaprand()\n",
			New:  "			t.rand = simCheaprand()\n",
		},
		{
			File: "GOROOT/runtime/rand.go",
			Old:  "// rand32 is uint32(rand()), called from compiler-generated code.\n",
			New: `// simOn tells that bubbles draw from simState.
var simOn bool

//go:linkname simState
var simState uint64

// simNext is splitmix64.
//
//go:nosplit
func simNext() uint64 {
	simState += 0x9e3779b97f4a7c15
	z := simState
	z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9
	z = (z ^ (z >> 27)) * 0x94d049bb133111eb
	return z ^ (z >> 31)
}

// simCheaprand is for those whose choice a program can notice.
func simCheaprand() uint32 {
	if gp := getg().m.curg; simOn && gp != nil && gp.bubble != nil {
		return uint32(simNext() >> 32)
	}
	return cheaprand()
}

// simSeed begins a stream.
//
//go:linkname simSeed
func simSeed(seed uint64) { simState, simOn = seed, true }

// rand32 is uint32(rand()), called from compiler-generated code.
`,
		},
		{ // Printing a map draws nothing from the stream, so that logging does not change a run.
			File: "GOROOT/internal/fmtsort/sort.go",
			Old:  "	n := mapValue.Len()\n",
			New:  "	defer simRestore(simSave())\n	n := mapValue.Len()\n",
		},
		{
			File: "GOROOT/internal/fmtsort/sim.go",
			New: `package fmtsort

import _ "unsafe"

//go:linkname simState runtime.simState
var simState uint64

func simSave() uint64         { return simState }
func simRestore(state uint64) { simState = state }
`,
		},
		{ // The keys of hashes, which decide where an element of a map stands, are the same in every process.
			File: "GOROOT/runtime/rand.go",
			Old:  "	globalRand.state.Init(*seed)\n",
			New:  "	*seed = [32]byte{1}\n	globalRand.state.Init(*seed)\n",
		},
		{ // Real time preempts no goroutine, and none loses its processor during a system call.
			File: "GOROOT/runtime/proc.go",
			Old:  "		if retake(now) != 0 {\n",
			New:  "		if gcController.gcPercent.Load() >= 0 && retake(now) != 0 {\n",
		},
		{ // When the runtime needs another thread depends on the machine.
			File: "GOROOT/runtime/rand.go",
			Old:  "	mp.cheaprand = uint32(rand())\n	mp.cheaprand64 = rand()\n",
			New:  "	mp.cheaprand, mp.cheaprand64 = uint32(nanotime()), uint64(nanotime())\n",
		},
		{ // Memory is given back between runs.
			File: "GOROOT/runtime/proc.go",
			Old:  "		if scavenger.sysmonWake.Load() != 0 {\n",
			New:  "		if !simOn && scavenger.sysmonWake.Load() != 0 {\n",
		},
		{ // Those who gave way go on when nobody else can, and not at every 61st tick, which goroutines of the runtime count too.
			File: "GOROOT/runtime/proc.go",
			Old:  "	if pp.schedtick%61 == 0 && !sched.runq.empty() {\n",
			New:  "	if !simOn && pp.schedtick%61 == 0 && !sched.runq.empty() {\n",
		},
	}
}
