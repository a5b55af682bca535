package nodecmd

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func CreateVerb() *command.Verb {
	return &command.Verb{
		Name: "create", Args: "PATH [DATA] [ACL]", ArgsMin: 1, ArgsMax: 3, Paths: 1,
		Options: slices.Concat(parse.Creation, []parse.Option{parse.DataFile}),
		Aliases: []string{"mkdir"}, Group: "Nodes",
		Summary: "create a node and print its path",
		Details: `DATA defaults to empty; cox create PATH - reads it from standard input. Use -p to create missing
parents. An ephemeral node is deleted when its session closes: after a single command, at the end of
a script, or on close or quit in the shell.

With --if-absent, an existing node prints Exists instead of Created. TTL is a duration such as 10s;
a bare number means milliseconds, as in zkCli. You cannot combine -c with -e or -s, -t with -e or
-c, or --if-absent with -s. ACL uses the setAcl syntax and also applies to newly created parents.

  create /app hello
  create -p /app/config/db "two words"
  create -e -s /app/worker-
  create -t 10s /app/cache
  create --if-absent /app/counter 0
  create /app/secret "" user:alice:cdrwa`,
		Run: runCreate,
	}
}

type CreatedRecord struct {
	Path    string           `json:"path"`              // the node's path
	Stat    *render.StatJSON `json:"stat"`              // the node's metadata
	Existed bool             `json:"existed,omitempty"` // true if `--if-absent` found the node
}

func (r *CreatedRecord) PrintText(o *render.Output) {
	if r.Existed {
		o.Printf("Exists %s\n", r.Path)
	} else {
		o.Printf("Created %s\n", r.Path)
	}
}

func runCreate(c *command.Call) error {
	options, err := c.Creation()
	if err != nil {
		return err
	}
	if len(c.Args) > 2 {
		list, err := c.ACL(c.Args[2])
		if err != nil {
			return err
		}
		options = append(options, client.WithACL(list))
	}
	data, _, err := c.Data(1)
	if err != nil {
		return err
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	var existed bool
	path, stat, err := cl.Create(c.Ctx, c.Args[0], data, append(options, client.Existed(&existed))...)
	if err != nil {
		return explainMissingParent(c, c.Args[0], err)
	}
	if ttl, _ := parse.Duration(c.Values["ttl"]); ttl < time.Second && parse.HasNoUnit(c.Values["ttl"]) {
		c.Out.Note("%s is deleted after %v: -t %s is in milliseconds", path, ttl, c.Values["ttl"])
	}
	return c.Print(&CreatedRecord{path, render.NewStatJSON(stat), existed})
}

// explainMissingParent adds a hint about -p to err if a create failed because the parent is
// missing.
func explainMissingParent(c *command.Call, path string, err error) error {
	if missing, ok := errors.AsType[*client.Error](err); ok && errors.Is(err, client.ErrNoNode) {
		missing.Detail = fmt.Sprintf("the parent of %s is missing; %s -p creates parents", path, c.Name())
	}
	return err
}
