package chaos

import (
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

var syncDelay atomic.Int64

// DelaySyncs makes every fsync and fdatasync take d longer, in this process and in all children
// that it starts after the first call. Unlike strace it leaves other system calls at full speed,
// so it suits benchmarks. The interception cannot be removed. It needs root and Linux 5.19.
func DelaySyncs(d time.Duration) error {
	syncDelay.Store(int64(d))
	return interceptSyncs()
}

var interceptSyncs = sync.OnceValue(func() error {
	program := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}} // the call number
	for _, call := range []uint32{unix.SYS_FSYNC, unix.SYS_FDATASYNC} {
		program = append(program,
			unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: call, Jf: 1},
			unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF})
	}
	program = append(program, unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW})
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER |
		unix.SECCOMP_FILTER_FLAG_TSYNC | unix.SECCOMP_FILTER_FLAG_TSYNC_ESRCH | // on all threads
		unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV // a signal must not restart the delay
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags,
		uintptr(unsafe.Pointer(&unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]})))
	if errno != 0 {
		return fmt.Errorf("intercepting fsync with seccomp: %w", errno)
	}
	go superviseSyncs(listener)
	return nil
})

// The structures of seccomp_unotify(2).
type (
	seccompRequest struct {
		id uint64
		_  [72]byte
	}
	seccompResponse struct {
		id    uint64
		_     [12]byte
		flags uint32
	}
)

func superviseSyncs(listener uintptr) {
	// ioctl returns false if the calling process has gone away.
	ioctl := func(op uintptr, arg unsafe.Pointer) bool {
		for {
			switch _, _, errno := unix.Syscall(unix.SYS_IOCTL, listener, op, uintptr(arg)); errno {
			case 0, unix.ENOENT:
				return errno == 0
			case unix.EINTR:
			default:
				panic(fmt.Errorf("seccomp notification: %w", errno))
			}
		}
	}
	for {
		if request := new(seccompRequest); ioctl(unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(request)) {
			until := time.Now().Add(time.Duration(syncDelay.Load()))
			go func() {
				sleepExactly(time.Until(until))
				ioctl(unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&seccompResponse{id: request.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}))
			}()
		}
	}
}

// sleepExactly sleeps on a timerfd, because Go's timers fire up to a millisecond late.
func sleepExactly(d time.Duration) {
	if d <= 0 {
		return
	}
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err == nil {
		err = unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d))}, nil)
		timer := os.NewFile(uintptr(fd), "timerfd")
		defer timer.Close()
		if err == nil {
			_, err = timer.Read(make([]byte, 8))
		}
	}
	if err != nil {
		time.Sleep(d)
	}
}
