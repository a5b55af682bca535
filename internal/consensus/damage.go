package consensus

import (
	"errors"
	"io/fs"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/consensus/disk"
)

// damage tracks stored data that turns out to be unreadable when a follower needs it. The machine
// is intact, so the follower can use a new snapshot instead. A damaged log file stays on disk until
// it is compacted. It is safe for concurrent use.
type damage struct {
	*env
	found      atomic.Bool // damage has been found since startup
	unrepaired atomic.Bool // damage has been found since the latest snapshot was written

	mu         sync.Mutex
	verified   string // path of the snapshot file that last passed its check
	verifiedAt time.Time
}

// note reports a failed read as damaged data. The problem stays reported until a restart, because
// the disk can no longer be trusted.
func (d *damage) note(err error) {
	var errno syscall.Errno
	// Running out of resources is not damage.
	if errors.As(err, &errno) && (errno.Temporary() || errno == syscall.ENOMEM) {
		return
	}
	d.found.Store(true)
	d.unrepaired.Store(true)
	d.cfg.Problems.Begin(health.Problem{
		Code: health.DataDamaged, Server: d.cfg.ReplicaID, Since: time.Now(), What: err.Error(),
		Do: "check its disk; once the other servers are ready, replace it, or restart it if only a snapshot was damaged",
	})
}

// checkSnapshot verifies a snapshot file before it is sent; it implements
// [transport.Config].CheckSnapshot. Without the check, a follower would reject a damaged snapshot
// without giving a reason, and Raft would resend it forever.
func (d *damage) checkSnapshot(path string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if path == d.verified && time.Since(d.verifiedAt) < snapshotVerifiedFor {
		return nil
	}
	err := disk.CheckSnapshot(path)
	if err == nil {
		d.verified, d.verifiedAt = path, time.Now()
	} else if !errors.Is(err, fs.ErrNotExist) {
		// A missing file is not damage, because a newer snapshot may have replaced it.
		d.note(err)
	}
	return err
}
