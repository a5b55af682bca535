package main

import (
	"context"
	"errors"
	"os"

	"github.com/coxswain-io/coxswain/bench/load"
	"github.com/coxswain-io/coxswain/server/process"
)

// coxswain is a cluster of ours that ZooKeeper's clients can use, too.
type coxswain struct {
	*load.CoxCluster
	dir       string
	zooKeeper []string // where ZooKeeper's clients connect
}

// startCoxswain starts n servers of binary and waits until each serves.
func startCoxswain(ctx context.Context, at *site, binary string, n int) (*coxswain, error) {
	if err := built(binary, "make build"); err != nil {
		return nil, err
	}
	addrs, err := at.addrs(n, 4)
	if err != nil {
		return nil, err
	}
	places := make([]process.Place, n)
	for i := range places {
		places[i] = process.Place{
			Client: addrs[n+i], Raft: addrs[2*n+i], Admin: addrs[3*n+i], Through: at.command(i, "env", "COXSWAIN_ZOOKEEPER_ADDR="+addrs[i]),
		}
	}
	dir, err := at.newDir()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, readyMax)
	defer cancel()
	servers, err := process.StartAt(ctx, binary, dir, places, "--insecure-raft")
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return &coxswain{&load.CoxCluster{Cox: load.NewCox(servers.Addrs()), Servers: servers}, dir, addrs[:n]}, nil
}

// Close ends all servers and removes their data.
func (c *coxswain) Close() error { return errors.Join(c.Servers.Close(), os.RemoveAll(c.dir)) }

// withZooKeepersClient is a cluster for go-zookeeper, be it ours or ZooKeeper's.
func withZooKeepersClient(cluster load.Cluster) load.Cluster {
	if c, ok := cluster.(*coxswain); ok {
		return forZooKeeper{c}
	}
	return cluster
}

// forZooKeeper is our cluster as ZooKeeper's clients see it.
type forZooKeeper struct{ *coxswain }

func (c forZooKeeper) Dial(ctx context.Context, _ int) (load.Client, error) {
	return dialZooKeeper(ctx, c.zooKeeper)
}

func (c forZooKeeper) DialAt(ctx context.Context, i int) (load.Client, error) {
	return dialZooKeeper(ctx, c.zooKeeper[i:i+1])
}
