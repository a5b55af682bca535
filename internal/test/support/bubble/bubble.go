package bubble

import (
	"testing"
	"testing/synctest"
	"time"
)

// Test runs f in a bubble, in parallel with other tests.
func Test(t *testing.T, f func(*testing.T)) {
	t.Parallel()
	synctest.Test(t, f)
}

// Run runs f as a subtest in a bubble of its own. t must not be in a bubble.
func Run(t *testing.T, name string, f func(*testing.T)) {
	t.Run(name, func(t *testing.T) { Test(t, f) })
}

// Step runs f as a named part of a test in a bubble, where t.Run is not allowed. The name appears in
// the output if the test fails.
func Step(t *testing.T, name string, f func(*testing.T)) {
	t.Helper()
	t.Log("step:", name)
	f(t)
}

// Clock is a server.Clock that follows package time. The server's default clock reads the kernel's,
// which a bubble does not control.
type Clock struct{ Start time.Time }

// Now returns the time since c.Start.
func (c Clock) Now() time.Duration { return time.Since(c.Start) }

// Ticker returns the channel of a new ticker and a function that stops it.
func (Clock) Ticker(every time.Duration) (<-chan time.Time, func()) {
	t := time.NewTicker(every)
	return t.C, t.Stop
}
