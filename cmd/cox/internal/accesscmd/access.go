package accesscmd

import (
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/mirrorcmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func AccessVerb() *command.Verb {
	return &command.Verb{
		Name:              "access",
		TimeoutPerRequest: true, Group: "Access",
		Summary: "require logins, allow anonymous access, or copy users and quotas",
		Details: `A change of the mode takes effect immediately. Run whoami to see the current mode.

  access required`,
		Subcommands: []*command.Verb{{
			Name:    "required",
			Summary: "require logins",
			Details: `New anonymous clients are rejected, and connected ones lose all permissions. Users then have only
the permissions that roles and ACLs grant. A new cluster with a super user starts in this mode.`,
			Run: func(c *command.Call) error { return requireLogins(c, true) },
		}, {
			Name:    "open",
			Summary: "allow anonymous access",
			Details: `In an open cluster, every client can use the nodes that have no ACL, so servers that listen beyond
loopback need --allow-anonymous.`,
			Run: func(c *command.Call) error { return requireLogins(c, false) },
		}, {
			Name: "copy", Args: "--from ADDRESSES", Options: mirrorcmd.AccessCopyOptions,
			Summary: "give a standby the users, roles, quotas and namespaces of its source",
			Details: `Also requires logins if the source does. It needs an administrator in both clusters, and can be
repeated while a mirror runs. It never opens the cluster or changes the user who runs it.

  cox -s standby:7181 --user root access copy --from a:7181 --from-user root`,
			Run: mirrorcmd.CopyAccess,
		}, {
			Name: "dns", Args: "[on|off]", ArgsMax: 1,
			Summary: "show or set which services DNS publishes",
			Details: `The DNS port needs no login. on and off set whether it answers for the services outside namespaces.
By default, they are published only while the cluster is open.`,
			Run: accessDNS, Choices: []string{"on", "off"}, ReadOnly: func(c *command.Call) bool { return len(c.Args) == 0 },
		}},
	}
}

type AccessRecord struct {
	LoginRequired bool `json:"login_required"` // true if the cluster now requires logins
}

func (r *AccessRecord) PrintText(o *render.Output) {
	if r.LoginRequired {
		o.Printf("The cluster requires a login\n")
	} else {
		o.Printf("The cluster is open\n")
	}
}

func requireLogins(c *command.Call, required bool) error {
	cl, err := c.WholeCluster()
	if err != nil {
		return err
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	if err := admin.Require(ctx, cl, required); err != nil {
		return err
	}
	if required {
		noteUnpublished(c, cl)
	}
	return c.Print(&AccessRecord{required})
}
