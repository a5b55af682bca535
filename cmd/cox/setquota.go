package main

import (
	"math"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

func setQuotaVerb() *verb {
	return &verb{
		Syntax: parse.Syntax{
			Name: "setquota", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Options: []parse.Option{
				parse.Setting("n", "soft-nodes", "NODES", "soft limit on the node count"),
				parse.Setting("b", "soft-bytes", "BYTES", "soft limit on the data size, such as 5000 or 64MiB"),
				parse.Setting("N", "hard-nodes", "NODES", "hard limit on the node count"),
				parse.Setting("B", "hard-bytes", "BYTES", "hard limit on the data size"),
			},
		},
		group:   "Quotas",
		summary: "limit a subtree's node count and data size",
		details: `Writes that would exceed a hard limit fail; deleting and shrinking nodes is always allowed.
Exceeding a soft limit is only logged. PATH counts toward its own quota and need not exist yet.
Quotas on its ancestors also apply. Limits that you omit are unchanged. Requires administrator
rights, unless the cluster is open and has no users and no super user.

  setquota -N 10000 -B 64MiB /app
  setquota -n 8000 /app`,
		changesAccess: true,
		run:           func(c *call) error { return c.changeQuota(newLimit) },
	}
}

// quotaOptions maps option names to the limits in q.
func quotaOptions(q *access.Quota) map[string]*int64 {
	return map[string]*int64{
		"soft-nodes": &q.Nodes.Soft, "soft-bytes": &q.Bytes.Soft, "hard-nodes": &q.Nodes.Hard, "hard-bytes": &q.Bytes.Hard,
	}
}

// newLimit parses the value of one of setquota's limit options.
func newLimit(c *call, option string) (int64, error) {
	n, err := usertext.Size(c.Values[option])
	if err != nil || n < 1 || n > math.MaxInt64 {
		return 0, c.Misuse("--%s takes a positive number, not %q; delquota removes a limit", option, c.Values[option])
	}
	return int64(n), nil
}

// changeQuota sets each limit whose option was given to the result of limit, and prints the path's
// quotas.
func (c *call) changeQuota(limit func(c *call, option string) (int64, error)) error {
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
	cl, err := c.client()
	if err != nil {
		return err
	}
	cluster, err := c.cluster()
	if err != nil {
		return err
	}
	err = admin.ChangeQuota(c.ctx, cluster, c.endpoint().wholePath(c.Args[0]), func(q *access.Quota) {
		for option, value := range quotaOptions(q) {
			if n, ok := limits[option]; ok {
				*value = n
			}
		}
	})
	if err != nil {
		return err
	}
	return c.listQuotas(cl)
}
