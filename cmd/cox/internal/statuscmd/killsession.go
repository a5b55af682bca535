package statuscmd

import (
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func KillSessionVerb() *command.Verb {
	return &command.Verb{
		Name: "kill-session", Args: "ID", ArgsMin: 1, ArgsMax: 1,
		Group:   "Session",
		Summary: "terminate another client's session",
		Details: `Does not ask for confirmation. The client finds out when it next reaches a server, so a partitioned
client may keep working until its session timeout. Do not reassign its resources before then unless
they are fenced.

  sessions
  kill-session 0x1f`,
		Run: runKillSession,
	}
}

type KilledRecord struct {
	ID     string `json:"id"`     // the session's ID
	Killed bool   `json:"killed"` // always true
}

func (r *KilledRecord) PrintText(o *render.Output) {
	o.PrintSentence("Killed %s; if its client is cut off it may believe in it until its own deadline, at most the timeout from now", r.ID)
}

func runKillSession(c *command.Call) error {
	id, ok := parse.SessionID(c.Args[0])
	if !ok {
		return c.Misuse("kill-session takes a session ID such as 0x1f, not %q", c.Args[0])
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	if err := c.Endpoint().Scope.CheckSession(c.Ctx, cl, id); err != nil {
		return err
	}
	if err := cl.KillSession(c.Ctx, id); err != nil {
		return err
	}
	return c.Print(&KilledRecord{id.String(), true})
}
