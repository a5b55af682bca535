package contract

import (
	"context"
	"errors"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

type nativeClient struct {
	client *client.Client
	holds  map[Hold]*recipes.Hold
}

func dialNative(ctx context.Context, d *Deployment, o Options) (Client, error) {
	addrs := nativeAddrs(o.Endpoints)
	c, err := client.Dial(ctx, client.Config{
		DisableRenewal: true,
		Servers:        addrs, Preferred: addrs[:1], TLS: d.tls, Token: o.Token, SessionTimeout: o.TTL,
	})
	if err != nil {
		return nil, nativeError(err)
	}
	if d.namespace != "" {
		view, err := c.Namespace(ctx, d.namespace)
		if err != nil {
			return nil, errors.Join(nativeError(err), c.Close(ctx))
		}
		c = view
	}
	return &nativeClient{client: c, holds: map[Hold]*recipes.Hold{}}, nil
}

func nativeError(err error) error {
	switch {
	case errors.Is(err, client.ErrNoAuth), errors.Is(err, client.ErrAuthFailed):
		return errors.Join(ErrDenied, err)
	case client.Unknown(err):
		return err
	case errors.Is(err, client.ErrBadVersion), errors.Is(err, client.ErrMismatch),
		errors.Is(err, client.ErrNoNode):
		return errors.Join(ErrRejected, err)
	}
	return err
}

func (c *nativeClient) Get(ctx context.Context, path string) (client.Node, error) {
	node, err := c.client.Get(ctx, path)
	return node, nativeError(err)
}

func (c *nativeClient) Set(ctx context.Context, path, data string, g Guard) (client.Stat, error) {
	var options []client.WriteOption
	if g.Version != nil {
		options = append(options, client.IfVersion(*g.Version))
	}
	ops := []client.Op{client.SetOp(path, []byte(data), options...)}
	if g.Hold != nil {
		ops = append(ops, c.holds[*g.Hold].Checks()...)
	}
	results, err := c.client.Multi(ctx, ops...)
	if err != nil {
		return client.Stat{}, nativeError(err)
	}
	return results[0].Stat, nil
}

func (c *nativeClient) CreateEphemeral(ctx context.Context, path string) error {
	_, _, err := c.client.Create(ctx, path, nil, client.Ephemeral())
	return nativeError(err)
}

func (c *nativeClient) Lock(ctx context.Context, path string, wait time.Duration) (Hold, error) {
	return c.acquire(ctx, wait, recipes.NewLock(c.client, path).Acquire)
}

func (c *nativeClient) Campaign(ctx context.Context, path, value string, wait time.Duration) (Hold, error) {
	return c.acquire(ctx, wait, func(ctx context.Context) (*recipes.Hold, error) {
		leadership, err := recipes.NewElection(c.client, path).Campaign(ctx, []byte(value))
		if err != nil {
			return nil, err
		}
		return leadership.Hold, nil
	})
}

func (c *nativeClient) acquire(ctx context.Context, wait time.Duration, recipe func(context.Context) (*recipes.Hold, error)) (Hold, error) {
	waitCtx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	granted, err := recipe(waitCtx)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return Hold{}, ErrHeld
	}
	if err != nil {
		return Hold{}, nativeError(err)
	}
	hold := Hold{granted.Path(), granted.Fence()}
	c.holds[hold] = granted
	return hold, nil
}

func (c *nativeClient) Release(ctx context.Context, hold Hold) error {
	return nativeError(c.holds[hold].Release(ctx))
}

func (c *nativeClient) Holders(ctx context.Context, path string) (nodes []string, err error) {
	explanation, err := recipes.Explain(ctx, c.client, path)
	for _, claim := range explanation.Holders() {
		if !claim.Ended {
			nodes = append(nodes, claim.Path)
		}
	}
	return nodes, nativeError(err)
}

func (c *nativeClient) Leader(ctx context.Context, path string) (string, error) {
	term, _, err := recipes.NewElection(c.client, path).Leader(ctx)
	return string(term.Value), nativeError(err)
}

func (c *nativeClient) Watch(ctx context.Context, path string, since client.Zxid, report func(client.Event)) error {
	watch, err := c.client.WatchTransactions(ctx, path, client.Since(since))
	if err != nil {
		return nativeError(err)
	}
	defer watch.Close()
	for {
		events, err := watch.Next(ctx)
		if err != nil {
			return nativeError(err)
		}
		for _, event := range events {
			report(event)
		}
	}
}

func (c *nativeClient) Renew(ctx context.Context) error { return nativeError(c.client.Sync(ctx)) }
func (c *nativeClient) Close(ctx context.Context) error { return c.client.Close(ctx) }
