package main

import (
	"strings"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func whoamiVerb() *verb {
	return &verb{
		Syntax:  parse.Syntax{Name: "whoami"},
		group:   "Access",
		summary: "print your authenticated identity",
		details: `Also prints your roles, the namespaces in which they grant anything, and the other identities that
ACLs can match: your IP address and certificate subject.

  cox --user alice whoami`,
		run: runWhoami, readOnly: always,
	}
}

type identityRecord struct {
	User          string   `json:"user,omitempty"`       // the user's name; absent if not logged in
	Administrator bool     `json:"administrator"`        // true for an administrator
	Others        []string `json:"others"`               // the address and certificate identities
	LoginRequired bool     `json:"login_required"`       // true if the cluster requires logins
	Roles         []string `json:"roles,omitempty"`      // the user's roles
	Namespaces    []string `json:"namespaces,omitempty"` // the namespaces in which the user has a grant
	Closed        []string `json:"closed,omitempty"`     // the subtrees that require a login
}

func (r *identityRecord) PrintText(o *render.Output) {
	user := r.User
	switch {
	case user == "":
		user = "nobody: not logged in"
	case r.Administrator:
		user += ", an administrator"
	}
	cluster := "open: a login is not required"
	if r.LoginRequired {
		cluster = "requires a login"
	} else if len(r.Closed) > 0 {
		cluster += ", except in " + some(r.Closed)
	}
	o.Printf("user     %s\n", user)
	o.Printf("also     %s\n", strings.Join(r.Others, " "))
	o.Printf("cluster  %s\n", cluster)
	if len(r.Roles) > 0 {
		o.Printf("roles    %s\n", strings.Join(r.Roles, " "))
	}
	if len(r.Namespaces) > 0 {
		o.Printf("in       namespace %s\n", strings.Join(r.Namespaces, ", "))
	}
}

func runWhoami(c *call) error {
	cl, err := c.client()
	if err != nil {
		return err
	}
	who, err := cl.WhoAmI(c.ctx)
	if err != nil {
		return err
	}
	r := &identityRecord{User: who.User, Administrator: who.Administrator, Others: []string{}, LoginRequired: who.LoginRequired,
		Roles: who.Roles, Namespaces: who.Namespaces, Closed: who.Closed}
	for _, id := range who.Others {
		r.Others = append(r.Others, id.String())
	}
	return c.print(r)
}
