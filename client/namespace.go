package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/clientside/clientenv"
	"github.com/coxswain-io/coxswain/wire"
)

// A NamespaceEntry describes a namespace's limits and usage.
type NamespaceEntry = wire.NamespaceEntry

// Namespace returns a view of c rooted at the named namespace, regardless of c's own root. Unlike
// [Client.Chroot], it fails with [ErrNoNode] if the namespace does not exist and with [ErrNoAuth]
// if the client has no role that grants anything in it.
// An invalid name returns [ErrBadArguments].
func (c *Client) Namespace(ctx context.Context, name string) (*Client, error) {
	c.namespaceChosen.Store(true)
	if err := access.CheckNamespaceName(name); err != nil {
		return nil, &Error{Code: wire.CodeBadArguments, Op: "namespace", Detail: err.Error()}
	}
	if err := c.checkNamespace(ctx, name); err != nil {
		return nil, err
	}
	return &Client{core: c.core, root: chroot(access.NamespacePath(name)), acl: c.acl}, nil
}

// checkNamespace fails if the namespace does not exist or the client has no access to it.
func (c *Client) checkNamespace(ctx context.Context, name string) error {
	root, cluster := access.NamespacePath(name), &Client{core: c.core}
	var local []ReadOption
	if c.Level() != Stale {
		local = append(local, AtLevel(Session))
	}
	check := func(opts []ReadOption) error {
		_, err := cluster.namespaces(ctx, root, opts)
		if errors.Is(err, ErrNoAuth) { // a role may cover only parts of the namespace
			info, accessErr := cluster.access(ctx, "namespace", &wire.Request{Path: "/"}, opts...)
			if accessErr != nil || slices.Contains(info.Namespaces, name) {
				return accessErr
			}
		}
		return err
	}
	if check(local) == nil {
		return nil
	}
	return check(nil) // the server may not have applied the namespace yet
}

// checkNamespaceVariable checks the namespace in COX_NAMESPACE, if any, before Dial returns c.
// Otherwise a misspelled name would become a tree of ordinary nodes. It closes c on failure.
func (c *Client) checkNamespaceVariable(ctx context.Context) error {
	name := c.cfg.namespace
	if name == "" {
		return nil
	}
	// The check of the other variables is for the program's first request, not for this one.
	c.namespaceChosen.Store(true)
	defer c.namespaceChosen.Store(false)
	if err := c.checkNamespace(ctx, name); err != nil {
		if c.cfg.Handover.IsZero() {
			_ = c.Close(ctx) // if this fails, the session expires
		} else {
			c.stop() // as after any failed Dial, a handed-over session keeps its nodes until it expires
		}
		return fmt.Errorf("environment variable %s=%s: %w", clientenv.CoxNamespace, name, err)
	}
	return nil
}

// applyNamespaceVariable roots the client at the namespace in COX_NAMESPACE, unless the path in
// COXSWAIN_SERVERS is already inside it.
func (cfg *Config) applyNamespaceVariable() error {
	cfg.namespaceAlias = os.Getenv(clientenv.Namespace)
	name := os.Getenv(clientenv.CoxNamespace)
	if name == "" {
		return nil
	}
	if err := access.CheckNamespaceName(name); err != nil {
		return fmt.Errorf("environment variable %s: %w", clientenv.CoxNamespace,
			&Error{Code: wire.CodeBadArguments, Op: "dial", Detail: err.Error()})
	}
	cfg.namespace = name
	switch root := chroot(access.NamespacePath(name)); {
	case cfg.root == "" || cfg.root == "/":
		cfg.root, cfg.namespaceRoot = root, true
	case !root.contains(string(cfg.root)):
		return fmt.Errorf("path %s in %s is outside namespace %s in %s; change or unset one of them",
			cfg.root, serversVariable, name, clientenv.CoxNamespace)
	}
	return nil
}

// checkEnvironment fails if the program is about to start work outside the namespace in
// COXSWAIN_NAMESPACE, and warns if it ignores a namespace in a server list. The check cannot run in
// Dial, because the program may still select a namespace with [Client.Namespace] or a chroot.
func (c *Client) checkEnvironment(ctx context.Context, kind wire.Kind, op, path string) error {
	if c.namespaceChosen.Load() {
		return nil
	}
	if op == "ping" || slices.Contains([]wire.Kind{wire.Sync, wire.Access, wire.Namespaces, wire.CloseSession}, kind) {
		return nil // these use none of the program's nodes
	}
	if err := clientenv.CheckRoot(string(c.root), c.cfg.namespaceAlias); err != nil {
		return &Error{Code: wire.CodeBadArguments, Op: op, Path: path, Detail: err.Error()}
	}
	c.namespaceChosen.Store(true)
	clientenv.WarnOnce(string(c.root), c.cfg.ownServers, func(warning string) {
		slog.WarnContext(ctx, "coxswain: "+warning)
	})
	return nil
}

// Namespaces returns the namespaces whose roots the client may read, sorted by name. A view returns
// only the namespace that contains its root, or [ErrNoNode].
func (c *Client) Namespaces(ctx context.Context, opts ...ReadOption) ([]NamespaceEntry, error) {
	return c.namespaces(ctx, "/", opts)
}

func (c *Client) namespaces(ctx context.Context, path string, opts []ReadOption) (all []NamespaceEntry, _ error) {
	const name = "namespaces"
	o := c.readOptions(opts)
	for after := ""; ; after = all[len(all)-1].Name {
		cl, err := c.read(ctx, name, &wire.Request{Kind: wire.Namespaces, Path: path, After: after}, &o)
		if err != nil {
			return nil, err
		}
		before := len(all)
		more, err := wire.DecodeNamespaces(cl.Result, func(e NamespaceEntry) { all = append(all, e) })
		if err == nil && more && len(all) == before {
			err = errEmptyPage
		}
		if err := c.decoded(cl, name, path, err); err != nil || !more {
			return all, err
		}
	}
}

// A UsageReport is the result of [Client.Usage].
type UsageReport = wire.UsageReport

// A TrafficSample summarizes the requests that completed in one interval of a [UsageReport].
type TrafficSample = wire.TrafficSample

// Usage returns the 100 fullest readable quotas in c's view, and the last five minutes of traffic
// on the connected server. If the view is in a namespace, only the traffic of that namespace's
// members is counted. Traffic is omitted if the client may not read the namespace's root or, for a
// view outside any namespace, the cluster's root.
func (c *Client) Usage(ctx context.Context, opts ...ReadOption) (UsageReport, error) {
	const name = "usage"
	o := c.readOptions(opts)
	cl, err := c.read(ctx, name, &wire.Request{Kind: wire.Usage, Path: "/"}, &o)
	if err != nil {
		return UsageReport{}, err
	}
	u, err := wire.DecodeUsage(cl.Result)
	for i := range u.Quotas {
		u.Quotas[i].Path = c.root.out(u.Quotas[i].Path)
	}
	return u, c.decoded(cl, name, "/", err)
}
