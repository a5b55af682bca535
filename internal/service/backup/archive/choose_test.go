package archive

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/znode"
)

func TestNewestNeverGuessesBetweenClusters(t *testing.T) {
	const (
		original = "aaaaaaaaaaaaaaaa0000000000000000"
		restored = "aaaaaaaaaaaaaaaa1111111111111111"
		other    = "bbbbbbbbbbbbbbbb0000000000000000"
		damaged  = "damaged"
		refused  = "different clusters"
	)
	type file struct {
		cluster string
		zxid    znode.Zxid
		nodes   int64
	}
	nth := func(n int) string { return nameOf(time.Unix(int64(n), 0).UTC(), 1) }
	for name, c := range map[string]struct {
		files []file // the oldest first
		want  string
	}{
		"one cluster":           {[]file{{original, 1, 1}, {original, 2, 1}}, nth(1)},
		"clock set back":        {[]file{{original, 2, 1}, {original, 1, 1}}, nth(0)},
		"restored":              {[]file{{original, 1, 1}, {restored, 9, 1}}, nth(1)},
		"restored after a loss": {[]file{{original, 5, 1}, {other, 0, 0}, {restored, 9, 1}}, nth(2)},
		"no IDs":                {[]file{{"", 1, 1}, {"", 2, 1}}, nth(1)},
		"older one damaged":     {[]file{{damaged, 0, 0}, {original, 2, 1}}, nth(1)},
		"newest damaged":        {[]file{{original, 2, 1}, {damaged, 0, 0}}, "not a coxswain backup"},
		"new and empty":         {[]file{{original, 5, 1}, {other, 0, 0}}, refused},
		"new and busier":        {[]file{{original, 5, 1}, {other, 9, 9}}, refused},
		"new without an ID":     {[]file{{original, 5, 1}, {"", 0, 0}}, refused},
		"lost without an ID":    {[]file{{"", 5, 1}, {other, 9, 9}}, refused},
		"both without an ID":    {[]file{{"", 5, 1}, {"", 0, 0}}, refused},
		"rehearsal":             {[]file{{restored, 8, 1}, {original, 2, 1}, {restored, 9, 1}}, refused},
		"original outlived it":  {[]file{{restored, 8, 1}, {original, 2, 1}}, refused},
	} {
		dir := t.TempDir()
		for i, f := range c.files {
			var content bytes.Buffer
			if f.cluster != damaged {
				w, err := backup.NewWriter(&content, backup.Header{Cluster: f.cluster, Zxid: f.zxid, Nodes: f.nodes})
				if err := errors.Join(err, w.Close()); err != nil {
					t.Fatal(err)
				}
			}
			if err := os.WriteFile(filepath.Join(dir, nth(i)), content.Bytes(), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		path, err := Newest(dir)
		ok := path == filepath.Join(dir, c.want)
		if !backupName.MatchString(c.want) {
			ok = err != nil && strings.Contains(err.Error(), c.want)
		}
		if !ok {
			t.Errorf("%s: got %q, %v; want %s", name, path, err, c.want)
		}
	}
}

func TestNewClusterNeitherWaitsForNorPrunesLostBackups(t *testing.T) {
	for _, id := range []string{"", "lost"} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			run(t, 150*time.Minute, newCluster(id, 0).server(dir, 1))
			expect(t, dir, 3)
			a := newCluster("new", 100).server(dir, 1)
			run(t, time.Minute, a)
			expect(t, dir, 4)
			run(t, 5*time.Hour, a)
			expect(t, dir, 6)
		})
	}
}
