package consensus

import (
	"context"
	"errors"
	"io/fs"
	"strings"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/internal/consensus/disk"
)

// stuckDisk does not sync log files while its lock is held.
type stuckDisk struct {
	disk.OSFS
	stuck sync.RWMutex
	syncs chan struct{} // somebody waits for a sync
}

type stuckFile struct {
	disk.File
	disk *stuckDisk
}

func (d *stuckDisk) OpenFile(name string, flag int, mode fs.FileMode) (disk.File, error) {
	f, err := d.OSFS.OpenFile(name, flag, mode)
	return stuckFile{f, d}, err
}

func (f stuckFile) SyncData() error {
	select {
	case f.disk.syncs <- struct{}{}:
	default:
	}
	f.disk.stuck.RLock()
	defer f.disk.stuck.RUnlock()
	return f.File.SyncData()
}

// The only voter alone decides what is committed. A write through a server that has no vote yet must not be acknowledged there
// before the voter has it on disk: it would be lost if that crashed.
func TestAServerWithoutAVoteAcknowledgesOnlyWhatTheVoterHasOnDisk(t *testing.T) {
	t.Parallel()
	voter := newNode(t, 1, freeAddrs(t, 1))
	files := &stuckDisk{OSFS: disk.NewOSFS(), syncs: make(chan struct{}, 1)}
	voter.cfg.fileSystem = files
	voter.start(t)
	joining := newJoiner(t, 2, nil)
	opened := make(chan error, 1)
	go func() { opened <- joining.open() }()
	waitFor(t, "the new server to wait", func() bool { return strings.Contains(joining.lines.String(), "waiting to be added") })
	if err := voter.log.AddMember(t.Context(), 2, joining.cfg.RaftAddr); err != nil {
		t.Fatal(err)
	}
	if err := <-opened; err != nil {
		t.Fatal(err)
	}
	submit(t, joining, "before")

	for len(files.syncs) > 0 {
		<-files.syncs
	}
	files.stuck.Lock()
	short, cancel := context.WithTimeout(t.Context(), 50*tickDefault)
	defer cancel()
	err := joining.log.Submit(short, []byte("too early"))
	files.stuck.Unlock()
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("acknowledged while the voter had not saved it: %v", err)
	}
	<-files.syncs
	submit(t, joining, "after")
}
