package accesscmd

import (
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func GetACLVerb() *command.Verb {
	return &command.Verb{
		Name: "getAcl", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1,
		Options: slices.Concat([]parse.Option{parse.Stat}, parse.Freshness),
		Group:   "Access",
		Summary: "print a node's access control list (ACL)",
		Details: `Prints one entry per line, or "none". Access to a node without an ACL is governed by roles, and is
unrestricted in an open cluster. Use acl check to see effective permissions.

  getAcl /app`,
		Run: runGetACL,
	}
}

type ACLRecord struct {
	Path string           `json:"path"` // the node's path
	ACL  []string         `json:"acl"`  // entries such as `user:alice:rw`; empty if the node has no ACL
	Stat *render.StatJSON `json:"stat"` // the node's metadata

	stat *client.Stat // printed after the ACL; nil without -s
}

func newACLRecord(path string, list access.List, stat client.Stat) *ACLRecord {
	r := &ACLRecord{Path: path, ACL: []string{}, Stat: render.NewStatJSON(stat)}
	for _, e := range list {
		r.ACL = append(r.ACL, access.List{e}.String())
	}
	return r
}

func (r *ACLRecord) PrintText(o *render.Output) {
	for _, entry := range r.ACL {
		o.Printf("%s\n", entry)
	}
	if len(r.ACL) == 0 {
		o.Printf("none\n")
	}
	if r.stat != nil {
		o.PrintStat(*r.stat)
	}
}

func runGetACL(c *command.Call) error {
	cl, options, err := c.Read(nil)
	if err != nil {
		return err
	}
	list, stat, err := cl.ACL(c.Ctx, c.Args[0], options...)
	if err != nil {
		return err
	}
	r := newACLRecord(c.Args[0], list, stat)
	if c.Has(parse.Stat.Long) {
		r.stat = &stat
	}
	return c.Print(r)
}
