package accesscmd

import (
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
)

func DelQuotaVerb() *command.Verb {
	return &command.Verb{
		Name: "delquota", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1,
		Options: []parse.Option{
			parse.Flag("n", "soft-nodes", "remove the soft node limit"),
			parse.Flag("b", "soft-bytes", "remove the soft byte limit"),
			parse.Flag("N", "hard-nodes", "remove the hard node limit"),
			parse.Flag("B", "hard-bytes", "remove the hard byte limit"),
		},
		Group:   "Quotas",
		Summary: "remove a path's quota",
		Details: `Without options, removes every limit on PATH. Quotas on its ancestors still apply.

  delquota /app
  delquota -N /app`,
		ChangesAccess: true,
		Run: func(c *command.Call) error {
			return changeQuota(c, func(*command.Call, string) (int64, error) { return 0, nil })
		},
	}
}
