package overlay

import (
	"fmt"
	"strings"
)

// preemptible lets a simulation pause the goroutines of a process before they lock a mutex, use an
// atomic or a channel, or select. In a program without data races, those are the steps whose order
// other goroutines can observe.
func preemptible() []Replacement {
	all := []Replacement{
		{File: "GOROOT/runtime/simpreempt.go", New: preemptRuntime},
		{File: "GOROOT/sync/simpreempt.go", New: fmt.Sprintf(preemptImport, "sync")},
		{File: "GOROOT/sync/atomic/simpreempt.go", New: fmt.Sprintf(preemptImport, "atomic")},
		preemptAt("runtime/chan.go", "chansend1(c *hchan, elem unsafe.Pointer)"),
		preemptAt("runtime/chan.go", "closechan(c *hchan)"),
		preemptAt("runtime/chan.go", "selectnbsend(c *hchan, elem unsafe.Pointer) (selected bool)"),
		preemptAt("runtime/chan.go", "chanrecv1(c *hchan, elem unsafe.Pointer)"),
		preemptAt("runtime/chan.go", "chanrecv2(c *hchan, elem unsafe.Pointer) (received bool)"),
		preemptAt("runtime/chan.go", "selectnbrecv(elem unsafe.Pointer, c *hchan) (selected, received bool)"),
		preemptAt("runtime/select.go", "selectgo(cas0 *scase, order0 *uint16, pc0 *uintptr, nsends, nrecvs int, block bool) (int, bool)"),
		preemptAt("sync/mutex.go", "(m *Mutex) Lock()"),
		preemptAt("sync/rwmutex.go", "(rw *RWMutex) Lock()"),
		preemptAt("sync/rwmutex.go", "(rw *RWMutex) RLock()"),
		preemptAt("sync/rwmutex.go", "(rw *RWMutex) TryRLock() bool"),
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
	return append(all, preemptAtomicFunctions()...)
}

// preemptAtomicFunctions covers the function-style atomics, which Dragonboat uses. The compiler
// replaces calls of those functions by name, so each is renamed and a variable takes its place.
// AddInt32 and CompareAndSwapInt32 stay, because they implement sync.Mutex.
func preemptAtomicFunctions() (all []Replacement) {
	const (
		dir   = goTree + "sync/atomic/"
		load  = "(p *V) V { simPreempt(); return F(p) }"
		store = "(p *V, v V) { simPreempt(); F(p, v) }"
		swap  = "(p *V, v V) V { simPreempt(); return F(p, v) }"
	)
	variables := "package atomic\n"
	for _, t := range []struct{ name, file string }{{"Int32", "doc.go"}, {"Uint32", "doc.go"}, {"Uint64", "doc_64.go"}} {
		for _, op := range []struct{ name, literal, methodArgs string }{
			{"Load", load, "(&x.v) }"}, {"Store", store, "(&x.v, val)"}, {"Swap", swap, "(&x.v, new)"}, {"Add", swap, "(&x.v, delta)"},
		} {
			name := op.name + t.name
			if name == "AddInt32" {
				continue
			}
			rename := func(file, before, after string) Replacement {
				return Replacement{File: dir + file, Old: before + name + after, New: before + "raw" + name + after}
			}
			all = append(all, rename(t.file, "func ", "("), rename("asm.s", "TEXT ·", "("), rename("type.go", " ", op.methodArgs))
			literal := strings.NewReplacer("V", strings.ToLower(t.name), "F", "raw"+name).Replace(op.literal)
			variables += fmt.Sprintf("var %s = func%s\n", name, literal)
		}
	}
	return append(all, Replacement{File: dir + "simfunctions.go", New: variables})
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
