package bootclock

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Now returns a monotonic time that includes any time spent suspended. The clock of package time
// does not, so after a suspension a server would consider its lease and the last heartbeats more
// recent than they are.
func Now() time.Duration {
	var ts unix.Timespec
	// Use RawSyscall because the call never blocks, and notifying the scheduler would double its
	// cost.
	_, _, err := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ts)), 0)
	if err != 0 {
		// Linux has had CLOCK_BOOTTIME since 2.6.39.
		panic("bootclock: the kernel has no CLOCK_BOOTTIME: " + err.Error())
	}
	return time.Duration(ts.Nano())
}
