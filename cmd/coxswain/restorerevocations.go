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
// names. It returns a [question] if the replaced data shows a revocation that neither --revoke nor
// --revive names, or if it cannot show them all. It cannot decide by itself: the restore may be meant
// to undo the deletion of a user, and servers whose old data differs must still be restored to the
// same state.
func keepRevocations(c *cli.Context, st *state.State, old *replacedData) ([]string, error) {
	list := func(flag string) []string {
		return slices.DeleteFunc(strings.Split(c.String(flag), ","), func(name string) bool { return name == "" })
	}
	revoke, revive := list("revoke"), list("revive")
	revokeAll, reviveAll := slices.Contains(revoke, allRights), slices.Contains(revive, allRights)
	unknown := !old.followsBackup && st.Access().HasUsers() && len(revoke) == 0
	revoke = slices.DeleteFunc(revoke, func(name string) bool { return name == allRights })
	switch {
	case revokeAll && reviveAll, slices.ContainsFunc(revoke, func(name string) bool { return slices.Contains(revive, name) }):
		return nil, usageError{errors.New("--revoke and --revive name the same right")}
	case revokeAll && !old.followsBackup:
		return nil, errors.New("nothing was changed: --revoke all needs --replace and data from after the backup; name the rights instead")
	}
	var certain, doubtful []string
	rights := st.Rights()
	for _, later := range old.rights {
		revoked, perhaps := rights.MissingFrom(later, time.Now().UnixMilli())
		certain, doubtful = append(certain, revoked...), append(doubtful, perhaps...)
	}
	certain = undecided(certain, slices.Concat(revoke, revive))
	doubtful = undecided(doubtful, slices.Concat(revoke, revive, certain))
	switch suggested := slices.Concat(revoke, certain, doubtful); {
	case revokeAll:
		revoke = suggested
	case !reviveAll && (unknown || len(suggested) > len(revoke)):
		return nil, rightsQuestion(certain, doubtful, suggested, !old.followsBackup)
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

// undecided returns the sorted and escaped names that are not among decided.
func undecided(names, decided []string) (open []string) {
	for _, name := range names {
		if name = commas.Replace(name); !slices.Contains(decided, name) {
			open = append(open, name)
		}
	}
	slices.Sort(open)
	return slices.Compact(open)
}

func rightsQuestion(certain, doubtful, suggested []string, unknown bool) *question {
	var sentences []string
	if len(certain) > 0 {
		sentences = append(sentences, "the backup has rights that were revoked later: "+strings.Join(certain, ", "))
	}
	if len(doubtful) > 0 {
		sentences = append(sentences, "the data from an earlier restore lacks rights that it may never have had: "+strings.Join(doubtful, ", "))
	}
	if unknown {
		sentences = append(sentences, "without --replace and data from after the backup, restore cannot tell which of its users, tokens "+
			"and permissions were revoked since")
	}
	text := strings.Join(sentences, "; ")
	if len(suggested) == 0 {
		return &question{text + ". Name them in --revoke, as in 'user bob,user web token ci'; --revive all restores every right", map[string]string{"revive": allRights}}
	}
	return &question{text + ". --revoke removes a right; to restore it, name it in --revive instead", map[string]string{"revoke": strings.Join(suggested, ",")}}
}
