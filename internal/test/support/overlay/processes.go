package overlay

// processes lets a simulation stop, resume and kill groups of goroutines, as signals do to a
// process. A goroutine belongs to the process of its creator, or of the caller of time.AfterFunc.
func processes() []Replacement {
	return []Replacement{
		{File: "GOROOT/runtime/simprocess.go", New: processRuntime},
		{
			File: "GOROOT/runtime/runtime2.go",
			Old:  "	bubble  *synctestBubble\n",
			New:  "	bubble  *synctestBubble\n	simProcess *simProcess\n",
		},
		{
			File: "GOROOT/runtime/proc.go",
			Old:  "		newg.bubble = callergp.bubble\n",
			New:  "		newg.bubble, newg.simProcess = callergp.bubble, callergp.simProcess\n",
		},
		{
			File: "GOROOT/runtime/proc.go",
			Old:  "	gp.labels = nil\n",
			New:  "	gp.labels, gp.simProcess = nil, nil\n",
		},
		{
			File: "GOROOT/time/sleep.go",
			Old:  "	return newTimer(when(d), 0, goFunc, f, nil)\n}\n",
			New: `	if p, call := simCurrent(), f; p != nil {
		f = func() {
			simEnter(p)
			call()
		}
	}
	return newTimer(when(d), 0, goFunc, f, nil)
}

//go:linkname simCurrent runtime.simCurrent
func simCurrent() unsafe.Pointer

//go:linkname simEnter runtime.simEnter
func simEnter(unsafe.Pointer)
`,
		},
		{ // The scheduler sets aside the goroutines of a stopped process.
			File: "GOROOT/runtime/proc.go",
			Old:  "	if sched.disable.user && !schedEnabled(gp) {\n		// Scheduling of this goroutine is disabled. Put it on\n",
			New: `	if p := gp.simProcess; p != nil && p.stopped {
		p.parked.pushBack(gp)
		casGToWaiting(gp, _Grunnable, waitReasonSleep)
		goto top
	}
	if sched.disable.user && !schedEnabled(gp) {
		// Scheduling of this goroutine is disabled. Put it on
`,
		},
		{ // An unrecovered panic ends only its own process.
			File: "GOROOT/runtime/panic.go",
			Old:  "	// ran out of deferred calls - old-school panic now\n",
			New:  "	if gp.simProcess != nil {\n		gp.simProcess.panicked(e)\n	}\n",
		},
		{ // The goroutines of a killed process never run again, and are not leaks.
			File: "GOROOT/runtime/synctest.go",
			Old:  "	if total != 1 {\n",
			New:  "	if total-simKilledGoroutines() != 1 {\n",
		},
		{ // Nor do they appear in stack dumps.
			File: "GOROOT/runtime/traceback.go",
			Old:  "		if gp == me || gp == curgp {\n",
			New:  "		if gp == me || gp == curgp || gp.simProcess != nil && gp.simProcess.killed {\n",
		},
		{ // Time passes while a goroutine waits for a mutex, whose holder may be waiting for a disk.
			File: "GOROOT/runtime/runtime2.go",
			Old:  "	waitReasonSynctestSelect:        true,\n",
			New: `	waitReasonSynctestSelect:        true,
	waitReasonSyncMutexLock:         true,
	waitReasonSyncRWMutexRLock:      true,
	waitReasonSyncRWMutexLock:       true,
`,
		},
		{ // A mutex measures starvation in simulated time.
			File: "GOROOT/runtime/sema.go",
			Old:  "func internal_sync_nanotime() int64 {\n",
			New:  "func internal_sync_nanotime() int64 {\n	if b := getg().bubble; b != nil {\n		return b.now\n	}\n",
		},
	}
}

// processRuntime is added to package runtime. Package simulation documents its functions.
const processRuntime = `package runtime

import _ "unsafe" // for go:linkname

type simProcess struct {
	stopped, killed bool
	parked          gQueue // runnable, but for stopped
	panicked        func(any)
	preempt         func(pc uintptr) // may be nil
}

//go:linkname simNewProcess
func simNewProcess(panicked func(any)) *simProcess { return &simProcess{panicked: panicked} }

//go:linkname simEnter
func simEnter(p *simProcess) {
	if getg().simProcess = p; p != nil && p.stopped {
		Gosched()
	}
}

//go:linkname simCurrent
func simCurrent() *simProcess { return getg().simProcess }

//go:linkname simStop
func simStop(p *simProcess, kill bool) {
	p.stopped, p.killed = true, p.killed || kill
	simEnter(getg().simProcess)
}

//go:linkname simResume
func simResume(p *simProcess) {
	for p.stopped = p.killed; !p.stopped && !p.parked.empty(); {
		goready(p.parked.pop(), 0)
	}
}

func simKilledGoroutines() (n int) {
	forEachG(func(gp *g) {
		if gp.simProcess != nil && gp.simProcess.killed {
			n++
		}
	})
	return n
}
`
