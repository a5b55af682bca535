package bubble

import (
	"bytes"
	"runtime"
	"runtime/pprof"
	"strings"
	"testing/synctest"
)

// Goroutines waits until the bubble is idle and counts the goroutines of all bubbles, so the test
// must not be parallel. Unlike [runtime.NumGoroutine] it is exact, but it stops the world.
func Goroutines() int {
	synctest.Wait()
	dump := make([]byte, 1<<20)
	for {
		if n := runtime.Stack(dump, true); n < len(dump) {
			return bytes.Count(dump[:n], []byte(", synctest bubble "))
		}
		dump = make([]byte, 2*len(dump))
	}
}

// Stacks returns the stacks of all goroutines, with identical ones merged.
func Stacks() string {
	var b strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&b, 1)
	return b.String()
}
