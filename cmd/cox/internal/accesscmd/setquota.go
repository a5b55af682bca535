package accesscmd

import (
	"math"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

func SetQuotaVerb() *command.Verb {
	return &command.Verb{
		Name: "setquota", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1,
		Options: []parse.Option{
			parse.Setting("n", "soft-nodes", "NODES", "soft limit on the node count"),
			parse.Setting("b", "soft-bytes", "BYTES", "soft limit on the data size, such as 5000 or 64MiB"),
			parse.Setting("N", "hard-nodes", "NODES", "hard limit on the node count"),
			parse.Setting("B", "hard-bytes", "BYTES", "hard limit on the data size"),
		},
		Group:   "Quotas",
		Summary: "limit a subtree's node count and data size",
		Details: `Writes that would exceed a hard limit fail; deleting and shrinking nodes is always allowed.
Exceeding a soft limit is only logged. PATH counts toward its own quota and need not exist yet.
Quotas on its ancestors also apply. Limits that you omit are unchanged. Requires administrator
rights, unless the cluster is open and has no users and no super user.

  setquota -N 10000 -B 64MiB /app
  setquota -n 8000 /app`,
		ChangesAccess: true,
		Run:           func(c *command.Call) error { return changeQuota(c, newLimit) },
	}
}

// quotaOptions maps option names to the limits in q.
func quotaOptions(q *access.Quota) map[string]*int64 {
	return map[string]*int64{
		"soft-nodes": &q.Nodes.Soft, "soft-bytes": &q.Bytes.Soft, "hard-nodes": &q.Nodes.Hard, "hard-bytes": &q.Bytes.Hard,
	}
}

// newLimit parses the value of one of setquota's limit options.
func newLimit(c *command.Call, option string) (int64, error) {
	n, err := usertext.Size(c.Values[option])
	if err != nil || n < 1 || n > math.MaxInt64 {
		return 0, c.Misuse("--%s takes a positive number, not %q; delquota removes a limit", option, c.Values[option])
	}
	return int64(n), nil
}

// changeQuota sets each limit whose option was given to the result of limit, and prints the path's
// quotas.
func changeQuota(c *command.Call, limit func(c *command.Call, option string) (int64, error)) error {
	limits := map[string]int64{}
	for option := range quotaOptions(new(access.Quota)) {
		if c.Has(option) {
			n, err := limit(c, option)
			if err != nil {
				return err
			}
			limits[option] = n
		}
	}
	if len(limits) == 0 {
		if c.Name() != "delquota" {
			return c.Misuse("%s needs a limit: -n, -b, -N or -B", c.Name())
		}
		limits = map[string]int64{"soft-nodes": 0, "soft-bytes": 0, "hard-nodes": 0, "hard-bytes": 0}
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	cluster, err := c.Cluster()
	if err != nil {
		return err
	}
	err = admin.ChangeQuota(c.Ctx, cluster, c.Endpoint().WholePath(c.Args[0]), func(q *access.Quota) {
		for option, value := range quotaOptions(q) {
			if n, ok := limits[option]; ok {
				*value = n
			}
		}
	})
	if err != nil {
		return err
	}
	return listQuotas(c, cl)
}
