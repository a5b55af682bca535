package contract

import (
	"context"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
)

// inNamespace returns a copy of d whose clients are rooted in a namespace, and that view of operator.
func (d *Deployment) inNamespace(operator *client.Client, name string) (*Deployment, *client.Client) {
	rooted := *d
	rooted.namespace = name
	view, _ := operator.Chroot(access.NamespacePath(name)) // the path is valid
	return &rooted, view
}

// chroot applies d's namespace to the result of a ZooKeeper dial.
func (d *Deployment) chroot(c Client, err error) (Client, error) {
	if err != nil || d.namespace == "" {
		return c, err
	}
	return chrooted{c, access.NamespacePath(d.namespace)}, nil
}

// chrooted translates paths on the client side, as ZooKeeper libraries do.
type chrooted struct {
	Client
	root string
}

func (c chrooted) relative(h Hold, err error) (Hold, error) {
	return Hold{strings.TrimPrefix(h.Node, c.root), h.Fence}, err
}

func (c chrooted) Get(ctx context.Context, path string) (client.Node, error) {
	return c.Client.Get(ctx, c.root+path)
}

func (c chrooted) Set(ctx context.Context, path, data string, g Guard) (client.Stat, error) {
	if g.Hold != nil {
		g.Hold = &Hold{c.root + g.Hold.Node, g.Hold.Fence}
	}
	return c.Client.Set(ctx, c.root+path, data, g)
}

func (c chrooted) CreateEphemeral(ctx context.Context, path string) error {
	return c.Client.CreateEphemeral(ctx, c.root+path)
}

func (c chrooted) Lock(ctx context.Context, path string, wait time.Duration) (Hold, error) {
	return c.relative(c.Client.Lock(ctx, c.root+path, wait))
}

func (c chrooted) Campaign(ctx context.Context, path, value string, wait time.Duration) (Hold, error) {
	return c.relative(c.Client.Campaign(ctx, c.root+path, value, wait))
}

func (c chrooted) Release(ctx context.Context, h Hold) error {
	return c.Client.Release(ctx, Hold{c.root + h.Node, h.Fence})
}

func (c chrooted) Holders(ctx context.Context, path string) ([]string, error) {
	nodes, err := c.Client.Holders(ctx, c.root+path)
	for i := range nodes {
		nodes[i] = strings.TrimPrefix(nodes[i], c.root)
	}
	return nodes, err
}

func (c chrooted) Leader(ctx context.Context, path string) (string, error) {
	return c.Client.Leader(ctx, c.root+path)
}

func (c chrooted) Watch(ctx context.Context, path string, since client.Zxid, report func(client.Event)) error {
	return c.Client.Watch(ctx, c.root+path, since, func(e client.Event) {
		e.Path = strings.TrimPrefix(e.Path, c.root)
		report(e)
	})
}
