package run

import (
	"bytes"
	"context"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/coxswain-io/coxswain/recipes"
)

// HealthCheck runs a command periodically and reports a service instance as healthy if it exits
// with status 0. The instance is registered only after the command first succeeds.
type HealthCheck struct {
	Command  string // shell command, run with sh -c
	Interval time.Duration
	Register func(ctx context.Context, note func(string)) (*recipes.Instance, error)

	notes    chan string
	instance *recipes.Instance // nil until it is registered
}

// HoldChecked returns a Holding for a service instance with a health check.
func (s Session) HoldChecked(path string, k *HealthCheck) *Holding {
	ctx, end := context.WithCancelCause(context.Background())
	registered := make(chan struct{})
	k.notes = make(chan string, 1)
	var checking sync.WaitGroup
	checking.Go(func() {
		if err := k.register(ctx); err != nil {
			end(err)
			return
		}
		close(registered)
		checking.Go(func() { end(registrationEnd(ctx, k.instance)) })
		k.repeat(ctx)
	})
	return &Holding{
		Path: path, session: s, status: s.Report(path), ctx: ctx,
		err: func() error { return context.Cause(ctx) },
		release: func(releaseCtx context.Context) error {
			end(recipes.ErrReleased)
			checking.Wait()
			if k.instance == nil {
				return nil
			}
			return k.instance.Close(releaseCtx)
		},
		registered: registered, notes: k.notes,
	}
}

// register registers the instance once the check passes. Until then it checks frequently, because
// the service is probably still starting.
func (k *HealthCheck) register(ctx context.Context) error {
	noted := ""
	for next := time.Tick(min(k.Interval, firstCheckEvery)); ; {
		problem := k.check(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if problem == "" {
			var err error
			k.instance, err = k.Register(ctx, func(text string) { k.note(ctx, text) })
			return err
		}
		if problem != noted {
			noted = problem
			k.note(ctx, "not registered yet, the check fails: "+problem)
		}
		select {
		case <-next:
		case <-ctx.Done():
		}
	}
}

// note sends text to the Holding, which prints it on stderr.
func (k *HealthCheck) note(ctx context.Context, text string) {
	select {
	case k.notes <- text:
	case <-ctx.Done():
	}
}

// repeat runs the check at every interval until ctx is done, and updates the instance's health.
func (k *HealthCheck) repeat(ctx context.Context) {
	for next := time.Tick(k.Interval); ; {
		select {
		case <-next:
		case <-ctx.Done():
			return
		}
		problem := k.check(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case problem == "":
			k.instance.Pass()
		default:
			k.instance.Fail(problem)
		}
	}
}

// check runs the command once and returns the reason for its failure, or "" if it passed. A command
// that outlasts the interval is killed and counts as failed.
func (k *HealthCheck) check(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, k.Interval)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", k.Command)
	setGroup(cmd, nil)
	cmd.Cancel = func() error { signalGroup(cmd.Process, syscall.SIGKILL); return nil }
	cmd.WaitDelay = time.Second
	output, err := cmd.CombinedOutput()
	switch {
	case err == nil:
		return ""
	case ctx.Err() != nil:
		return "the check timed out after " + k.Interval.Round(time.Millisecond).String()
	}
	return lastLine(output, err)
}

// lastLine returns the last line that a check has printed, or its error if it has printed nothing.
func lastLine(output []byte, err error) string {
	output = bytes.TrimSpace(output)
	line := string(output[bytes.LastIndexByte(output, '\n')+1:])
	if line == "" {
		return err.Error()
	}
	return strings.ToValidUTF8(line[:min(len(line), checkOutputMax)], "")
}
