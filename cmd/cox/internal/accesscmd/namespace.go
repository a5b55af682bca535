package accesscmd

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/frontend/nodejson"
)

var namespaceLimits = []parse.Option{
	parse.Setting("", "nodes", "NODES", "hard limit on the node count (default 100000)"),
	parse.Setting("", "bytes", "BYTES", "hard limit on the data size (default 256MiB)"),
	parse.Setting("", "write-rate", "N", "limit on writes per second and server; 0 removes it"),
	parse.Setting("", "watches", "N", "limit on watches per server; 0 removes it"),
	parse.Setting("", "sessions", "N", "limit on sessions in the cluster; 0 removes it"),
	parse.Setting("", "dns", "on|off", "publish services over DNS, which has no login (default off)"),
}

func NamespaceVerb() *command.Verb {
	return &command.Verb{
		Name:          "namespace",
		ChangesAccess: true, Group: "Access",
		Summary: "give a team its own subtree, roles and limits",
		Details: `All subcommands but list require administrator rights.

  namespace create pay --bytes 64MiB --sessions 200
  user add alice pay
  cox --user alice --namespace pay lock deploy -- ./deploy`,
		Subcommands: []*command.Verb{{
			Name: "create", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Options: namespaceLimits,
			Summary: "create a namespace",
			Details: `Sets up /namespaces/NAME, its quota, and the roles NAME (full access) and NAME.read in one
transaction.`,
			Run: createNamespace,
		}, {
			Name: "set", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Options: namespaceLimits,
			Summary: "change the given limits",
			Run:     setNamespace,
		}, {
			Name: "list", Args: "[NAME]", ArgsMax: 1,
			Summary: "list the namespaces that you may read, with their usage",
			Run:     listNamespaces, ReadOnly: command.Always,
		}, {
			Name: "delete", Args: "NAME", ArgsMin: 1, ArgsMax: 1,
			Summary: "delete a namespace that has no nodes or members",
			Run:     deleteNamespace,
		}},
	}
}

type NamespaceChangeRecord struct {
	Namespace string `json:"namespace"`         // the namespace's name
	Path      string `json:"path"`              // its root
	Deleted   bool   `json:"deleted,omitempty"` // true after `delete`

	done string
}

func (r *NamespaceChangeRecord) PrintText(o *render.Output) { o.Printf("%s\n", r.done) }

type NamespacesRecord struct {
	Namespaces []nodejson.Namespace `json:"namespaces"` // the namespaces
}

func (r *NamespacesRecord) PrintText(o *render.Output) {
	number := func(n uint64) string { return strconv.FormatUint(n, 10) }
	usage := func(r nodejson.Resource, format func(uint64) string) string {
		if r.Limit == 0 {
			return format(uint64(r.Used))
		}
		return format(uint64(r.Used)) + " of " + format(uint64(r.Limit))
	}
	rows := [][]string{{"namespace", "nodes", "data", "sessions", "watches", "write rate", "dns"}}
	for _, n := range r.Namespaces {
		rate, dns := "unlimited", "off"
		if n.WriteRate > 0 {
			rate = fmt.Sprintf("%d/s", n.WriteRate)
		}
		if n.DNS {
			dns = "on"
		}
		rows = append(rows, []string{
			n.Name, usage(n.Nodes, number), usage(n.Bytes, render.BinaryBytes), usage(n.Sessions, number), usage(n.Watches, number), rate, dns,
		})
	}
	o.PrintTable("", rows)
}

func createNamespace(c *command.Call) error {
	return changeNamespace(c, func(namespaces admin.Namespaces, spec admin.NamespaceSpec, r *NamespaceChangeRecord) error {
		r.done = fmt.Sprintf("Created namespace %s at %s, with roles %[1]s and %[3]s", spec.Name, r.Path, spec.ReaderRole())
		return namespaces.Create(c.Ctx, spec)
	})
}

func setNamespace(c *command.Call) error {
	if !slices.ContainsFunc(namespaceLimits, func(o parse.Option) bool { return c.Has(o.Long) }) {
		return c.Misuse("namespace set needs a limit to change, such as --sessions 100")
	}
	return changeNamespace(c, func(namespaces admin.Namespaces, spec admin.NamespaceSpec, r *NamespaceChangeRecord) error {
		r.done = "Changed namespace " + spec.Name
		return namespaces.Change(c.Ctx, spec.Name, func(s *admin.NamespaceSpec) { _ = applyLimits(c, s) }) // the limits are valid
	})
}

func deleteNamespace(c *command.Call) error {
	return changeNamespace(c, func(namespaces admin.Namespaces, spec admin.NamespaceSpec, r *NamespaceChangeRecord) error {
		r.done, r.Deleted = "Deleted namespace "+spec.Name, true
		return namespaces.Delete(c.Ctx, spec.Name)
	})
}

// changeNamespace validates the name and limits, calls change, and prints the record it completes.
func changeNamespace(c *command.Call, change func(admin.Namespaces, admin.NamespaceSpec, *NamespaceChangeRecord) error) error {
	name := c.Args[0]
	spec := admin.NamespaceSpec{Namespace: access.Namespace{Name: name}}
	if err := errors.Join(access.CheckNamespaceName(name), applyLimits(c, &spec)); err != nil {
		return c.Misuse("%v", err)
	}
	cl, err := clusterFor(c, name)
	if err != nil {
		return err
	}
	r := &NamespaceChangeRecord{Namespace: name, Path: access.NamespacePath(name)}
	if err := change(admin.NamespacesOf(cl), spec, r); err != nil {
		return err
	}
	return c.Print(r)
}

// applyLimits copies the limit and --dns options from the command line into s.
func applyLimits(c *command.Call, s *admin.NamespaceSpec) error {
	for _, l := range []struct {
		option string
		value  *int64
		least  uint64
		parse  func(string) (uint64, error)
	}{
		{"nodes", &s.Nodes, 1, usertext.Uint}, {"bytes", &s.Bytes, 1, usertext.Size}, {"write-rate", &s.WriteRate, 0, usertext.Uint},
		{"watches", &s.Watches, 0, usertext.Uint}, {"sessions", &s.Sessions, 0, usertext.Uint},
	} {
		if text, given := c.Values[l.option]; given {
			n, err := l.parse(text)
			if err != nil || n < l.least || n > math.MaxInt64 {
				return fmt.Errorf("--%s takes a number of at least %d, not %q", l.option, l.least, text)
			}
			*l.value = int64(n)
		}
	}
	if text, given := c.Values["dns"]; given {
		s.NoDNS, s.PublishDNS = text == "off", text == "on"
		if !s.PublishDNS && !s.NoDNS {
			return fmt.Errorf("--dns takes on or off, not %q", text)
		}
	}
	return nil
}

// clusterFor returns the cluster-wide client for a command about the named namespace. It fails if
// the user has selected a different namespace.
func clusterFor(c *command.Call, name string) (*client.Client, error) {
	cl, err := c.Cluster()
	if scope := c.Endpoint().Scope; err == nil && scope != "" && name != "" && name != string(scope) {
		return nil, c.Endpoint().Outside(c.Name() + " " + name)
	}
	return cl, err
}

func listNamespaces(c *command.Call) error {
	cl, err := clusterFor(c, c.Arg(0))
	if name := cmp.Or(c.Arg(0), string(c.Endpoint().Scope)); err == nil && name != "" {
		cl, err = cl.Namespace(c.Ctx, name)
	}
	if err != nil {
		return err
	}
	entries, err := cl.Namespaces(c.Ctx)
	if err != nil {
		return err
	}
	return c.Print(&NamespacesRecord{nodejson.NewNamespaces(entries)})
}
