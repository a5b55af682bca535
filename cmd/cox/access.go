package main

import (
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func accessVerb() *verb {
	return &verb{
		Syntax:            parse.Syntax{Name: "access", Args: "required|open|copy|dns [on|off]", ArgsMin: 1, ArgsMax: 2, Options: accessCopyOptions()},
		timeoutPerRequest: true, actions: []string{"required", "open", "copy", "dns"}, group: "Access",
		summary: "require logins, allow anonymous access, or copy users and quotas",
		details: `Once logins are required, new anonymous clients are rejected and connected ones lose all
permissions. Users then have only the permissions that roles and ACLs grant. A new cluster with a
super user starts in this mode. In an open cluster, every client can use the nodes that have no
ACL, so servers that listen beyond loopback need --allow-anonymous. The change takes effect
immediately. Run whoami to see the current mode.

dns shows which services the DNS port answers for, which needs no login. on and off set that for
those outside namespaces. By default, they are published only while the cluster is open.

copy gives a standby the users, roles, quotas and namespaces of its source, and requires logins if
the source does. It needs an administrator in both clusters, and can be repeated while a mirror
runs. It never opens the cluster or changes the user who runs it.

  access required
  cox -s standby:7181 --user root access copy --from a:7181 --from-user root`,
		run: runAccess, readOnly: func(c *call) bool { return c.Arg(0) == "dns" && len(c.Args) == 1 },
	}
}

type accessRecord struct {
	LoginRequired bool `json:"login_required"` // true if the cluster now requires logins
}

func (r *accessRecord) PrintText(o *render.Output) {
	if r.LoginRequired {
		o.Printf("The cluster requires a login\n")
	} else {
		o.Printf("The cluster is open\n")
	}
}

func runAccess(c *call) error {
	if len(c.Args) > 1 && c.Args[0] != "dns" {
		return c.Misuse("access %s takes no argument", c.Args[0])
	}
	if c.Args[0] == "copy" {
		return c.copyAccess()
	}
	for _, o := range accessCopyOptions() {
		if c.Has(o.Long) {
			return c.Misuse("--%s applies only to access copy", o.Long)
		}
	}
	if c.Args[0] == "dns" {
		return c.accessDNS(c.Arg(1))
	}
	required := c.Args[0] == "required"
	if !required && c.Args[0] != "open" {
		return c.Misuse("access mode must be required or open, not %q", c.Args[0])
	}
	cl, err := c.cluster()
	if err != nil {
		return err
	}
	ctx, cancel := c.requestContext()
	defer cancel()
	if err := admin.Require(ctx, cl, required); err != nil {
		return err
	}
	if required {
		c.noteUnpublished(cl)
	}
	return c.print(&accessRecord{required})
}
