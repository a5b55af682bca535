package simulation

import (
	"runtime"
	"runtime/debug"
	"unsafe"
)

// These functions exist only in the runtime of a deterministic build; see package overlay.

// simSeed seeds the scheduler, select, map iteration and math/rand.
//
//go:linkname simSeed runtime.simSeed
func simSeed(seed uint64)

// simNewProcess returns a process without goroutines. panicked is called, and must not return, if
// one of them does not recover from a panic.
//
//go:linkname simNewProcess runtime.simNewProcess
func simNewProcess(panicked func(any)) unsafe.Pointer

// simEnter moves the calling goroutine, and those that it will start, into a process.
//
//go:linkname simEnter runtime.simEnter
func simEnter(process unsafe.Pointer)

// simStop suspends a process, for good if kill is set. That may include the caller.
//
//go:linkname simStop runtime.simStop
func simStop(process unsafe.Pointer, kill bool)

// simOnPreempt makes the goroutines of a process call preempt before each synchronizing operation,
// with the address of that operation.
//
//go:linkname simOnPreempt runtime.simOnPreempt
func simOnPreempt(process unsafe.Pointer, preempt func(pc uintptr))

//go:linkname simResume runtime.simResume
func simResume(process unsafe.Pointer)

// quiesce stops everything in the program that could disturb a run: other processors, the
// collector, and allocation sampling, which draws random numbers.
func quiesce() (undo func()) {
	processors, percent, rate := runtime.GOMAXPROCS(1), debug.SetGCPercent(-1), runtime.MemProfileRate
	runtime.MemProfileRate = 0
	return func() {
		runtime.GOMAXPROCS(processors)
		debug.SetGCPercent(percent)
		runtime.MemProfileRate = rate
	}
}

// A process is a group of goroutines that can be paused and killed together.
type process struct {
	handle unsafe.Pointer
	ended  chan struct{} // closed when it is killed or has exited
	pauses int
}

func newProcess(panicked func(any)) *process {
	return &process{handle: simNewProcess(panicked), ended: make(chan struct{})}
}

// spawn runs f in the process.
func (p *process) spawn(f func()) {
	go func() {
		simEnter(p.handle)
		f()
	}()
}

// call runs f in the process, and reports whether f returned before the process ended. The
// simulation must not call into a process directly, since a lock there may never be released.
func (p *process) call(f func()) bool {
	done := make(chan struct{})
	p.spawn(func() {
		f()
		close(done)
	})
	select {
	case <-done:
		return true
	case <-p.ended:
		return false
	}
}

func (p *process) pause() {
	p.pauses++
	simStop(p.handle, false)
}

func (p *process) resume() {
	if p.pauses--; p.pauses == 0 {
		simResume(p.handle)
	}
}

// kill does not return if the caller belongs to the process.
func (p *process) kill() {
	close(p.ended)
	simStop(p.handle, true)
}

// exit marks a process that has shut down. Goroutines that it leaves behind fail the run.
func (p *process) exit() { close(p.ended) }
