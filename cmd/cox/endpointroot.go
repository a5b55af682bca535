package main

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

// selectNamespace applies --namespace.
func (e *endpoint) selectNamespace(name string) error {
	if err := access.CheckNamespaceName(name); err != nil {
		return &parse.UsageError{Text: "--namespace: " + err.Error()}
	}
	root := access.NamespacePath(name)
	if e.root != "" && e.root != root {
		return &parse.UsageError{Text: fmt.Sprintf("--namespace %s conflicts with the path %s in the server address", name, parse.Quote(e.root))}
	}
	e.namespace, e.root = namespace.Scope(name), root
	return nil
}

// view returns a client for c's session that is chrooted to the root, and sets e.scope to
// the namespace that contains the root. A root given in the server address need not be in a
// namespace; it is then an ordinary chroot.
func (e *endpoint) view(ctx context.Context, c *client.Client) (*client.Client, error) {
	e.scope = namespace.At(e.root)
	if e.scope != "" {
		view, err := e.scope.Enter(ctx, c)
		_, unknown := errors.AsType[*namespace.UnknownError](err)
		switch selected := e.scope == e.namespace; {
		case selected && unknown:
			return nil, &parse.UsageError{Text: err.Error() + "; cox namespace list shows yours"}
		case !selected && unknown:
			e.scope = ""
		case err == nil && e.root != e.scope.Root():
		case selected || !errors.Is(err, client.ErrNoAuth):
			return view, err
		}
	}
	return c.Chroot(cmp.Or(e.root, "/"))
}

// wholePath converts a path relative to the root into an absolute path in the cluster.
func (e *endpoint) wholePath(path string) string {
	if path == "/" && e.root != "" {
		return e.root
	}
	return e.root + path
}

// reserved reports whether a path relative to the root is reserved for the service.
func (e *endpoint) reserved(path string) bool { return access.Reserved(e.wholePath(path)) }

// outside returns the usage error for a command whose subject reaches beyond the selected
// namespace.
func (e *endpoint) outside(subject string) error {
	return &parse.UsageError{Text: fmt.Sprintf("%s is not confined to namespace %s; run the command without selecting a namespace", subject, e.scope)}
}
