package main

import (
	"errors"
	"fmt"
	"maps"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/raftaddr"
	"github.com/coxswain-io/coxswain/server"
)

// The members and join settings are read only at the first start, so a configuration file may keep
// them long after the membership has changed. If the file and the replaced data disagree, a restore
// fails instead of picking one. The file may have been edited for the restore, and servers that lag
// or have lost their disk would each pick differently.

var errRestoreJoins = errors.New("nothing was changed: this server's settings have join, so they do not list the cluster's members. " +
	"Restore every server with the same --members 1=HOST:PORT,2=…")

// checkConfiguredMembers fails if the members in the configuration file differ from the voters
// recorded in the data that is being replaced.
func checkConfiguredMembers(c *cli.Context, o *options, old *server.Survivor) error {
	if o.configFile == "" || c.IsSet("members") || old.ID != o.ID {
		return nil
	}
	voters := old.Voters()
	alone := len(o.Members) == 0 && !o.Join && (len(voters) == 1 || c.Bool("force"))
	if alone || maps.EqualFunc(voters, o.Members, func(a, b string) bool { return raftaddr.Same(c.Context, a, b) }) {
		return nil
	}
	if voters[o.ID] == "" {
		return fmt.Errorf("nothing was changed: server %d is not a voter. Restore the voters (%s), and then add it as a new server; "+
			"or include it in --members on every server", o.ID, peerquery.FormatMembers(voters))
	}
	members := peerquery.FormatMembers(voters)
	return &question{
		fmt.Sprintf("%s does not list the members that the data in %s has. "+
			"Restore every server with its own --config and the same list; to keep the data's, add --members %s", o.configFile, o.DataDir, members),
		map[string]string{"members": members},
	}
}

// overriddenMembers returns the member list from the server's settings if the --members flag of
// restore overrides it, and otherwise nil. The server will later be started with that outdated
// list.
func overriddenMembers(c *cli.Context) (map[uint64]string, error) {
	given, err := localSettings(c)
	if err != nil || !c.IsSet("members") {
		return nil, err
	}
	delete(given, "members")
	o, err := loadOptions(given)
	return o.Members, err
}
