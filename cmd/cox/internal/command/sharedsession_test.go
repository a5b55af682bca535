package command

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
)

// While a command waits for its turn, the one before may end the session and remove its file. A session in a file without a name would be lost.
func TestSharedSessionIsInTheFileOfItsName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "session")
		ends, creates := sharedSession{path: path, create: true}, sharedSession{path: path, create: true}
		if err := ends.lock(t.Context()); err != nil {
			t.Fatal(err)
		}
		locked := make(chan error, 1)
		go func() { locked <- creates.lock(t.Context()) }()
		synctest.Wait()
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		ends.unlock()
		if err := <-locked; err != nil {
			t.Fatal(err)
		}
		defer creates.unlock()
		if !creates.inPlace(creates.file) {
			t.Error("the file that is locked is not there any more")
		}
	})
}
