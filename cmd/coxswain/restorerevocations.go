package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/core/state"
)

// allRights is the value of --revoke or --revive that stands for the rights that the other flag does
// not name.
const allRights = "all"

// commas escapes the commas in the name of a right, which a role's path may contain.
var commas = strings.NewReplacer(",", "%2C")

// keepRevocations removes the rights that --revoke names from the backup's state st, and returns their
// names. It fails if the replaced data, which may be nil, shows a revocation that neither --revoke nor
// --revive names. It cannot decide that by itself: the restore may be meant to undo the deletion of a
// user, and servers whose old data differs must still be restored to the same state.
func keepRevocations(c *cli.Context, st *state.State, replaced *state.Rights) ([]string, error) {
	list := func(flag string) []string {
		return slices.DeleteFunc(strings.Split(c.String(flag), ","), func(name string) bool { return name == "" })
	}
	revoke, revive := list("revoke"), list("revive")
	revokeAll, reviveAll := slices.Contains(revoke, allRights), slices.Contains(revive, allRights)
	revoke = slices.DeleteFunc(revoke, func(name string) bool { return name == allRights })
	switch {
	case revokeAll && reviveAll, slices.ContainsFunc(revoke, func(name string) bool { return slices.Contains(revive, name) }):
		return nil, usageError{errors.New("--revoke and --revive name the same right")}
	case revokeAll && replaced == nil:
		return nil, errors.New("nothing was changed: --revoke all needs --replace and the old data; name the rights instead")
	}
	var undecided []string
	if rights := st.Rights(); rights.Precedes(replaced) {
		for _, name := range rights.MissingFrom(replaced, time.Now().UnixMilli()) {
			if name = commas.Replace(name); !slices.Contains(revoke, name) && !slices.Contains(revive, name) {
				undecided = append(undecided, name)
			}
		}
	}
	switch {
	case revokeAll:
		revoke = append(revoke, undecided...)
	case len(undecided) > 0 && !reviveAll:
		return nil, fmt.Errorf("nothing was changed: the backup has rights that were revoked later. To keep them revoked, restore every server with\n"+
			"  --revoke '%s'\nTo bring some back, name those in --revive instead", strings.ReplaceAll(strings.Join(slices.Concat(revoke, undecided), ","), "'", `'\''`))
	}
	found := map[string]bool{}
	for _, name := range revoke {
		found[name] = false
	}
	err := st.Revoke(func(name string) bool {
		name = commas.Replace(name)
		_, named := found[name]
		if named {
			found[name] = true
		}
		return named
	})
	if i := slices.IndexFunc(revoke, func(name string) bool { return !found[name] }); i >= 0 && err == nil {
		err = fmt.Errorf("nothing was changed: --revoke: the backup has no right named %q", revoke[i])
	}
	return revoke, err
}
