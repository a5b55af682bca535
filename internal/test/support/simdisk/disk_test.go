package simdisk

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/coxswain-io/coxswain/internal/consensus/disk"
)

// outcomes returns the contents that "file" has after power failures that follow prepare.
func outcomes(t *testing.T, prepare func(d *Disk, path string, syncErr *error) error) map[string]bool {
	seen := map[string]bool{}
	for seed := range uint64(30) {
		var syncErr error
		d := New(filepath.Join(t.TempDir(), "disk"), Hooks{Sync: func(string) error { return syncErr }, Durable: func(string, []byte) {}})
		path := filepath.Join(d.root, "file")
		if err := errors.Join(disk.ReplaceFile(path, []byte("old"), d), prepare(d, path, &syncErr)); err != nil {
			t.Fatal(err)
		}
		d.LosePower(rand.New(rand.NewPCG(seed, 0)))
		content, err := os.ReadFile(path)
		if err != nil {
			content = []byte("missing")
		}
		seen[string(content)] = true
	}
	return seen
}

func TestPowerFailureKeepsWhatIsSynced(t *testing.T) {
	overwrite := func(syncs ...error) func(*Disk, string, *error) error {
		return func(d *Disk, path string, syncErr *error) error {
			f, err := d.OpenFile(path, os.O_RDWR, 0)
			if err != nil {
				return err
			}
			_, err = f.Write([]byte("new"))
			for _, *syncErr = range syncs {
				if got := f.Sync(); got != *syncErr {
					t.Errorf("sync returned %v, want %v", got, *syncErr)
				}
			}
			return errors.Join(err, f.Close())
		}
	}
	for _, c := range []struct {
		name    string
		prepare func(*Disk, string, *error) error
		want    []string
	}{
		{"written", overwrite(), []string{"old", "new"}},
		{"synced", overwrite(nil), []string{"new"}},
		{"synced again after a failure", overwrite(syscall.EIO, nil), []string{"old"}},
		{"removed", func(d *Disk, path string, _ *error) error { return d.Remove(path) }, []string{"old", "missing"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := outcomes(t, c.prepare)
			for _, content := range c.want {
				if !got[content] || len(got) != len(c.want) {
					t.Fatalf("got outcomes %v, want %q", got, c.want)
				}
			}
		})
	}
}
