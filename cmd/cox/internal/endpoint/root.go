package endpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/frontend/namespace"
)

// SelectNamespace applies --namespace.
func (e *Endpoint) SelectNamespace(name string) error {
	if err := access.CheckNamespaceName(name); err != nil {
		return &parse.UsageError{Text: "--namespace: " + err.Error()}
	}
	root := access.NamespacePath(name)
	if e.Root != "" && e.Root != root {
		return &parse.UsageError{Text: fmt.Sprintf("--namespace %s conflicts with the path %s in the server address", name, parse.Quote(e.Root))}
	}
	e.Namespace, e.Root = namespace.Scope(name), root
	return nil
}

// View returns a client for c's session that is chrooted to the root, and sets e.scope to
// the namespace that contains the root. A root given in the server address need not be in a
// namespace; it is then an ordinary chroot.
func (e *Endpoint) View(ctx context.Context, c *client.Client) (*client.Client, error) {
	e.Scope = namespace.At(e.Root)
	if e.Scope != "" {
		view, err := e.Scope.Enter(ctx, c)
		_, unknown := errors.AsType[*namespace.UnknownError](err)
		switch selected := e.Scope == e.Namespace; {
		case selected && unknown:
			return nil, &parse.UsageError{Text: err.Error() + "; cox namespace list shows yours"}
		case !selected && unknown:
			e.Scope = ""
		case err == nil && e.Root != e.Scope.Root():
		case selected || !errors.Is(err, client.ErrNoAuth):
			return view, err
		}
	}
	return c.Chroot(cmp.Or(e.Root, "/"))
}

// WholePath converts a path relative to the root into an absolute path in the cluster.
func (e *Endpoint) WholePath(path string) string {
	if path == "/" && e.Root != "" {
		return e.Root
	}
	return e.Root + path
}

// Reserved reports whether a path relative to the root is reserved for the service.
func (e *Endpoint) Reserved(path string) bool { return access.Reserved(e.WholePath(path)) }

// Outside returns the usage error for a command whose subject reaches beyond the selected
// namespace.
func (e *Endpoint) Outside(subject string) error {
	return &parse.UsageError{Text: fmt.Sprintf("%s is not confined to namespace %s; run the command without selecting a namespace", subject, e.Scope)}
}
