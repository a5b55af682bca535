package main

import (
	"context"
	"fmt"

	"github.com/coxswain-io/coxswain/bench/load"
)

// place is where the clients of a row connect.
type place string

const (
	anywhere   place = ""         // as each system's client does it by itself
	onLeader   place = "leader"   // to the leader only
	onFollower place = "follower" // to one other server only
	spread     place = "spread"   // each to one server, in turn
)

// placed is a cluster whose clients know one server each.
type placed struct {
	load.Cluster
	server func(n int) int // of the nth client
}

func (p placed) Dial(ctx context.Context, n int) (load.Client, error) {
	return p.DialAt(ctx, p.server(n))
}

// of is the cluster for clients that connect there.
func (p place) of(ctx context.Context, c load.Cluster) (load.Cluster, error) {
	switch p {
	case anywhere:
		return c, nil
	case spread:
		return placed{c, func(n int) int { return n % c.Len() }}, nil
	}
	server, err := c.Leader(ctx)
	if err != nil {
		return nil, fmt.Errorf("finding the leader of %s: %w", c.Name(), err)
	}
	if p == onFollower {
		server = (server + 1) % c.Len()
	}
	return placed{c, func(int) int { return server }}, nil
}
