package command

import (
	"cmp"
	"context"
	"errors"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/clientside/clientenv"
	"github.com/coxswain-io/coxswain/internal/frontend/namespace"
)

// namespaceVariable sets --namespace.
const namespaceVariable = clientenv.CoxNamespace

// NamespaceHint suggests --namespace if err may be due to a user who is restricted to a namespace
// not having selected it. Otherwise it returns "".
func (c *Call) NamespaceHint(err error) string {
	e, rejected := errors.AsType[*client.Error](err)
	cl := cmp.Or(c.stale, c.shell.client)
	if !rejected || cl == nil || c.shell.Root != "" || !errors.Is(e, client.ErrNoAuth) && !errors.Is(e, client.ErrNoNode) {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.Background(), identityMax)
	defer cancel()
	return namespace.Hint(ctx, cl, e.Path, "--namespace ")
}

// enter is [endpoint.Endpoint.View]. It fails outside the namespace in COXSWAIN_NAMESPACE, and on
// first use warns of other namespace variables that cox ignores.
func (s *shell) enter(ctx context.Context, c *client.Client) (*client.Client, error) {
	if err := clientenv.CheckRoot(s.Root, s.namespaceAlias); err != nil {
		return nil, &parse.UsageError{Text: err.Error()}
	}
	if s.namespaceWarning != "" {
		s.out.Note("%s", s.namespaceWarning)
		s.namespaceWarning = ""
	}
	return s.View(ctx, c)
}
