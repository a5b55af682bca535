package child

import (
	"io"
	"os"
	"os/exec"
	"runtime"
)

const logTailBytes = 2 << 10

// Start starts cmd and closes exited once cmd has been waited for or has failed to start.
func Start(cmd *exec.Cmd, exited chan<- struct{}) error {
	started := make(chan error)
	go func() {
		defer close(exited)
		// Pdeathsig fires when the starting thread exits, so that thread must outlive the child.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		started <- err
		if err == nil {
			_ = cmd.Wait() // the result is in cmd.ProcessState
		}
	}()
	return <-started
}

// LogTail returns the end of a log file for an error message, or the error from reading it.
func LogTail(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return err.Error()
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() > logTailBytes {
		if _, err := f.Seek(-logTailBytes, io.SeekEnd); err != nil {
			return err.Error()
		}
	}
	tail, err := io.ReadAll(f)
	if err != nil {
		return err.Error()
	}
	return string(tail)
}
