package main

import (
	"context"
	"errors"
	"os"

	"github.com/coxswain-io/coxswain/bench/load"
	"github.com/coxswain-io/coxswain/internal/test/process"
)

// coxswain is a cluster of ours that ZooKeeper and etcd clients can use, too.
type coxswain struct {
	*load.CoxCluster
	binary, dir                  string
	zooKeeper, etcd, http, admin []string // addresses of those ports
}

// startCoxswain starts n servers of binary and waits until each serves.
func startCoxswain(ctx context.Context, at *site, binary string, n int) (*coxswain, error) {
	if err := built(binary, "make build"); err != nil {
		return nil, err
	}
	addrs, err := at.addrs(n, 6)
	if err != nil {
		return nil, err
	}
	places := make([]process.Place, n)
	for i := range places {
		places[i] = process.Place{
			Client: addrs[n+i], Raft: addrs[2*n+i], Admin: addrs[3*n+i],
			Through: at.command(i, "env", "COXSWAIN_ZOOKEEPER_ADDR="+addrs[i], "COXSWAIN_ETCD_ADDR="+addrs[4*n+i],
				"COXSWAIN_HTTP_ADDR="+addrs[5*n+i]),
		}
	}
	dir, err := at.newDir()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, readyMax)
	defer cancel()
	flags := []string{"--insecure-raft"}
	if at.security != nil {
		flags = at.security.coxswainFlags()
	}
	servers, err := process.StartAt(ctx, binary, dir, places, flags...)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return &coxswain{
		CoxCluster: &load.CoxCluster{Cox: load.NewCox(servers.Addrs()), Servers: servers},
		binary:     binary, dir: dir, zooKeeper: addrs[:n], admin: addrs[3*n : 4*n], etcd: addrs[4*n : 5*n], http: addrs[5*n:],
	}, nil
}

func (c *coxswain) addr(i int) string { return c.Servers.Addrs()[i] }

// Close ends all servers and removes their data.
func (c *coxswain) Close() error { return errors.Join(c.Servers.Close(), os.RemoveAll(c.dir)) }

// withClientOf returns our cluster as a peer's client sees it. It returns any other cluster unchanged,
// and ours if peer is empty.
func withClientOf(peer string, cluster load.Cluster) load.Cluster {
	c, isOurs := cluster.(*coxswain)
	switch {
	case isOurs && peer == "ZooKeeper":
		return foreignPort{c, c.zooKeeper, dialZooKeeper}
	case isOurs && peer == "etcd":
		return foreignPort{c, c.etcd, dialEtcd}
	}
	return cluster
}

// foreignPort is our cluster as the clients of one port see it.
type foreignPort struct {
	*coxswain
	addrs []string
	dial  func(ctx context.Context, addrs []string) (load.Client, error)
}

func (p foreignPort) Dial(ctx context.Context, n int) (load.Client, error) {
	return p.dial(ctx, rotated(p.addrs, n))
}

func (p foreignPort) DialAt(ctx context.Context, i int) (load.Client, error) {
	return p.dial(ctx, p.addrs[i:i+1])
}
