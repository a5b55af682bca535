package run

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"syscall"
)

// A process is a running program. It leads its own process group, so that it can be killed together
// with its children.
type process struct {
	program *Program
	cmd     *exec.Cmd
	done    chan error // receives the result of cmd.Wait
	// stopped receives a signal whenever job control may have stopped the program.
	stopped chan os.Signal

	terminal    *os.File // cox's controlling terminal; nil if there is none
	hasTerminal bool     // the program is in the terminal's foreground
	reported    bool     // the user was told that the program is stopped
}

// start starts the program. The caller must later call finish from the same goroutine, because
// start locks it to its OS thread.
func (p *Program) start(variables []string) (*process, error) {
	cmd := exec.Command(p.path, p.Args[1:]...)
	cmd.Env = p.environment(variables...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = p.Stdin, cmp.Or(p.Stdout, p.Out.Stdout), p.Out.Stderr
	cmd.WaitDelay = programEndMax
	r := &process{program: p, cmd: cmd, done: make(chan error, 1), stopped: make(chan os.Signal, 1)}
	r.terminal, r.hasTerminal = openTerminal(p.Stdin)
	if r.hasTerminal {
		setGroup(cmd, r.terminal)
	} else {
		setGroup(cmd, nil)
	}
	dieWithParent(cmd)
	if r.terminal != nil {
		// Subscribe before starting the program, which may be stopped immediately.
		notifyStopped(r.stopped)
	}
	// Keep this thread alive, because the kernel kills the program when the thread that started it
	// exits.
	runtime.LockOSThread()
	if err := cmd.Start(); err != nil {
		r.close()
		return nil, p.startError(err)
	}
	go func() {
		err := cmd.Wait()
		if errors.Is(err, exec.ErrWaitDelay) { // it has succeeded, but a child still has its pipe open
			p.Out.Note("%s has exited, but one of its children keeps its input or output open; later output is lost", p.Args[0])
			err = nil
		}
		r.done <- err
	}()
	return r, nil
}

// finish takes the terminal back. Call it when the program has exited or is no longer being waited
// for.
func (r *process) finish() {
	if r.hasTerminal {
		takeForeground(r.terminal)
	}
	r.close()
}

func (r *process) close() {
	runtime.UnlockOSThread()
	if r.terminal != nil {
		ignoreStopped(r.stopped)
		_ = r.terminal.Close()
	}
}

// signal sends a signal to the whole process group, which may have ended.
func (r *process) signal(s syscall.Signal) { signalGroup(r.cmd.Process, s) }
