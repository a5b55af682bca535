package holdcmd

import (
	"context"
	"fmt"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
)

var SessionOption = parse.Setting("", "session", "DURATION", "session timeout, 1s to 10m (default 10s)")

// Holder prepares a command that will hold a lock or similar resource. It applies --session,
// connects, and returns the client along with the program to run while holding, or nil if there is
// none.
func Holder(c *command.Call, ctx context.Context) (*client.Client, *run.Program, error) {
	program, err := findProgram(c)
	if err != nil {
		return nil, nil, err
	}
	d, ok, err := c.Duration(SessionOption.Long)
	switch {
	case err != nil:
		return nil, nil, err
	case ok && !c.Single():
		return nil, nil, c.Misuse("--session is not available in the shell or in scripts")
	case ok && c.SharesSession():
		return nil, nil, c.Misuse("--session cannot be used with --session-file, whose timeout is already set")
	case ok:
		c.SetSessionTimeout(d)
	}
	cl, err := c.ClientWithin(ctx)
	return cl, program, err
}

// findProgram looks up the program given after "--". It returns nil if none was given.
func findProgram(c *command.Call) (*run.Program, error) {
	if c.Program == nil {
		return nil, nil
	}
	p := new(c.NewProgram())
	if c.Single() {
		p.Stdin = c.Stdin()
	}
	return p, p.Find()
}

// Hold runs the program p while h is held or, if p is nil, prints held and waits for Ctrl-C. It
// then releases h. variables are added to the program's environment.
func Hold(c *command.Call, h *run.Holding, p *run.Program, variables []string, held render.Answer) error {
	var err error
	if p != nil {
		c.Watches().Flush()
		var exit run.Exit
		if exit, err = h.Run(c.Ctx, p, variables); err == nil {
			err = c.ProgramExited(exit)
		}
	} else {
		err = h.Wait(c.Ctx, func() error { return c.Print(held) })
	}
	ctx, cancel := context.WithTimeout(context.Background(), command.CloseMax)
	defer cancel()
	releaseErr := h.Release(ctx)
	if releaseErr == nil || err != nil {
		return err
	}
	c.MarkUnanswered()
	releaseErr = fmt.Errorf("%s is not released yet; it will be when the session ends: %w", h.Path, releaseErr)
	if p == nil {
		return releaseErr
	}
	// Print the error from the release instead of returning it, so that cox still exits with the
	// program's status.
	c.Out.Note("%v", releaseErr)
	return nil
}

// OtherOwner returns a note if a registration at path must wait because the node exists and belongs
// to someone else. Otherwise it returns "".
func OtherOwner(c *command.Call, ctx context.Context, cl *client.Client, path string) string {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	stat, there, err := cl.Exists(ctx, path)
	if owner := client.SessionID(stat.Owner); err == nil && there && owner != cl.Session().ID {
		if owner == 0 {
			return "waiting for " + path + ", which is persistent and must be removed first"
		}
		return fmt.Sprintf("waiting for %s, held by session %s", path, owner)
	}
	return ""
}
