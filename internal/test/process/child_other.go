//go:build !linux

package process

import "syscall"

// childAttr returns nil because this platform cannot tie a child's lifetime to its parent. If this
// process is killed, its servers keep running.
func childAttr() *syscall.SysProcAttr { return nil }

// awaitStop is a no-op on this platform, where waiting would consume the child's exit status.
func awaitStop(int) error { return nil }
