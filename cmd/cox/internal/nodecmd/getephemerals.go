package nodecmd

import (
	"cmp"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func GetEphemeralsVerb() *command.Verb {
	return &command.Verb{
		Name: "getEphemerals", Args: "[PREFIX]", ArgsMax: 1, Paths: 1,
		Options: parse.Freshness,
		Group:   "Trees",
		Summary: "list this session's ephemeral nodes",
		Details: `Intended for the shell and scripts. A single command opens a new session, which owns no nodes.

  getEphemerals
  getEphemerals /app`,
		Run: runGetEphemerals,
	}
}

type EphemeralsRecord struct {
	Prefix     string   `json:"prefix"`     // the path prefix that was searched
	Ephemerals []string `json:"ephemerals"` // the paths of the session's ephemeral nodes
}

func (r *EphemeralsRecord) PrintText(o *render.Output) { o.PrintNames(r.Ephemerals) }

func runGetEphemerals(c *command.Call) error {
	cl, options, err := c.Read(nil)
	if err != nil {
		return err
	}
	prefix := cmp.Or(c.Arg(0), "/")
	paths, err := cl.Ephemerals(c.Ctx, prefix, options...)
	if err != nil {
		return err
	}
	return c.Print(&EphemeralsRecord{prefix, append([]string{}, paths...)})
}
