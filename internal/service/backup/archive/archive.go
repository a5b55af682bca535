package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/base/duty"
	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/base/wholefile"
	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// lookEvery is the maximum interval between directory scans while backups succeed. It is short
	// because other servers and the operator also change the directory.
	lookEvery = 10 * time.Second
	// retryAfter is the longest pause after a failed backup. Pausing keeps retries from filling a
	// nearly full disk again and again.
	retryAfter = 5 * time.Minute
	// stallMax is how long the file system may take to write one piece of a backup before the
	// backup is aborted. A limit is needed because the server keeps old versions of nodes until the
	// backup ends.
	stallMax = time.Minute
	// stallMin is the minimum time without progress after which a backup is reported as stalled,
	// even if the backup interval is shorter. It is longer than a server waits for a quorum.
	stallMin = 20 * time.Second
	// rate limits the write speed, in bytes per second, to protect client latency. It matches the
	// limit of coxswain backup.
	rate = 40 << 20
	// pieceBytes is the size of each write.
	pieceBytes = 256 << 10
	// spaceEvery is the number of bytes between two checks of the free disk space.
	spaceEvery = 16 << 20
)

// Config configures an [Archive].
type Config struct {
	Dir    string
	Every  time.Duration // interval between backups
	Keep   int           // number of backups to keep
	Server uint64        // this server's ID
	Memo   string        // file in which the server remembers its last backup across restarts

	Write func(ctx context.Context, w io.Writer) error // writes a backup
	// Position returns the server's cluster ID and current zxid.
	Position func() (cluster string, zxid znode.Zxid)
	FreeDisk func(dir string) (uint64, error)
	Reserve  uint64 // bytes that a backup leaves free on the disk
	Log      zerolog.Logger
}

// Archive is a directory of backups.
type Archive struct {
	config  Config
	duty    *duty.Duty
	open    func(string) (*os.File, error)
	pruned  string // name of the newest backup at the last pruning
	written string // name of the last backup that this server wrote, if known

	newestSeconds atomic.Int64 // Unix time of the newest backup, or 0 if there is none
	newestBytes   atomic.Int64
	failed        atomic.Uint64
	failing       atomic.Pointer[failure] // nil if the latest attempt succeeded
}

// failure holds the latest error, and the time of the first failure since the last success.
type failure struct {
	since time.Time
	err   error
}

// Failing returns why the newest backup has failed or stalled, and since when backups have been
// failing. The error is nil after a success.
func (a *Archive) Failing() (since time.Time, err error) {
	if f := a.failing.Load(); f != nil {
		return f.since, f.err
	}
	return time.Time{}, nil
}

// New returns an archive, which does nothing before Run.
func New(config Config) *Archive {
	a := &Archive{config: config, open: os.Open}
	a.duty = duty.New(a.report)
	return a
}

func (a *Archive) report(err error) {
	if err == nil {
		a.failing.Store(nil)
		return
	}
	a.failed.Add(1)
	since := time.Now()
	if before := a.failing.Load(); before != nil {
		since = before.since
	}
	a.failing.Store(&failure{since, err})
	a.config.Log.Error().Err(err).Str("dir", a.config.Dir).Stringer("next_attempt_in", a.retryPause()).Msg("periodic backup failed")
}

func (a *Archive) retryPause() time.Duration { return min(retryAfter, a.config.Every) }

// Run writes periodic backups until ctx is done.
func (a *Archive) Run(ctx context.Context) {
	stallLimit := min(max(a.config.Every, stallMin), stallMax)
	for {
		err := a.duty.Run(stallLimit, func() error {
			if err := a.look(ctx); ctx.Err() == nil {
				return err
			}
			return nil // a shutdown is not a failure
		})
		pause := min(lookEvery, a.config.Every/10)
		if err != nil {
			pause = a.retryPause()
		}
		// Add jitter, so that servers do not scan at the same moment.
		if sleep.For(ctx, pause/2+rand.N(pause/2+1)) != nil {
			return
		}
	}
}

// look makes a backup if one is due, and deletes old ones.
func (a *Archive) look(ctx context.Context) error {
	found, err := a.list()
	if err != nil {
		return err
	}
	newest := a.newest(found)
	if a.due(newest) {
		// Delete surplus backups first, because the new one may need their space.
		pruneErr := a.prune(found)
		if err := a.save(ctx); err != nil {
			return errors.Join(err, pruneErr)
		}
		if found, err = a.list(); err != nil {
			return err
		}
		newest = a.newest(found)
	}
	if newest == nil {
		return nil
	}
	a.newestSeconds.Store(newest.made.Unix())
	a.newestBytes.Store(newest.bytes)
	if newest.name == a.pruned {
		return nil
	}
	if err := a.prune(found); err != nil {
		return err
	}
	a.pruned = newest.name
	return nil
}

// due reports whether another backup is due. newest is nil if there is no backup.
func (a *Archive) due(newest *entry) bool {
	return newest == nil || time.Since(newest.made) >= a.config.Every
}

// save writes a backup, unless another server is writing one or has just finished one.
func (a *Archive) save(ctx context.Context) error {
	began := time.Now().UTC()
	path := filepath.Join(a.config.Dir, nameOf(began, a.config.Server))
	file, err := wholefile.Create(path)
	if err != nil {
		return err
	}
	defer file.Discard()
	if mine, err := a.turn(filepath.Base(file.Name())); err != nil || !mine {
		return err
	}
	bytes, err := a.write(ctx, file)
	if err != nil {
		return err
	}
	// Tell the stall detector to allow time for syncing the file and reading it back.
	a.duty.Progress(2 * duty.SyncTime(uint64(bytes)))
	header, err := verify(file)
	if err != nil {
		return err
	}
	if err := file.Finish(); err != nil {
		return err
	}
	a.written = filepath.Base(path)
	if err := os.WriteFile(a.config.Memo, []byte(a.written), 0o600); err != nil {
		a.config.Log.Warn().Err(err).Msg("cannot remember the latest backup")
	}
	a.newestSeconds.Store(began.Unix())
	a.newestBytes.Store(bytes)
	a.config.Log.Info().Str("file", path).Int64("bytes", bytes).Int64("nodes", header.Nodes).Stringer("zxid", header.Zxid).
		Stringer("took", time.Since(began).Round(time.Millisecond)).Msg("periodic backup written")
	return nil
}

// verify syncs file, reads it back to check its checksums, and returns its header.
func verify(file *wholefile.File) (header backup.Header, err error) {
	if err := file.Sync(); err != nil {
		return header, err
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return header, err
	}
	r, err := backup.NewReader(file)
	if err != nil {
		return header, err
	}
	_, err = io.Copy(io.Discard, r)
	return r.Header, err
}

// errStalled is returned if writing a piece of a backup takes longer than stallMax.
var errStalled = fmt.Errorf("no write progress for %v; check the file system", stallMax)

// write writes a backup to file. It aborts the server's snapshot if the file system hangs.
func (a *Archive) write(ctx context.Context, file io.Writer) (bytes int64, err error) {
	in, out := io.Pipe()
	written := make(chan struct{})
	go func() {
		defer close(written)
		_ = out.CloseWithError(a.config.Write(ctx, out)) // never fails
	}()
	defer func() {
		_ = in.Close() // never fails
		<-written
	}()
	stalled := time.AfterFunc(stallMax, func() { _ = in.CloseWithError(errStalled) })
	defer stalled.Stop()

	begun := time.Now()
	piece := make([]byte, pieceBytes)
	for {
		stalled.Reset(stallMax)
		a.duty.Progress(0)
		n, err := io.ReadFull(in, piece)
		last := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
		switch {
		case errors.Is(err, io.ErrClosedPipe):
			return bytes, errStalled
		case err != nil && !last:
			return bytes, err
		case bytes%spaceEvery == 0:
			if err := a.checkSpace(); err != nil {
				return bytes, err
			}
		}
		if _, err := file.Write(piece[:n]); err != nil {
			return bytes, err
		}
		bytes += int64(n)
		if last {
			return bytes, nil
		}
		if err := sleep.For(ctx, time.Duration(float64(bytes)/rate*float64(time.Second))-time.Since(begun)); err != nil {
			return bytes, err
		}
	}
}

// checkSpace returns an error if the disk has too little free space to continue the backup.
func (a *Archive) checkSpace() error {
	free, err := a.config.FreeDisk(a.config.Dir)
	if err != nil {
		return err
	}
	return CheckSpace(free, a.config.Reserve)
}

// CheckSpace returns an error if free is below reserve, the number of bytes that a backup must
// leave free, plus a margin of one eighth.
func CheckSpace(free, reserve uint64) error {
	if free < reserve+reserve/8 {
		return fmt.Errorf("%d MiB are free, and a backup must leave more than --disk-watermark (%d MiB); free disk space or lower --backup-keep",
			free>>20, reserve>>20)
	}
	return nil
}

// WriteMetrics writes the metrics in Prometheus text format.
func (a *Archive) WriteMetrics(w io.Writer) {
	metric.BackupLastSuccessTimestampSeconds.WriteUint(w, uint64(a.newestSeconds.Load()))
	metric.BackupLastSizeBytes.WriteUint(w, uint64(a.newestBytes.Load()))
	metric.BackupsFailed.WriteUint(w, a.failed.Load())
}
