package run

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"syscall"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

// EventProgram runs a program once for each event of a watch.
type EventProgram struct {
	Program
	runs   int
	failed int
}

// Run runs the program for one event and waits for it. hasData indicates whether e has the node's
// data and stat. If the program fails, Run prints a note but returns nil. When ctx is done, the
// program gets SIGTERM.
func (p *EventProgram) Run(ctx context.Context, e client.Event, hasData bool) error {
	cmd := exec.CommandContext(ctx, p.path, p.Args[1:]...)
	cmd.Env = p.environment(eventVariables(e, hasData)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(e.Data), p.Out.Stdout, p.Out.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = programEndMax
	p.runs++
	err := cmd.Run()
	if interrupted := ctx.Err(); interrupted != nil {
		return interrupted
	}
	if err != nil {
		p.failed++
		p.Out.Note("%s for %s %s: %v", p.Args[0], e.Type, e.Path, err)
	}
	return nil
}

func eventVariables(e client.Event, hasData bool) []string {
	variables := []string{
		"COXSWAIN_EVENT=" + e.Type.String(),
		"COXSWAIN_PATH=" + e.Path,
		"COXSWAIN_ZXID=" + e.Zxid.String(),
		"COXSWAIN_DATA_LENGTH=" + strconv.Itoa(len(e.Data)),
		"COXSWAIN_HAS_DATA=" + strconv.FormatBool(hasData),
	}
	if hasData {
		variables = append(variables, "COXSWAIN_VERSION="+strconv.FormatInt(e.Stat.Version, 10))
	}
	if e.Type == client.EventGap {
		variables = append(variables, "COXSWAIN_FROM="+e.From.String())
	}
	return variables
}

// Err returns an error if the program has failed for any event.
func (p *EventProgram) Err() error {
	if p.failed == 0 {
		return nil
	}
	return fmt.Errorf("%s has failed for %d of %s", p.Args[0], p.failed, render.Count(int64(p.runs), "event"))
}
