package main

import (
	"cmp"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func getEphemeralsVerb() *verb {
	return &verb{
		Syntax: parse.Syntax{
			Name: "getEphemerals", Args: "[PREFIX]", ArgsMax: 1, Paths: 1,
			Options: parse.Freshness,
		},
		group:   "Trees",
		summary: "list this session's ephemeral nodes",
		details: `Intended for the shell and scripts. A single command opens a new session, which owns no nodes.

  getEphemerals
  getEphemerals /app`,
		run: runGetEphemerals,
	}
}

type ephemeralsRecord struct {
	Prefix     string   `json:"prefix"`     // the path prefix that was searched
	Ephemerals []string `json:"ephemerals"` // the paths of the session's ephemeral nodes
}

func (r *ephemeralsRecord) PrintText(o *render.Output) { o.PrintNames(r.Ephemerals) }

func runGetEphemerals(c *call) error {
	cl, options, err := c.read(nil)
	if err != nil {
		return err
	}
	prefix := cmp.Or(c.Arg(0), "/")
	paths, err := cl.Ephemerals(c.ctx, prefix, options...)
	if err != nil {
		return err
	}
	return c.print(&ephemeralsRecord{prefix, append([]string{}, paths...)})
}
