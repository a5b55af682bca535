package disk

import (
	"testing"
	"testing/synctest"
	"time"
)

// throttledFile takes a second for each write, and no time to sync.
type throttledFile struct{ File }

func (throttledFile) SyncData() error { return nil }

func (throttledFile) WriteAt(p []byte, _ int64) (int, error) {
	time.Sleep(time.Second)
	return len(p), nil
}

func TestRecentSyncsIncludeWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := new(RaftFS)
		s := &segment{File: throttledFile{}, fs: fs, zeroed: segmentZeros}
		s.marked.Store(true)
		during := make(chan RecentSyncs, 1)
		time.AfterFunc(1500*time.Millisecond, func() { during <- fs.RecentSyncs(time.Now()) })
		for range 2 {
			if _, err := s.Write([]byte("record")); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.Sync(); err != nil {
			t.Fatal(err)
		}
		if got := <-during; got != (RecentSyncs{Running: 1500 * time.Millisecond}) {
			t.Errorf("during the second write: %+v", got)
		}
		if got := fs.RecentSyncs(time.Now()); got != (RecentSyncs{Median: 2 * time.Second, Count: 1}) {
			t.Errorf("after the sync: %+v", got)
		}
	})
}
