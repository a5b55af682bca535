//go:build !linux

package run

import (
	"os"
	"os/exec"
	"time"
)

// Other systems cannot kill a program when its parent exits, or detect that it is stopped without
// reaping it.

func dieWithParent(*exec.Cmd) {}

func notifyStopped(chan<- os.Signal) {}

func ignoreStopped(chan<- os.Signal) {}

func (*process) resume(string) <-chan time.Time { return nil }
