package overlay

// addressFree keeps heap addresses from ordering maps and timers. Addresses depend on whatever the program has
// allocated outside the bubble, such as a thread or the name of its directory, and no list of those
// stays complete. A pointer is hashed by its serial number instead, which it gets when it is first
// hashed. Without the collector no address is reused.
func addressFree() []Replacement {
	return []Replacement{
		{File: "GOROOT/runtime/simaddress.go", New: addressRuntime},
		{ // A select starts the timers of its channels in lock order, and each draws a random number
			// that breaks ties with simultaneous timers. So channels are locked in order of creation.
			File: "GOROOT/runtime/select.go",
			Old:  "	return uintptr(unsafe.Pointer(c))\n",
			New:  "	return c.simSerial\n",
		},
		{File: "GOROOT/runtime/chan.go", Old: "	lock mutex\n", New: "	lock mutex\n	simSerial uintptr\n"},
		{
			File: "GOROOT/runtime/chan.go",
			Old:  "	c.elemtype = elem\n",
			New:  "	c.elemtype, c.simSerial = elem, simChannels.Add(1)\n",
		},
		{ // Use the hash functions that are written in Go, on every processor.
			File: "GOROOT/internal/runtime/maps/runtime_alg.go",
			Old:  "	// Install AES hash algorithms if the instructions needed are present.\n",
			New:  "	return\n",
		},
		{
			File: "GOROOT/internal/runtime/maps/runtime_hash64.go",
			Old:  "func memHash64Fallback(k uint64, seed uintptr) uintptr {\n	a := uintptr(k)\n",
			New: `//go:linkname simSerial
func simSerial(word uintptr) uintptr

func memHash64Fallback(k uint64, seed uintptr) uintptr {
	a := simSerial(uintptr(k))
`,
		},
	}
}

const addressRuntime = `package runtime

import (
	"internal/runtime/atomic"
	_ "unsafe" // for go:linkname
)

var simChannels atomic.Uintptr

const simSerialBits = 20

var (
	simSerials    [1 << simSerialBits]struct{ address, serial uintptr }
	simSerialLast uintptr
)

// simSerial returns the serial number of a heap address, and any other word unchanged.
//
//go:linkname simSerial internal/runtime/maps.simSerial
func simSerial(word uintptr) uintptr {
	if gcController.gcPercent.Load() >= 0 || spanOfHeap(word) == nil {
		return word
	}
	for i := word * 0x9e3779b97f4a7c15 >> (64 - simSerialBits); ; i++ {
		slot := &simSerials[i%uintptr(len(simSerials))]
		if slot.address == 0 {
			simSerialLast++
			slot.address, slot.serial = word, simSerialLast
		}
		if simSerialLast == uintptr(len(simSerials)) {
			throw("too many pointers were used as map keys")
		}
		if slot.address == word {
			return slot.serial
		}
	}
}
`
