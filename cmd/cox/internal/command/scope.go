package command

import (
	"cmp"
	"context"
	"errors"

	"github.com/coxswain-io/coxswain/client"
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

// enter is [endpoint.Endpoint.View]. On first use, it warns of ignored namespace variables.
func (s *shell) enter(ctx context.Context, c *client.Client) (*client.Client, error) {
	if s.namespaceWarning != "" {
		s.out.Note("%s", s.namespaceWarning)
		s.namespaceWarning = ""
	}
	return s.View(ctx, c)
}
