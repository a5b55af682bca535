package disk

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// What tan would ignore is damage: the replica would have forgotten what it has promised.
func TestALogThatTanWouldIgnoreIsRefused(t *testing.T) {
	one := func(t *testing.T, dir, pattern string) string {
		t.Helper()
		found, err := filepath.Glob(filepath.Join(dir, "*", "node-1-1", pattern))
		if err != nil || len(found) == 0 {
			found, err = filepath.Glob(filepath.Join(dir, "*", "*", "node-1-1", pattern))
		}
		if err != nil || len(found) == 0 {
			t.Fatalf("no %s: %v", pattern, err)
		}
		return slices.Max(found) // an older manifest may not have been removed yet
	}
	remove := func(pattern string) func(*testing.T, string) {
		return func(t *testing.T, dir string) {
			if err := os.Remove(one(t, dir, pattern)); err != nil {
				t.Fatal(err)
			}
		}
	}
	rewrite := func(pattern string, change func(b []byte) []byte) func(*testing.T, string) {
		return func(t *testing.T, dir string) {
			path := one(t, dir, pattern)
			b, err := os.ReadFile(path)
			if err == nil {
				err = os.WriteFile(path, change(b), 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, c := range []struct {
		name   string
		damage func(t *testing.T, dir string)
		want   string // in the error; empty: accepted
	}{
		{"as it was", func(*testing.T, string) {}, ""},
		{"CURRENT is gone", remove("CURRENT"), "CURRENT"},
		{"CURRENT is empty", rewrite("CURRENT", func([]byte) []byte { return nil }), "CURRENT"},
		{"the manifest is gone", remove("MANIFEST-*"), "MANIFEST"},
		{"the manifest is empty", rewrite("MANIFEST-*", func([]byte) []byte { return nil }), "MANIFEST"},
		{"the manifest is cut off", rewrite("MANIFEST-*", func(b []byte) []byte { return b[:len(b)-1] }), "MANIFEST"},
		{"the manifest is zeros", rewrite("MANIFEST-*", func(b []byte) []byte { return make([]byte, len(b)) }), "MANIFEST"},
		{"a bit of the manifest is flipped", rewrite("MANIFEST-*", func(b []byte) []byte { b[len(b)-2] ^= 4; return b }), "MANIFEST"},
		{"the newest log file is emptied", rewrite("*.log", func([]byte) []byte { return nil }), "records are gone"},
		{"an index is gone", remove("*.index"), "index"},
	} {
		t.Run(c.name, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(10, 10))
			s := newStore(t, newRaftFS(NewOSFS()))
			s.save(300, rng)
			s.close()
			again := s.mustReopen(s.dir, s.saved) // two log files, one with an index
			again.save(300, rng)
			dir := again.crash()
			again.close()
			c.damage(t, dir)
			err := checkManifests(dir)
			if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
				t.Errorf("checked with %v, want %q", err, c.want)
			}
		})
	}
}
