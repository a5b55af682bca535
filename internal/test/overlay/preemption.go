package overlay

import (
	"fmt"
	"strings"
)

// preemptible lets a simulation pause the goroutines of a process before they lock a mutex, use a
// typed atomic, send on or close a channel, or select. In a program without data races, those are
// the steps whose order other goroutines can observe.
func preemptible() []Replacement {
	all := []Replacement{
		{File: "GOROOT/runtime/simpreempt.go", New: preemptRuntime},
		{File: "GOROOT/sync/simpreempt.go", New: fmt.Sprintf(preemptImport, "sync")},
		{File: "GOROOT/sync/atomic/simpreempt.go", New: fmt.Sprintf(preemptImport, "atomic")},
		preemptAt("runtime/chan.go", "chansend1(c *hchan, elem unsafe.Pointer)"),
		preemptAt("runtime/chan.go", "closechan(c *hchan)"),
		preemptAt("runtime/chan.go", "selectnbsend(c *hchan, elem unsafe.Pointer) (selected bool)"),
		preemptAt("runtime/select.go", "selectgo(cas0 *scase, order0 *uint16, pc0 *uintptr, nsends, nrecvs int, block bool) (int, bool)"),
		preemptAt("sync/mutex.go", "(m *Mutex) Lock()"),
		preemptAt("sync/rwmutex.go", "(rw *RWMutex) Lock()"),
		preemptAt("sync/rwmutex.go", "(rw *RWMutex) RLock()"),
	}
	for _, t := range [][2]string{
		{"Bool", "bool"}, {"Pointer[T]", "*T"}, {"Int32", "int32"}, {"Int64", "int64"}, {"Uint32", "uint32"}, {"Uint64", "uint64"},
	} {
		methods := []string{"Load() V", "Store(val V)", "Swap(new V) (old V)", "CompareAndSwap(old, new V) (swapped bool)"}
		if strings.Contains(t[1], "int") {
			methods = append(methods, "Add(delta V) (new V)")
		}
		for _, method := range methods {
			all = append(all, preemptAt("sync/atomic/type.go", "(x *"+t[0]+") "+strings.ReplaceAll(method, "V", t[1])))
		}
	}
	return all
}

// preemptAt begins a function with a call of simPreempt, which needs it to have a stack frame.
func preemptAt(file, signature string) Replacement {
	head := "func " + signature + " {"
	return Replacement{File: goTree + file, Old: head, New: "//go:noinline\n" + head + " simPreempt();"}
}

const preemptImport = `package %s

import _ "unsafe" // for go:linkname

//go:linkname simPreempt runtime.simPreempt
func simPreempt()
`

// preemptRuntime is added to package runtime. Package simulation documents simOnPreempt.
const preemptRuntime = `package runtime

import (
	"internal/goarch"
	"unsafe"
)

//go:linkname simOnPreempt
func simOnPreempt(p *simProcess, preempt func(pc uintptr)) { p.preempt = preempt }

// simPreempt passes its caller's return address to the process of the goroutine.
//
//go:linkname simPreempt
//go:noinline
func simPreempt() {
	gp := getg()
	if p := gp.simProcess; p != nil && p.preempt != nil && gp.m.locks == 0 {
		frame := *(*uintptr)(unsafe.Pointer(getfp()))
		p.preempt(*(*uintptr)(unsafe.Pointer(frame + goarch.PtrSize)))
	}
}
`
