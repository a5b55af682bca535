package accesscmd

import (
	"strings"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func WhoamiVerb() *command.Verb {
	return &command.Verb{
		Name:    "whoami",
		Group:   "Access",
		Summary: "print your authenticated identity",
		Details: `Also prints your roles, the namespaces in which they grant anything, and the other identities that
ACLs can match: your IP address and certificate subject.

  cox --user alice whoami`,
		Run: runWhoami, ReadOnly: command.Always,
	}
}

type IdentityRecord struct {
	User          string   `json:"user,omitempty"`       // the user's name; absent if not logged in
	Administrator bool     `json:"administrator"`        // true for an administrator
	Others        []string `json:"others"`               // the address and certificate identities
	LoginRequired bool     `json:"login_required"`       // true if the cluster requires logins
	Roles         []string `json:"roles,omitempty"`      // the user's roles
	Namespaces    []string `json:"namespaces,omitempty"` // the namespaces in which the user has a grant
	Closed        []string `json:"closed,omitempty"`     // the subtrees that require a login
}

func (r *IdentityRecord) PrintText(o *render.Output) {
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
		cluster += ", except in " + render.Some(r.Closed)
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

func runWhoami(c *command.Call) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	who, err := cl.WhoAmI(c.Ctx)
	if err != nil {
		return err
	}
	r := &IdentityRecord{User: who.User, Administrator: who.Administrator, Others: []string{}, LoginRequired: who.LoginRequired,
		Roles: who.Roles, Namespaces: who.Namespaces, Closed: who.Closed}
	for _, id := range who.Others {
		r.Others = append(r.Others, id.String())
	}
	return c.Print(r)
}
