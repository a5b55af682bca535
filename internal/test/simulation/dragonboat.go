package simulation

import (
	"reflect"
	"sync"
	"unsafe"

	"github.com/lni/goutils/random"

	"github.com/coxswain-io/coxswain/internal/consensus"
)

// This file reaches into Dragonboat: for its global state, which real processes do not share, and
// for a size that it does not export.

// The simulated servers use the slice sizes that cmd/coxswain sets.
//
//go:linkname newestEntriesRoom github.com/lni/dragonboat/v4/internal/raft.entrySliceSize
var newestEntriesRoom uint64

//go:linkname newestEntriesRoomMin github.com/lni/dragonboat/v4/internal/raft.minEntrySliceSize
var newestEntriesRoomMin uint64

func init() { newestEntriesRoom, newestEntriesRoomMin = 16, 4 }

// reseedDragonboat derives Dragonboat's random numbers from the simulated time.
func reseedDragonboat() { random.LockGuardedRand = random.NewLockedRand() }

// finalizeLock is held, across syncs, while a snapshot directory gets its final name.
//
//go:linkname finalizeLock github.com/lni/dragonboat/v4/internal/server.finalizeLock
var finalizeLock sync.Mutex

// finalizing reports whether finalizeLock is held.
func finalizing() bool {
	if !finalizeLock.TryLock() {
		return true
	}
	finalizeLock.Unlock()
	return false
}

// releaseFinalizeLock keeps a process that is stopped during a sync from blocking all others. No
// goroutine blocks while it holds the lock, so if it is held, the caller is the holder.
func releaseFinalizeLock() (reacquire func()) {
	held := finalizing()
	if held {
		finalizeLock.Unlock()
	}
	return func() {
		if held {
			finalizeLock.Lock()
		}
	}
}

// setLogFileBytes sets the size at which the log store starts a new file. An overlay cannot
// change the module that has the default.
func setLogFileBytes(l *consensus.Log, bytes int64) {
	v := reflect.ValueOf(l).Elem().FieldByName("durable").FieldByName("db")
	for v = concrete(v); !v.FieldByName("collection").IsValid(); {
		v = concrete(v.FieldByName("ILogDB"))
	}
	for _, db := range concrete(v.FieldByName("collection").FieldByName("keeper")).FieldByName("dbs").Seq2() {
		size := concrete(concrete(db).FieldByName("opts")).FieldByName("MaxLogFileSize")
		*(*int64)(unsafe.Pointer(size.UnsafeAddr())) = bytes
	}
}

func concrete(v reflect.Value) reflect.Value {
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	return v
}
