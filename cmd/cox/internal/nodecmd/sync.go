package nodecmd

import (
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func SyncVerb() *command.Verb {
	return &command.Verb{
		Name: "sync", Args: "[PATH]", ArgsMax: 1, Paths: 1,
		Group:   "Transactions",
		Summary: "wait until this server has applied all writes",
		Details: `Needed only before reads with --level session. PATH is accepted for zkCli compatibility and ignored.

  sync
  get --level session /app`,
		Run: runSync,
	}
}

type SyncRecord struct {
	Synced bool `json:"synced"` // always true
}

func (*SyncRecord) PrintText(o *render.Output) { o.Printf("Sync is OK\n") }

func runSync(c *command.Call) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	if err := cl.Sync(c.Ctx); err != nil {
		return err
	}
	return c.Print(&SyncRecord{true})
}
