package slow

import "testing"

// Skip skips t under -short. Call it in a test that takes more than about half a second of CPU
// time or three seconds of waiting, and that has no smaller size worth running.
func Skip(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("-short: this test is slow; run make test-long")
	}
}
