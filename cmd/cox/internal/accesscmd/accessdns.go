package accesscmd

import (
	"errors"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

type PublishedRecord struct {
	Published []string `json:"published"` // the path patterns that DNS serves
}

func (r *PublishedRecord) PrintText(o *render.Output) {
	if len(r.Published) == 0 {
		o.Printf("DNS publishes no services\n")
	} else {
		o.Printf("DNS publishes the services in %s, except those that an ACL protects\n", strings.Join(r.Published, ", "))
	}
}

// accessDNS sets whether DNS publishes the services outside namespaces, if it has an argument,
// and prints all that it publishes.
func accessDNS(c *command.Call) error {
	mode := c.Arg(0)
	if mode != "" && mode != "on" && mode != "off" {
		return c.Misuse("access dns takes on or off, not %q", mode)
	}
	cl, err := c.WholeCluster()
	if err == nil && mode != "" {
		err = admin.PublishDNS(c.Ctx, cl, mode == "on")
	}
	if err != nil {
		return err
	}
	published, err := publishedOutsideNamespaces(c, cl)
	if err != nil {
		return err
	}
	namespaces, err := cl.Namespaces(c.Ctx)
	if err != nil {
		return err
	}
	for _, n := range namespaces {
		if !n.NoDNS {
			published = append(published, access.NamespacePath(n.Name)+layout.ServicesRoot)
		}
	}
	return c.Print(&PublishedRecord{published})
}

// noteUnpublished warns if the cluster has services that DNS does not publish. It ignores errors,
// because it only follows up on a command that has succeeded.
func noteUnpublished(c *command.Call, cl *client.Client) {
	ctx, cancel := c.RequestContext()
	defer cancel()
	if _, exists, _ := cl.Exists(ctx, layout.ServicesRoot); !exists {
		return
	}
	if published, err := publishedOutsideNamespaces(c, cl); err == nil && len(published) == 0 {
		c.Out.Note("DNS does not answer for %s now; to publish those services, run cox access dns on", layout.ServicesRoot)
	}
}

func publishedOutsideNamespaces(c *command.Call, cl *client.Client) ([]string, error) {
	patterns := []string{}
	grants, err := admin.RolesOf(cl).Get(c.Ctx, access.DNSRole)
	if !errors.Is(err, client.ErrNoNode) {
		for _, g := range grants {
			if g.Perms&access.Read != 0 {
				patterns = append(patterns, g.Pattern)
			}
		}
		return patterns, err
	}
	who, err := cl.WhoAmI(c.Ctx)
	if err != nil {
		return nil, err
	}
	if !(access.Mode{Required: who.LoginRequired, Closed: who.Closed}).RequiredAt(layout.ServicesRoot) {
		return []string{layout.ServicesRoot}, nil
	}
	return patterns, nil
}
