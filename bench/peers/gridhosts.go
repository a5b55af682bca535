package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/coxswain-io/coxswain/bench/load"
)

// A host is a running set of servers, with the drivers that are connected to it.
type host struct {
	name     string
	checkout string // contains the clients; empty for a peer
	size     int
	// The client addresses of one follower. A peer has only addr.
	addr, httpAddr, etcdAddr string
	login                    login
	compact                  func(context.Context) error // discards old values; may be nil
	stop                     func() error
	drivers                  map[string]*driver
}

func (h *host) close() error {
	for _, d := range h.drivers {
		d.close()
	}
	return h.stop()
}

func findFollower(ctx context.Context, c load.Cluster) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, readyMax)
	defer cancel()
	leader, err := c.Leader(ctx)
	return (leader + 1) % c.Len(), err
}

// startCheckout starts n coxswain servers from a built checkout.
func (g *grid) startCheckout(ctx context.Context, checkout string, n int) (*host, error) {
	checkout, err := filepath.Abs(checkout)
	if err != nil {
		return nil, err
	}
	c, err := startCoxswain(ctx, &site{security: g.security}, filepath.Join(checkout, "bin/coxswain"), n)
	if err != nil {
		return nil, err
	}
	i, err := findFollower(ctx, c)
	h := &host{
		name: checkout, checkout: checkout, size: n, addr: c.addr(i), httpAddr: c.http[i], etcdAddr: c.etcd[i],
		stop: c.Close, drivers: map[string]*driver{},
	}
	if err == nil && g.security != nil {
		h.login, err = g.security.addCoxswainUser(ctx, h, c.dir)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return h, nil
}

func (g *grid) startPeer(ctx context.Context, system string) (*host, error) {
	h := &host{name: system, size: 3, stop: func() error { return nil }, drivers: map[string]*driver{}}
	if g.security != nil {
		h.login = g.security.root
	}
	at := &site{security: g.security}
	var err error
	switch system {
	case "ZooKeeper":
		err = g.hostZooKeeper(ctx, at, h)
	case "etcd":
		err = g.hostEtcd(ctx, at, h)
	case "Redis":
		err = hostRedis(ctx, at, h)
	} // the floor's driver starts its own processes
	if err != nil {
		return nil, errors.Join(err, h.stop())
	}
	return h, nil
}

func (g *grid) hostZooKeeper(ctx context.Context, at *site, h *host) error {
	z, err := startZooKeeper(ctx, at, h.size)
	if err != nil {
		return err
	}
	h.stop = z.Close
	// kazoo is too slow to warm up a JVM, which is two to three times slower when cold.
	for _, workload := range []string{"set", "get", "lock"} {
		plan := load.Plan{Workload: workload, Clients: warmClients, Callers: 1, Size: smallValue, Duration: g.jvmWarmup / 3}
		if _, err := load.Run(ctx, z, plan, nil); err != nil {
			return fmt.Errorf("warming up with %s: %w", workload, err)
		}
	}
	i, err := findFollower(ctx, z)
	h.addr = z.addrs[i]
	if at.security != nil {
		h.addr = z.tlsAddrs[i]
	}
	return err
}

func (g *grid) hostEtcd(ctx context.Context, at *site, h *host) error {
	e, err := startEtcd(ctx, at, g.etcd, h.size)
	if err != nil {
		return err
	}
	h.stop = e.Close
	i, err := findFollower(ctx, e)
	if err != nil {
		return err
	}
	h.addr = strings.TrimPrefix(e.urls[i], "http://")
	if at.security != nil {
		h.addr = e.tlsAddrs[i]
		if err := at.security.requireEtcdLogin(ctx, e.urls); err != nil {
			return err
		}
	}
	// etcd keeps every value until it is compacted, and rejects writes at 2 GiB.
	h.compact = func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, readyMax)
		defer cancel()
		c, err := h.login.dialEtcd(h.addr)
		if err != nil {
			return err
		}
		defer c.Close()
		put, err := c.Put(ctx, "/compacted", "") // a revision can be compacted only once
		if err == nil {
			_, err = c.Compact(ctx, put.Header.Revision, clientv3.WithCompactPhysical())
		}
		return err
	}
	return nil
}

// hostRedis starts one Redis server that syncs every write.
func hostRedis(ctx context.Context, at *site, h *host) error {
	addrs, err := at.addrs(1, 1)
	if err != nil {
		return err
	}
	p, err := newProcesses(at, 1)
	if err != nil {
		return err
	}
	h.size, h.addr = 1, addrs[0]
	ip, port, _ := net.SplitHostPort(h.addr)
	listen := []string{"--port", port}
	if at.security != nil {
		listen = at.security.redisFlags(port)
	}
	p.servers[0].argv = append([]string{
		"redis-server", "--bind", ip, "--dir", p.DataDir(0), "--appendonly", "yes", "--appendfsync", "always", "--save", "",
	}, listen...)
	err = p.start(ctx, func(context.Context, int) error {
		if !strings.Contains(p.logTail(0), "Ready to accept connections") {
			return errors.New("still starting")
		}
		return nil
	})
	if err == nil {
		h.stop = p.Close
	}
	return err
}
