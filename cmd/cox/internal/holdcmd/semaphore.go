package holdcmd

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

func SemaphoreVerb() *command.Verb {
	return &command.Verb{
		Name: "semaphore", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Program: true,
		Options: []parse.Option{
			parse.Setting("n", "permits", "PERMITS", "total number of permits (default: the existing total)"),
			parse.Setting("", "take", "NUMBER", "number of permits to acquire (default 1)"),
			parse.Setting("", "set", "PERMITS", "store the total without acquiring a permit"),
			TryOption, WaitOption, leaseOption, conflictOption, SessionOption,
		},
		TimeoutPerRequest: true, Group: "Coordination",
		Summary: "hold a semaphore permit while a program runs",
		Details: `Requests that must wait for permits get them in order. The total from -n applies while the
semaphore is in use, and --set stores one permanently. A different total is rejected. Lowering the
total revokes nothing; new requests wait until enough permits are released. A relative NAME is
resolved under /semaphores. See help lock for how PROGRAM is run and terminated. Each grant has a
unique COXSWAIN_FENCE, but several are valid at once.

  cox semaphore -n 3 backups -- ./backup.sh
  cox semaphore -n 3 --try backups -- ./backup.sh
  semaphore --set 5 backups
  why backups                show holders and waiters`,
		Run: runSemaphore,
	}
}

func runSemaphore(c *command.Call) error {
	path, err := c.PathOf(c.Args[0], layout.SemaphoresRoot)
	if err != nil {
		return err
	}
	permits, err := c.Number("permits", math.MaxInt32, 0)
	if err != nil {
		return err
	}
	n, err := c.Number("take", math.MaxInt32, 1)
	if err != nil {
		return err
	}
	set, err := c.Number("set", math.MaxInt32, 0)
	switch {
	case err != nil:
		return err
	case set > 0 && (c.Program != nil || slices.ContainsFunc(SemaphoreVerb().Options, func(o parse.Option) bool { return o.Long != "set" && c.Has(o.Long) })):
		return c.Misuse("--set cannot be used with a program or other options")
	case set > 0:
		return setPermits(c, path, set)
	}
	return acquire(c, acquisition{done: "Taken", path: path, take: n, acquire: func(ctx context.Context, cl *client.Client, try bool) (*recipes.Hold, error) {
		s := recipes.NewSemaphore(cl, path, permits)
		if try {
			return s.TryAcquire(ctx, n)
		}
		return s.Acquire(ctx, n)
	}})
}

type PermitsRecord struct {
	Path    string `json:"path"`    // the semaphore's path
	Permits int    `json:"permits"` // its total number of permits
}

func (r *PermitsRecord) PrintText(o *render.Output) {
	o.Printf("Set %s (%s)\n", r.Path, render.Count(int64(r.Permits), "permit"))
}

// setPermits changes the number of permits. It fails if the node is not a semaphore.
func setPermits(c *command.Call, path string, permits int) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	node, err := cl.Get(ctx, path)
	if err != nil && !errors.Is(err, client.ErrNoNode) {
		return err
	}
	if _, none := strconv.Atoi(string(node.Data)); none != nil && len(node.Data) > 0 {
		return fmt.Errorf("%s is not a semaphore: its data is not a number", path)
	}
	if err := recipes.NewSemaphore(cl, path, 0).SetPermits(ctx, permits); err != nil {
		return err
	}
	return c.Print(&PermitsRecord{path, permits})
}
