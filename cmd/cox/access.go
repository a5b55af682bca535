package main

import (
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func accessVerb() *verb {
	return &verb{
		Syntax:            parse.Syntax{Name: "access"},
		timeoutPerRequest: true, group: "Access",
		summary: "require logins, allow anonymous access, or copy users and quotas",
		details: `A change of the mode takes effect immediately. Run whoami to see the current mode.

  access required`,
		subcommands: []*verb{{
			Syntax:  parse.Syntax{Name: "required"},
			summary: "require logins",
			details: `New anonymous clients are rejected, and connected ones lose all permissions. Users then have only
the permissions that roles and ACLs grant. A new cluster with a super user starts in this mode.`,
			run: func(c *call) error { return c.requireLogins(true) },
		}, {
			Syntax:  parse.Syntax{Name: "open"},
			summary: "allow anonymous access",
			details: `In an open cluster, every client can use the nodes that have no ACL, so servers that listen beyond
loopback need --allow-anonymous.`,
			run: func(c *call) error { return c.requireLogins(false) },
		}, {
			Syntax:  parse.Syntax{Name: "copy", Args: "--from ADDRESSES", Options: accessCopyOptions},
			summary: "give a standby the users, roles, quotas and namespaces of its source",
			details: `Also requires logins if the source does. It needs an administrator in both clusters, and can be
repeated while a mirror runs. It never opens the cluster or changes the user who runs it.

  cox -s standby:7181 --user root access copy --from a:7181 --from-user root`,
			run: (*call).copyAccess,
		}, {
			Syntax:  parse.Syntax{Name: "dns", Args: "[on|off]", ArgsMax: 1},
			summary: "show or set which services DNS publishes",
			details: `The DNS port needs no login. on and off set whether it answers for the services outside namespaces.
By default, they are published only while the cluster is open.`,
			run: (*call).accessDNS, choices: []string{"on", "off"}, readOnly: func(c *call) bool { return len(c.Args) == 0 },
		}},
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

func (c *call) requireLogins(required bool) error {
	cl, err := c.wholeCluster()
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
