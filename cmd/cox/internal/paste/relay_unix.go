//go:build unix

package paste

import (
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// These sequences switch the terminal's bracketed paste mode.
const (
	modeOn  = "\x1b[?2004h"
	modeOff = "\x1b[?2004l"
)

// A Relay copies standard input, which must be a terminal, to a line editor.
type Relay struct {
	Input *os.File // the pipe that the line editor reads

	editor       *os.File // the write end of that pipe
	wake, waking *os.File // a pipe that interrupts the wait for a key
	wakeFD       int
	filter       filter
	pending      []byte // filtered but not yet written
}

// NewRelay returns an idle relay.
func NewRelay() (*Relay, error) {
	input, editor, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	wake, waking, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, input.Close(), editor.Close())
	}
	return &Relay{Input: input, editor: editor, wake: wake, waking: waking, wakeFD: int(wake.Fd())}, nil
}

// Start copies terminal input to the editor until stop is called. Nothing is read after stop
// returns, because a program may use the terminal next. If the terminal or a pipe fails, the editor
// reads EOF.
func (r *Relay) Start() (stop func()) {
	// Enable bracketed paste on every call, because the parent shell disables it after Ctrl-Z.
	_, _ = os.Stdout.WriteString(modeOn)
	_ = r.editor.SetWriteDeadline(time.Time{})
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := r.copy(); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			_ = r.editor.Close()
		}
	}()
	return func() {
		var token [1]byte
		// Expire the write deadline to unblock the relay, which may be stuck writing a long paste
		// to a full pipe.
		_ = r.editor.SetWriteDeadline(time.Now())
		_, _ = r.waking.Write(token[:])
		<-done
		_, _ = r.wake.Read(token[:])
	}
}

func (r *Relay) copy() error {
	buffer := make([]byte, 4096)
	for {
		n, err := r.editor.Write(r.pending)
		r.pending = r.pending[n:]
		if err != nil {
			return err
		}
		var ready unix.FdSet // use select, because poll fails for some terminals on macOS
		ready.Set(unix.Stdin)
		ready.Set(r.wakeFD)
		_, err = unix.Select(r.wakeFD+1, &ready, nil, nil, nil)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil || ready.IsSet(r.wakeFD) {
			return err
		}
		if n, err = os.Stdin.Read(buffer); err != nil {
			return err
		}
		r.pending = r.filter.append(r.pending, buffer[:n])
	}
}

// Restore switches bracketed paste off. Stopping the relay does not, so that text pasted while a
// command runs is still marked as pasted.
func (r *Relay) Restore() { _, _ = os.Stdout.WriteString(modeOff) }
