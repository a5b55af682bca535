package main

import (
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func syncVerb() *verb {
	return &verb{
		Syntax:  parse.Syntax{Name: "sync", Args: "[PATH]", ArgsMax: 1, Paths: 1},
		group:   "Transactions",
		summary: "wait until this server has applied all writes",
		details: `Needed only before reads with --level session. PATH is accepted for zkCli compatibility and ignored.

  sync
  get --level session /app`,
		run: runSync,
	}
}

type syncRecord struct {
	Synced bool `json:"synced"` // always true
}

func (*syncRecord) PrintText(o *render.Output) { o.Printf("Sync is OK\n") }

func runSync(c *call) error {
	cl, err := c.client()
	if err != nil {
		return err
	}
	if err := cl.Sync(c.ctx); err != nil {
		return err
	}
	return c.print(&syncRecord{true})
}
