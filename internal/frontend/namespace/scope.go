package namespace

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
)

// hintNamesMax limits the namespaces that a hint lists.
const hintNamesMax = 5

// Scope is the name of a namespace, or "" for the whole cluster.
type Scope string

// UnknownError reports that a namespace does not exist. It does not match [client.ErrNoNode], which
// callers would mistake for a missing node.
type UnknownError struct{ Name Scope }

func (e *UnknownError) Error() string { return "there is no namespace " + string(e.Name) }

// At returns the namespace that would contain path, or "".
func At(path string) Scope {
	rest, ok := strings.CutPrefix(path, access.NamespaceParent+"/")
	if name, _, _ := strings.Cut(rest, "/"); ok && access.CheckNamespaceName(name) == nil {
		return Scope(name)
	}
	return ""
}

// Root returns the prefix of the paths in s, which is empty for the whole cluster.
func (s Scope) Root() string {
	if s == "" {
		return ""
	}
	return access.NamespacePath(string(s))
}

// Enter returns the view of c that is rooted in s. It fails if the namespace does not exist,
// because a mistyped name would otherwise create an unprotected subtree.
func (s Scope) Enter(ctx context.Context, c *client.Client) (*client.Client, error) {
	view, err := c.Namespace(ctx, string(s))
	if errors.Is(err, client.ErrNoNode) {
		return nil, &UnknownError{s}
	}
	return view, err
}

// Contains reports whether a role has grants, and all of them lie within s.
func (s Scope) Contains(role []access.Grant) bool {
	outside := func(g access.Grant) bool { return !nodepath.Within(g.Pattern, s.Root()) }
	return s == "" || len(role) > 0 && !slices.ContainsFunc(role, outside)
}

// Lists reports whether the session list that user sees in s includes e. The user's own sessions
// are always included, because they may be charged to another of the user's namespaces.
func (s Scope) Lists(e client.SessionEntry, user string) bool {
	return s == "" || e.Namespace == string(s) || e.User != "" && e.User == user
}

// CheckSession fails with [client.ErrNoSession] unless session id is listed in s or owns a node
// there. It returns nil for a session that the caller cannot see, because the server itself rejects
// requests for such a session. view is the result of Enter.
func (s Scope) CheckSession(ctx context.Context, view *client.Client, id client.SessionID) error {
	if s == "" {
		return nil
	}
	who, err := view.WhoAmI(ctx)
	if err != nil {
		return err
	}
	for e, err := range view.SessionsAfter(ctx, id-1) {
		if err != nil || e.ID != id || s.Lists(e, who.User) {
			return err
		}
		if owned, err := view.EphemeralsOf(ctx, id, "/"); err != nil || len(owned) > 0 {
			return err
		}
		return &client.Error{Code: wire.CodeNoSession, Op: "sessions", Detail: "session " + id.String() + " is not in namespace " + string(s)}
	}
	return nil
}

// Hint returns advice on selecting a namespace, for a namespace's user whose request failed because
// path is outside all namespaces. It returns "" if there is no advice. option is the syntax for
// selecting a namespace, up to the name, such as "?namespace=".
func Hint(ctx context.Context, c *client.Client, path, option string) string {
	if nodepath.Within(path, access.NamespaceParent) || access.Reserved(path) {
		return ""
	}
	who, _ := c.WhoAmI(ctx) // on error, there is no hint
	switch names := who.Namespaces; len(names) {
	case 0:
		return ""
	case 1:
		return option + names[0] + " selects your namespace"
	default:
		return option + "NAME selects one of your namespaces, such as " + strings.Join(names[:min(len(names), hintNamesMax)], ", ")
	}
}

// CheckCondition diagnoses a failed transaction condition on path. It returns [client.ErrNoAuth] if
// the caller is not allowed to know whether the node exists, for example because it has omitted its
// namespace. Otherwise it returns nil.
func CheckCondition(ctx context.Context, c *client.Client, path string) error {
	if _, _, err := c.Exists(ctx, path, client.AtLevel(client.Session)); errors.Is(err, client.ErrNoAuth) {
		return err
	}
	return nil
}
