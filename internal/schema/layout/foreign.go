package layout

import (
	"strconv"
	"strings"
)

// This file recognizes the nodes of ZooKeeper recipes that the native recipes do not wait for.

// In Curator's and kazoo's semaphores, waiters queue for an ordinary lock, and the holder of that
// lock is the next to get a lease. These are the names of the nodes involved.
const (
	// CuratorLeasesName and CuratorQueueName are the children of an InterProcessSemaphoreV2 or
	// InterProcessSemaphoreMutex.
	CuratorLeasesName = "leases"
	CuratorQueueName  = "locks"
	KazooQueueSuffix  = "-__lock__" // appended to the path of a Semaphore
)

// IsForeignSemaphorePart reports whether name is a child of a Curator or kazoo semaphore.
func IsForeignSemaphorePart(name string) bool { return name == CuratorLeasesName || IsKazooLease(name) }

// IsKazooLease reports whether name has the form of a kazoo semaphore's lease, which is a UUID in
// hexadecimal. The members of a group may have such names too.
func IsKazooLease(name string) bool {
	return len(name) == 32 && strings.Trim(name, "0123456789abcdef") == ""
}

// IsCuratorLease reports whether name has the form _c_UUID-lease-SEQUENCE.
func IsCuratorLease(name string) bool {
	prefix, sequence := SplitSequence(name)
	return sequence != "" && strings.HasPrefix(prefix, "_c_") && strings.HasSuffix(prefix, "-lease-")
}

// IsWriteLock reports whether name has the form x-SESSION-SEQUENCE of ZooKeeper's WriteLock.
func IsWriteLock(name string) bool {
	prefix, sequence := SplitSequence(name)
	session, found := strings.CutPrefix(prefix, "x-")
	if !found || sequence == "" {
		return false
	}
	_, err := strconv.ParseInt(strings.TrimSuffix(session, "-"), 10, 64)
	return err == nil
}
