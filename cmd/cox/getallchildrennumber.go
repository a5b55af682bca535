package main

import (
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func getAllChildrenNumberVerb() *verb {
	return &verb{
		Syntax: parse.Syntax{
			Name: "getAllChildrenNumber", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Options: parse.Freshness,
		},
		group:   "Trees",
		summary: "count a node's descendants",
		details: `The server maintains the count, so the cost does not depend on the size of the subtree.

  getAllChildrenNumber /`,
		run: runGetAllChildrenNumber,
	}
}

type descendantsRecord struct {
	Path        string `json:"path"`        // the node's path
	Descendants int64  `json:"descendants"` // the number of nodes below it
}

func (r *descendantsRecord) PrintText(o *render.Output) { o.Printf("%d\n", r.Descendants) }

func runGetAllChildrenNumber(c *call) error {
	cl, options, err := c.read(nil)
	if err != nil {
		return err
	}
	n, err := cl.Descendants(c.ctx, c.Args[0], options...)
	if err != nil {
		return err
	}
	return c.print(&descendantsRecord{c.Args[0], n})
}
