//go:build !unix

package run

import (
	"io"
	"os"
	"os/exec"
	"syscall"
)

// Without process groups, only the program itself is signaled, and it shares the terminal with cox.

var stopSignals []os.Signal

func openTerminal(io.Reader) (*os.File, bool) { return nil, false }

func setGroup(*exec.Cmd, *os.File) {}

func takeForeground(*os.File) {}

func guardGroup(*os.Process) (dismiss func()) { return func() {} }

func signalGroup(p *os.Process, s syscall.Signal) {
	if p.Signal(s) != nil {
		_ = p.Kill() // fails harmlessly if the process has exited
	}
}
