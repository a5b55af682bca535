package simulation

import (
	"sync"
	_ "unsafe" // for go:linkname

	"github.com/lni/goutils/random"
)

// This file deals with Dragonboat's global state, which real processes do not share.

// reseedDragonboat derives Dragonboat's random numbers from the simulated time.
func reseedDragonboat() { random.LockGuardedRand = random.NewLockedRand() }

// finalizeLock is held, across syncs, while a snapshot directory gets its final name.
//
//go:linkname finalizeLock github.com/lni/dragonboat/v4/internal/server.finalizeLock
var finalizeLock sync.Mutex

// releaseFinalizeLock keeps a process that is stopped during a sync from blocking all others. No
// goroutine blocks while it holds the lock, so if it is held, the caller is the holder.
func releaseFinalizeLock() (reacquire func()) {
	held := !finalizeLock.TryLock()
	finalizeLock.Unlock()
	return func() {
		if held {
			finalizeLock.Lock()
		}
	}
}
