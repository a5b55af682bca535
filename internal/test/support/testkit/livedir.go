package testkit

import (
	"os"
	"testing"
)

// copyAttemptsMax exceeds the number of files that a server removes or renames in a test.
const copyAttemptsMax = 10

// CopyLiveDir copies dir to a new temporary directory, as a crash might leave it. It starts over if a file
// disappears, because the log store removes obsolete files in the background.
func CopyLiveDir(tb testing.TB, dir string) string {
	tb.Helper()
	for attempt := 1; ; attempt++ {
		to := tb.TempDir()
		err := os.CopyFS(to, os.DirFS(dir))
		if err == nil {
			return to
		}
		if !os.IsNotExist(err) || attempt == copyAttemptsMax {
			tb.Fatal(err)
		}
	}
}
