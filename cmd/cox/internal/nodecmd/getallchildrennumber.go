package nodecmd

import (
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func GetAllChildrenNumberVerb() *command.Verb {
	return &command.Verb{
		Name: "getAllChildrenNumber", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1,
		Options: parse.Freshness,
		Group:   "Trees",
		Summary: "count a node's descendants",
		Details: `The server maintains the count, so the cost does not depend on the size of the subtree.

  getAllChildrenNumber /`,
		Run: runGetAllChildrenNumber,
	}
}

type DescendantsRecord struct {
	Path        string `json:"path"`        // the node's path
	Descendants int64  `json:"descendants"` // the number of nodes below it
}

func (r *DescendantsRecord) PrintText(o *render.Output) { o.Printf("%d\n", r.Descendants) }

func runGetAllChildrenNumber(c *command.Call) error {
	cl, options, err := c.Read(nil)
	if err != nil {
		return err
	}
	n, err := cl.Descendants(c.Ctx, c.Args[0], options...)
	if err != nil {
		return err
	}
	return c.Print(&DescendantsRecord{c.Args[0], n})
}
