package run

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// A program that cannot be run is reported before it is needed, with the exit status that shells have for it.
func TestFind(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]int{"sh": 0, "no-such-program": 127, "./no-such-program": 127, file: 126} {
		p := Program{Args: []string{name}}
		err := p.Find()
		start, failed := errors.AsType[*StartError](err)
		if failed != (want != 0) || failed && start.Status() != want {
			t.Errorf("%s: %v, want status %d", name, err, want)
		}
	}
}

// eventProgram is a command of sh that prints to out.
func eventProgram(t *testing.T, command string) (p *EventProgram, out *strings.Builder) {
	t.Helper()
	out = new(strings.Builder)
	p = &EventProgram{Program: Program{Args: []string{"sh", "-c", command}, Servers: "a:1,b:1", Out: render.New(out, out)}}
	if err := p.Find(); err != nil {
		t.Fatal(err)
	}
	return p, out
}

func TestEventProgram(t *testing.T) {
	p, out := eventProgram(t, `echo $COXSWAIN_EVENT $COXSWAIN_PATH $COXSWAIN_ZXID $COXSWAIN_VERSION $COXSWAIN_DATA_LENGTH $COXSWAIN_SERVERS; cat`)
	e := client.Event{Type: client.EventDataChanged, Path: "/a", Zxid: 0x1f, Data: []byte("data\n"), Stat: client.Stat{Version: 7}}
	if err := p.Run(t.Context(), e, true); err != nil || p.Err() != nil {
		t.Errorf("%v, %v", err, p.Err())
	}
	if want := "DataChanged /a 0x1f 7 5 a:1,b:1\ndata\n"; out.String() != want {
		t.Errorf("got %q, want %q", out, want)
	}
}

// A program that fails is reported for each event, and counted for the end.
func TestEventProgramFails(t *testing.T) {
	p, out := eventProgram(t, `test $COXSWAIN_PATH = /good`)
	for _, path := range []string{"/bad", "/good"} {
		if err := p.Run(t.Context(), client.Event{Type: client.EventCreated, Path: path}, true); err != nil {
			t.Error(err)
		}
	}
	if want := "cox: sh for Created /bad: exit status 1\n"; out.String() != want {
		t.Errorf("got %q, want %q", out, want)
	}
	if err := p.Err(); err == nil || err.Error() != "sh has failed for 1 of 2 events" {
		t.Error(err)
	}
}

func TestEventProgramIsInterrupted(t *testing.T) {
	p, _ := eventProgram(t, `echo; exec sleep 1000`)
	r, w := io.Pipe()
	p.Out = render.New(w, io.Discard)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		_, _ = r.Read(make([]byte, 1)) // it runs
		cancel()
		_, _ = io.Copy(io.Discard, r)
	}()
	if err := p.Run(ctx, client.Event{Type: client.EventCreated, Path: "/a"}, true); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	w.Close()
}

// A signal that comes just before cox begins to pass signals on has only ended the context. The program gets it all the same.
func TestASignalBeforeTheProgramReachesIt(t *testing.T) {
	p, _ := eventProgram(t, `echo; exec sleep 1000`)
	r, w := io.Pipe()
	p.Out = render.New(w, io.Discard)
	session := Session{Client: servertest.Start(t, 1).Client(t), Out: p.Out}
	h := &Holding{Path: "/a", session: session, status: session.Report("/a"), ctx: t.Context(), err: func() error { return nil }}
	ctx, cancel := context.WithCancelCause(t.Context())
	go func() {
		_, _ = r.Read(make([]byte, 1)) // it runs
		cancel(&interruption{syscall.SIGTERM})
		_, _ = io.Copy(io.Discard, r)
	}()
	exit, err := h.Run(ctx, &p.Program, nil)
	if status, _ := exit.Status(); err != nil || status != SignalStatus+int(syscall.SIGTERM) {
		t.Errorf("%v, status %d", err, status)
	}
	w.Close()
}

func TestExitStatus(t *testing.T) {
	for command, want := range map[string]int{"true": 0, "exit 3": 3, "kill -TERM $$": SignalStatus + int(syscall.SIGTERM)} {
		p, _ := eventProgram(t, command)
		process, err := p.start(nil)
		if err != nil {
			t.Fatal(err)
		}
		exit := Exit{Err: <-process.done}
		process.finish()
		if status, known := exit.Status(); status != want || !known {
			t.Errorf("%s: status %d, %v; want %d", command, status, known, want)
		}
	}
	if _, known := (Exit{Err: errors.New("wait: no child processes")}).Status(); known {
		t.Error("the status of a program that was not waited for is known")
	}
}

// One request to end may be several signals: they end the context, and not the process.
func TestSignalsOfOneRequest(t *testing.T) {
	ctx, stop := withSignals(t.Context(), time.Hour, syscall.SIGTERM)
	defer stop()
	last := make(chan os.Signal, 1)
	signal.Notify(last, syscall.SIGUSR1)
	defer signal.Stop(last)
	send := func(s syscall.Signal) {
		if err := syscall.Kill(os.Getpid(), s); err != nil {
			t.Fatal(err)
		}
	}
	send(syscall.SIGTERM)
	<-ctx.Done()
	send(syscall.SIGTERM)
	send(syscall.SIGUSR1)
	<-last
	if status := InterruptedStatus(ctx, 1); status != SignalStatus+int(syscall.SIGTERM) {
		t.Errorf("exit status %d", status)
	}
}
