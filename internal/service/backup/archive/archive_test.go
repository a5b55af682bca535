package archive

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/znode"
)

// cluster is what the archives of its servers see: a state that moves on with each backup.
type cluster struct {
	id   string
	zxid atomic.Uint64
	free atomic.Uint64
	fail atomic.Pointer[error] // of the next backups
}

func newCluster(id string, zxid uint64) *cluster {
	c := &cluster{id: id}
	c.zxid.Store(zxid)
	c.free.Store(math.MaxInt64)
	return c
}

// server returns the archive of a server that keeps three hourly backups.
func (c *cluster) server(dir string, number uint64) *Archive {
	return New(Config{
		Dir: dir, Every: time.Hour, Keep: 3, Server: number, Reserve: 1 << 20, Log: zerolog.Nop(),
		Position: func() (string, znode.Zxid) { return c.id, znode.Zxid(c.zxid.Load()) },
		FreeDisk: func(string) (uint64, error) { return c.free.Load(), nil },
		Write: func(_ context.Context, w io.Writer) error {
			if err := c.fail.Load(); err != nil {
				return *err
			}
			out, err := backup.NewWriter(w, backup.Header{Zxid: znode.Zxid(c.zxid.Add(1)), Server: number, Cluster: c.id})
			if err != nil {
				return err
			}
			_, err = out.Write(bytes.Repeat([]byte("state"), 200_000))
			return errors.Join(err, out.Close())
		},
	})
}

// run runs archives for that long.
func run(t *testing.T, d time.Duration, archives ...*Archive) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	ended := make(chan struct{})
	for _, a := range archives {
		go func() { a.Run(ctx); ended <- struct{}{} }()
	}
	for range archives {
		<-ended
	}
}

func names(t *testing.T, dir string) []string {
	t.Helper()
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, f := range files {
		all = append(all, f.Name())
	}
	return all
}

// expect checks how many files a directory has, and returns them.
func expect(t *testing.T, dir string, n int) []string {
	t.Helper()
	found := names(t, dir)
	if len(found) != n {
		t.Errorf("%d files, want %d: %q", len(found), n, found)
	}
	return found
}

func TestTheNewestBackupsAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, c := t.TempDir(), newCluster("a", 100)
		a := c.server(dir, 1)
		run(t, 10*time.Minute, a)
		expect(t, dir, 1)
		run(t, 10*time.Hour, a)
		if made := c.zxid.Load() - 100; made != 10 && made != 11 {
			t.Errorf("%d backups in ten hours", made)
		}
		for _, name := range expect(t, dir, 3) {
			if h, err := a.header(name); err != nil || uint64(h.Zxid)+3 <= c.zxid.Load() {
				t.Errorf("%s at zxid %v of %d: %v", name, h.Zxid, c.zxid.Load(), err)
			}
		}
		var text strings.Builder
		a.WriteMetrics(&text)
		if !strings.Contains(text.String(), "coxswain_backup_last_size_bytes 10") || !strings.Contains(text.String(), "coxswain_backups_failed_total 0") {
			t.Error(text.String())
		}
	})
}

// after is a log that calls a function for each line.
type after func()

func (f after) Write(line []byte) (int, error) { f(); return len(line), nil }

func TestABackupIsInTheMetricsWhenTheLogHasIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newCluster("a", 0).server(t.TempDir(), 1)
		var text strings.Builder
		a.config.Log = zerolog.New(after(func() { a.WriteMetrics(&text) }))
		run(t, time.Minute, a)
		if !strings.Contains(text.String(), "coxswain_backup_last_size_bytes 10") {
			t.Error(text.String())
		}
	})
}

func TestARestartNeitherSkipsNorRepeatsABackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, c := t.TempDir(), newCluster("a", 0)
		for range 12 {
			run(t, 10*time.Minute, c.server(dir, 1))
		}
		if made := c.zxid.Load(); made != 2 {
			t.Errorf("%d backups in two hours with a restart every ten minutes, want 2", made)
		}
	})
}

func TestUnreadableBackupCountsOnlyForItsWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, memo := t.TempDir(), filepath.Join(t.TempDir(), "memo")
		run(t, time.Minute, newCluster("other", 0).server(dir, 1))
		c := newCluster("a", 0)
		for range 3 { // restarts
			a := c.server(dir, 1)
			a.config.Memo = memo
			a.open = func(string) (*os.File, error) { return nil, os.ErrPermission }
			run(t, 10*time.Minute, a)
		}
		expect(t, dir, 2)
	})
}

func TestServersThatShareADirectoryMakeOneBackupInEachInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, c := t.TempDir(), newCluster("a", 0)
		run(t, 10*time.Hour, c.server(dir, 1), c.server(dir, 2), c.server(dir, 3))
		if made := c.zxid.Load(); made < 9 || made > 11 {
			t.Errorf("%d backups in ten hours", made)
		}
		expect(t, dir, 3)
	})
}

// A server that has lost its data begins again with low zxids. It must not delete the backups of what was lost.
func TestOtherFilesStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		run(t, 5*time.Hour, newCluster("", 1<<40).server(dir, 1))
		run(t, 5*time.Hour, newCluster("another", 0).server(dir, 1))
		for _, name := range []string{"app.backup", "coxswain-20000101T000000Z-server-1.backup", "coxswain-20000101T000000Z-server-1.backup.gz"} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte("no backup"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		before := expect(t, dir, 9)
		run(t, 5*time.Hour, newCluster("a", 0).server(dir, 1))
		after := strings.Join(expect(t, dir, 12), " ")
		for _, name := range before {
			if !strings.Contains(after, name) {
				t.Errorf("%s is gone", name)
			}
		}
	})
}

func TestAFailureLeavesNothingAndIsCounted(t *testing.T) {
	failure := errors.New("no quorum")
	for name, breakIt := range map[string]func(*cluster){
		"no quorum":        func(c *cluster) { c.fail.Store(&failure) },
		"disk nearly full": func(c *cluster) { c.free.Store(1<<20 + 1) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir, c := t.TempDir(), newCluster("a", 0)
				a := c.server(dir, 1)
				breakIt(c)
				run(t, time.Hour, a)
				expect(t, dir, 0)
				if n := a.failed.Load(); n < 12 || n > 25 {
					t.Errorf("%d failures in an hour", n)
				}
				c.fail.Store(nil)
				c.free.Store(1 << 30)
				run(t, 10*time.Minute, a)
				expect(t, dir, 1)
			})
		})
	}
}

func TestAMissingDirectoryIsUsedOnceItIsThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "share")
		a := newCluster("a", 0).server(dir, 1)
		if err := a.look(t.Context()); !errors.Is(err, os.ErrNotExist) || !strings.Contains(err.Error(), "create the directory, or mount it") {
			t.Error(err)
		}
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		run(t, time.Minute, a)
		expect(t, dir, 1)
	})
}

func TestAStopDuringABackupLeavesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		a := newCluster("a", 0).server(dir, 1)
		a.config.Write = func(ctx context.Context, w io.Writer) error {
			if _, err := w.Write(make([]byte, 1<<20)); err != nil {
				return err
			}
			<-ctx.Done()
			return ctx.Err()
		}
		run(t, 30*time.Second, a)
		expect(t, dir, 0)
		if a.failed.Load() != 0 {
			t.Error("the stop counts as a failure")
		}
	})
}

func TestAClockThatIsSetBackStopsNoBackups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, c := t.TempDir(), newCluster("a", 0)
		a := c.server(dir, 1)
		run(t, 5*time.Hour, a)
		for _, name := range names(t, dir) { // as if the clock had been ten years ahead
			if err := os.Rename(filepath.Join(dir, name), filepath.Join(dir, strings.Replace(name, "-2000", "-2010", 1))); err != nil {
				t.Fatal(err)
			}
		}
		before := c.zxid.Load()
		run(t, 5*time.Hour, a)
		if made := c.zxid.Load() - before; made < 4 {
			t.Errorf("%d backups in five hours", made)
		}
		if left := strings.Join(expect(t, dir, 3), " "); strings.Contains(left, "-2010") {
			t.Errorf("the oldest data was kept: %s", left)
		}
	})
}

// A server that was killed leaves its temporary file.
func TestATemporaryFileHoldsUpOthersOnlyWhileItIsWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, c := t.TempDir(), newCluster("a", 0)
		temporary := filepath.Join(dir, ".coxswain-20000101T000000Z-server-2.backup.123")
		if err := os.WriteFile(temporary, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		run(t, 5*time.Minute, c.server(dir, 1))
		expect(t, dir, 1)
		run(t, 5*time.Minute, c.server(dir, 2))
		if left := expect(t, dir, 1); !backupName.MatchString(left[0]) {
			t.Errorf("server 2 leaves %s", left[0])
		}
		if err := os.WriteFile(temporary, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(temporary, time.Time{}, time.Unix(0, 0)); err != nil {
			t.Fatal(err)
		}
		run(t, 2*time.Hour, c.server(dir, 1))
		if _, err := os.Stat(temporary); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("the abandoned file is still there: %v", err)
		}
	})
}

// A network file system may hang for hours. The server's snapshot must not last as long.
func TestAHangingFileSystemDoesNotHoldTheSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newCluster("a", 0).server(t.TempDir(), 1)
		released, write := make(chan struct{}), a.config.Write
		a.config.Write = func(ctx context.Context, w io.Writer) error {
			defer close(released)
			return write(ctx, w)
		}
		disk := hanging{make(chan struct{})}
		ended := make(chan error)
		go func() {
			_, err := a.write(t.Context(), disk)
			ended <- err
		}()
		<-released
		close(disk.answer)
		if err := <-ended; !errors.Is(err, errStalled) {
			t.Errorf("got %v", err)
		}
	})
}

type hanging struct{ answer chan struct{} }

func (h hanging) Write(p []byte) (int, error) {
	<-h.answer
	return len(p), nil
}

func TestPruneWorksOnFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, c := t.TempDir(), newCluster("a", 0)
		run(t, 3*time.Hour, c.server(dir, 1))
		newest := expect(t, dir, 3)[2]
		time.Sleep(time.Hour)
		c.free.Store(0)
		a := c.server(dir, 1)
		a.config.Keep = 1
		run(t, time.Hour, a)
		if kept := expect(t, dir, 1)[0]; kept != newest {
			t.Errorf("kept %s, want %s", kept, newest)
		}
	})
}

// slowWriter takes half of stallMax for each piece.
type slowWriter struct{ io.Writer }

func (w slowWriter) Write(p []byte) (int, error) {
	for piece := range slices.Chunk(p, pieceBytes) {
		time.Sleep(stallMax / 2 * time.Duration(len(piece)) / pieceBytes)
		if _, err := w.Writer.Write(piece); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

func TestSlowBackupIsNotFailing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newCluster("a", 1).server(t.TempDir(), 1)
		a.config.Write = func(_ context.Context, w io.Writer) error {
			out, err := backup.NewWriter(slowWriter{w}, backup.Header{Server: 1, Cluster: "a"})
			if err != nil {
				return err
			}
			_, err = io.CopyN(out, rand.NewChaCha8([32]byte{}), 10*pieceBytes)
			return errors.Join(err, out.Close())
		}
		run(t, 10*stallMax, a)
		if a.failed.Load() != 0 || a.newestBytes.Load() == 0 {
			t.Errorf("%d failures, and a backup of %d bytes", a.failed.Load(), a.newestBytes.Load())
		}
	})
}
