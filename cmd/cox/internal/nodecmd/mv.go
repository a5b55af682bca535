package nodecmd

import (
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
)

func MvVerb() *command.Verb {
	return &command.Verb{
		Name: "mv", Args: "FROM TO", ArgsMin: 2, ArgsMax: 2, Paths: 2,
		Options: parse.Guards,
		Group:   "Trees",
		Summary: "move a subtree atomically",
		Details: `Readers always see exactly one of the two trees. TO is the full destination path. It must not exist,
but its parent must. Moved nodes restart at version 0, and ephemeral nodes keep their owners. The -v
and --if-… conditions apply to FROM. The subtree must fit in one transaction.

  mv /app/config-next /app/config`,
		Run: func(c *command.Call) error { return runTransfer(c, "Moved", (*client.Client).MoveTree) },
	}
}
