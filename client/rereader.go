package client

import (
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// A rereader supplies the latest usable contents of credential files, so that a file that is being
// replaced does not fail a connection. It reads in the background, one read at a time, so that a
// stalled file system does not keep a session from reconnecting.
type rereader[T any] struct {
	files  []string
	read   func() (T, bool)
	latest atomic.Pointer[T]
	used   atomic.Bool

	mu    sync.Mutex
	done  chan struct{} // closed when the read in progress ends; nil if there is none
	began time.Time     // when the read in progress started
}

func newRereader[T any](first T, files []string, read func() (T, bool)) *rereader[T] {
	r := &rereader[T]{files: files, read: read}
	r.latest.Store(&first)
	return r
}

// value returns the contents for a new connection. The first call waits longer for the files to be
// read. At that point there is no session that could expire during the wait, and outdated
// credentials would make Dial fail without a retry.
func (r *rereader[T]) value() T {
	used := r.used.Swap(true)
	if !used {
		return r.within(rereadWaitMax)
	}
	return r.within(rereadWait)
}

// within starts a read unless one is in progress, waits until the read finishes or has run for
// limit, and returns the latest usable contents.
func (r *rereader[T]) within(limit time.Duration) T {
	r.mu.Lock()
	if r.done == nil {
		r.done, r.began = make(chan struct{}), time.Now()
		go r.refresh()
	}
	done, left := r.done, limit-time.Since(r.began)
	r.mu.Unlock()
	select {
	case <-done:
	case <-time.After(left):
	}
	return *r.latest.Load()
}

func (r *rereader[T]) refresh() {
	if areRegular(r.files) {
		value, ok := r.read()
		if ok {
			r.latest.Store(&value)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.done)
	r.done = nil
}

// areRegular reports whether all files are regular files, which unlike pipes can be reread.
func areRegular(files []string) bool {
	for _, file := range files {
		if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
			return false
		}
	}
	return true
}
