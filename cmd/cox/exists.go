package main

import (
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func existsVerb() *verb {
	return &verb{
		Syntax: parse.Syntax{
			Name: "exists", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Options: slices.Concat([]parse.Option{parse.Watch}, parse.Freshness),
		},
		asks: true, group: "Nodes",
		summary: "test whether a node exists",
		details: `Prints true or false. cox exists PATH exits with status 1 if the node does not exist and 2 on error,
for example when no server responds. A watch can be set on a missing node and fires when it is
created.

  exists /app
  cox exists /app || cox create /app
  cox create --if-absent /app    the same in one step`,
		run: runExists,
	}
}

type existsRecord struct {
	Path   string           `json:"path"`           // the node's path
	Exists bool             `json:"exists"`         // true if the node exists
	Stat   *render.StatJSON `json:"stat,omitempty"` // the node's metadata, if it exists
}

func (r *existsRecord) PrintText(o *render.Output) { o.Printf("%v\n", r.Exists) }

func runExists(c *call) error {
	var w *client.Watch
	cl, options, err := c.read(&w)
	if err != nil {
		return err
	}
	stat, there, err := cl.Exists(c.ctx, c.Args[0], options...)
	if err != nil {
		return err
	}
	r := &existsRecord{Path: c.Args[0], Exists: there}
	if there {
		r.Stat = render.NewStatJSON(stat)
	} else {
		c.setStatus(exitFailed)
	}
	err = c.print(r)
	c.watches().keep(w, dataWatch, c.Args[0], c.out)
	return err
}
