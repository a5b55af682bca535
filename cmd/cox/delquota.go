package main

import "github.com/coxswain-io/coxswain/cmd/cox/internal/parse"

func delQuotaVerb() *verb {
	return &verb{
		Syntax: parse.Syntax{
			Name: "delquota", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Options: []parse.Option{
				parse.Flag("n", "soft-nodes", "remove the soft node limit"),
				parse.Flag("b", "soft-bytes", "remove the soft byte limit"),
				parse.Flag("N", "hard-nodes", "remove the hard node limit"),
				parse.Flag("B", "hard-bytes", "remove the hard byte limit"),
			},
		},
		group:   "Quotas",
		summary: "remove a path's quota",
		details: `Without options, removes every limit on PATH. Quotas on its ancestors still apply.

  delquota /app
  delquota -N /app`,
		changesAccess: true,
		run:           func(c *call) error { return c.changeQuota(func(*call, string) (int64, error) { return 0, nil }) },
	}
}
