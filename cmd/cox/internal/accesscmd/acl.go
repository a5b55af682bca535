package accesscmd

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func ACLVerb() *command.Verb {
	return &command.Verb{
		Name:    "acl",
		Group:   "Access",
		Summary: "check a user's permissions and explain the result",
		Details: `getAcl prints a node's ACL, and setAcl changes it.

  acl check write /app`,
		Subcommands: []*command.Verb{{
			Name: "check", Args: "[USER] VERB PATH", ArgsMax: 3,
			Summary: "report whether a user has a permission, and why",
			Details: `VERB is read, write, create or delete (children of PATH), admin (change the ACL), or all. USER
defaults to you; only administrators can check other users. Exits with status 1 if a permission is
denied and 2 on error.

  acl check write /app
  acl check bob all /app`,
			Run: runACLCheck, ReadOnly: command.Always, Asks: true,
		}},
	}
}

type PermissionRecord struct {
	User    string `json:"user,omitempty"` // the user that was checked; absent if you check yourself
	Path    string `json:"path"`           // the node's path
	Verb    string `json:"verb"`           // the permission, such as `read`
	Allowed bool   `json:"allowed"`        // true if the user has the permission
	Why     string `json:"why"`            // the reason
}

func (r *PermissionRecord) PrintText(o *render.Output) {
	answer := "no "
	if r.Allowed {
		answer = "yes"
	}
	o.Printf("%-6s  %s  %s\n", r.Verb, answer, r.Why)
}

// permissions lists the permissions that acl check accepts, in cdrwa order.
var permissions = []access.Perms{access.Create, access.Delete, access.Read, access.Write, access.Admin}

func runACLCheck(c *command.Call) error {
	if len(c.Args) < 2 {
		return c.Misuse("acl check needs a VERB and a PATH")
	}
	user, rest := "", c.Args
	if len(rest) == 3 {
		user, rest = rest[0], rest[1:]
	}
	var wanted []access.Perms
	for _, p := range permissions {
		if rest[0] == p.Word() || rest[0] == "all" {
			wanted = append(wanted, p)
		}
	}
	if wanted == nil {
		return c.Misuse("VERB must be read, write, create, delete, admin or all, not %q", rest[0])
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	for _, p := range wanted {
		allowed, why, err := cl.May(c.Ctx, user, p, rest[1])
		if err != nil {
			return err
		}
		if !allowed {
			c.SetStatus(command.ExitFailed)
		}
		if err := c.Print(&PermissionRecord{user, rest[1], p.Word(), allowed, why}); err != nil {
			return err
		}
	}
	return nil
}
