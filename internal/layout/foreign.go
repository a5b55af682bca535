package layout

import (
	"strconv"
	"strings"
)

// This file names the nodes of ZooKeeper recipes that native recipes do not wait for.

// Curator's and kazoo's semaphore waiters queue in an ordinary lock, whose holder is next to get a
// lease.
const (
	// CuratorLeasesName and CuratorQueueName are the children of an InterProcessSemaphoreV2 or
	// InterProcessSemaphoreMutex.
	CuratorLeasesName = "leases"
	CuratorQueueName  = "locks"
	KazooQueueSuffix  = "-__lock__" // appended to the path of a Semaphore
)

// IsForeignSemaphorePart reports whether name is a child of a Curator or kazoo semaphore.
func IsForeignSemaphorePart(name string) bool { return name == CuratorLeasesName || IsKazooLease(name) }

// IsKazooLease reports whether name is a UUID in hexadecimal. Group members may have such names too.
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
