package testkit

import (
	"os"
	"testing"
)

// SkipSlow skips t under -short. Call it in a test that takes more than about half a second of CPU
// time or three seconds of waiting, and that has no smaller size worth running. With SLOW=1 in
// the environment, the test runs at its short size.
func SkipSlow(t testing.TB) {
	t.Helper()
	if testing.Short() && os.Getenv("SLOW") == "" {
		t.Skip("-short: this test is slow; run make test-long")
	}
}
