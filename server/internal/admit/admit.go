package admit

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/znode"
)

// Mode is the part of a cluster's access control that selects a column of the table.
type Mode struct{ LoginRequired, HasUsers bool }

// ModeOf returns the mode of a cluster with the given users and roles.
func ModeOf(t *access.Table) Mode { return Mode{t.Required(), t.HasUsers()} }

// Admits reports whether a client beyond loopback may use a server without --allow-anonymous.
// certified is set if the client presented a verified certificate. isAdministrator is called only
// if the result depends on the client's roles.
func (m Mode) Admits(who access.Identity, certified bool, isAdministrator func() bool) bool {
	switch {
	case who.Super:
		return true
	case m.LoginRequired:
		return who.User != ""
	case m.HasUsers:
		return isAdministrator()
	}
	// Digest and ip identities do not count, because anyone can obtain one.
	return certified || slices.ContainsFunc(who.IDs, func(id access.ID) bool { return id.Scheme == access.SASL })
}

// After returns the mode that results if ops succeed. It ignores deletions of users, which never
// make [Exposure.Check] fail.
func (m Mode) After(ops []znode.Op) Mode {
	for i := range ops {
		switch op := &ops[i]; {
		case op.Kind != znode.OpCreate && op.Kind != znode.OpSet:
		case op.Path == access.Root && (op.Kind == znode.OpSet || !m.LoginRequired):
			m.LoginRequired = access.RequiresLogins(op.Data)
		case nodepath.Within(op.Path, access.UserRoot) && op.Path != access.UserRoot:
			m.HasUsers = true
		}
	}
	return m
}

// Exposure lists a server's listen addresses beyond loopback.
type Exposure struct {
	Anonymous []string // ports that accept clients without a verified credential
	Verified  []string // ports that demand a certificate, SASL or a login
}

// ErrNotAllowed matches the errors of [Exposure.Check].
var ErrNotAllowed = errors.New("--allow-anonymous is not set")

// Risk says what other machines can do in mode m if the server has --allow-anonymous. It returns ""
// if the flag makes no difference.
func (e Exposure) Risk(m Mode) string {
	switch {
	case m.LoginRequired:
	case len(e.Anonymous) > 0:
		return fmt.Sprintf("anyone who can reach %s can use the cluster without a login", strings.Join(e.Anonymous, " or "))
	case len(e.Verified) > 0 && m.HasUsers:
		return fmt.Sprintf("the cluster has users but does not require logins, so roles do not restrict the clients of %s", strings.Join(e.Verified, " or "))
	}
	return ""
}

// Check returns an error if a server without --allow-anonymous must not serve in mode m.
func (e Exposure) Check(m Mode) error {
	if risk := e.Risk(m); risk != "" {
		return fmt.Errorf("%w, but %s", ErrNotAllowed, risk)
	}
	return nil
}
