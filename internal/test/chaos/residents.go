package chaos

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/contract"
	"github.com/coxswain-io/coxswain/internal/test/support/zookeeperserver"
	"github.com/coxswain-io/coxswain/recipes"
)

const (
	residentNodes    = 1000
	residentSessions = 3 // of each client library
	// residentTimeout outlasts every fault, but not the time that the servers stay full.
	residentTimeout = 20 * time.Second
	// residentWait is how long a cache may take to become current on a healthy cluster.
	residentWait = time.Minute
)

// residents are one user's sessions that last for the whole run, with the Java and the Go client. Each
// holds a lock and caches the versions of the same nodes, which it reads again only after an event.
type residents struct {
	user, root string
	operator   *client.Client
	sums       [residentSessions]atomic.Int64 // of the versions in each Go session's cache
	rejected   atomic.Int64                   // Go watches that have ended with an error since the last check

	java    io.Writer
	replies *bufio.Scanner
}

func (r *run) startResidents(ctx context.Context, user string) (*residents, error) {
	g := &residents{user: user, root: contract.DataRoot + "/residents", operator: r.client}
	if user == contract.Member {
		g.root = access.NamespacePath(contract.Namespace) + g.root
	}
	var creates []client.Op
	for node := range residentNodes {
		creates = append(creates, client.CreateOp(g.node(node), nil, client.Parents()))
	}
	if _, err := r.client.Multi(ctx, creates...); err != nil {
		return nil, err
	}
	if _, _, err := r.client.Create(ctx, g.root+"/locks", nil); err != nil {
		return nil, err
	}
	for i := range residentSessions {
		if err := r.startGoResident(ctx, g, i); err != nil {
			return nil, err
		}
	}
	if err := r.startJavaResidents(g); err != nil {
		return nil, err
	}
	return g, g.check(ctx)
}

func (g *residents) node(n int) string { return g.root + "/nodes/" + strconv.Itoa(n) }

// dialAs opens a session of an unprivileged user, on server i if that accepts it.
func (r *run) dialAs(ctx context.Context, user string, i int) (*client.Client, error) {
	addrs := r.site.cluster.Addrs()
	return client.Dial(ctx, client.Config{
		DisableRenewal: true,
		Servers:        addrs, Preferred: []string{addrs[i%len(addrs)]}, Token: r.deployment.Tokens[user], SessionTimeout: residentTimeout,
	})
}

func (r *run) startGoResident(ctx context.Context, g *residents, i int) error {
	c, err := r.dialAs(ctx, g.user, i)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	var caching sync.WaitGroup
	r.undo = append(r.undo, func() error {
		cancel()
		caching.Wait()
		c.Detach()
		return nil
	})
	for node := range residentNodes {
		caching.Go(func() { g.cache(ctx, c, g.node(node), &g.sums[i]) })
	}
	_, err = recipes.NewLock(c, fmt.Sprint(g.root, "/locks/go-", i)).Acquire(ctx)
	return err
}

// cache keeps the version of a node in sum until ctx is done. It reads the node again only after an
// event, or after an error has ended the watch.
func (g *residents) cache(ctx context.Context, c *client.Client, path string, sum *atomic.Int64) {
	for version := int64(0); ctx.Err() == nil; {
		var watch *client.Watch
		node, err := c.Get(ctx, path, client.WithWatch(&watch))
		if err != nil {
			_ = pass(ctx, holderThink)
			continue
		}
		sum.Add(int64(node.Stat.Version) - version)
		version = int64(node.Stat.Version)
		select {
		case <-watch.C():
			if watch.Err() != nil {
				g.rejected.Add(1)
			}
		case <-ctx.Done():
		}
	}
}

func (r *run) startJavaResidents(g *residents) error {
	var servers []string
	for _, endpoint := range r.deployment.Endpoints[1:] { // without the spare
		servers = append(servers, endpoint.ZooKeeper)
	}
	log, err := os.Create(filepath.Join(r.Dir, "java-"+g.user+".log"))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx128m", "-Dzookeeper.sasl.client=false", "-cp", zookeeperserver.Jar,
		r.JavaResident, strings.Join(servers, ","), g.root, strconv.Itoa(residentNodes), strconv.Itoa(residentSessions), fmt.Sprint(residentTimeout.Milliseconds()))
	cmd.Env, cmd.Stderr = append(os.Environ(), "LOGIN="+g.user+":"+r.deployment.Tokens[g.user].Reveal()), log
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := errors.Join(inputErr, outputErr, cmd.Start()); err != nil {
		return err
	}
	r.undo = append(r.undo, func() error { return errors.Join(input.Close(), cmd.Wait()) })
	g.java, g.replies = input, bufio.NewScanner(output)
	return nil
}

// ask sends the Java program a command, and returns the sum of each session's cache, Java's first.
func (g *residents) ask(command string) (sums []string, err error) {
	if _, err := fmt.Fprintln(g.java, command); err != nil || !g.replies.Scan() {
		return nil, fmt.Errorf("the Java client has exited; see java-%s.log", g.user)
	}
	sums = strings.Fields(g.replies.Text())
	for i := range g.sums {
		sums = append(sums, fmt.Sprint(g.sums[i].Load()))
	}
	return sums, nil
}

// touch changes n nodes, starting with first.
func (g *residents) touch(ctx context.Context, first, n int) error {
	var sets []client.Op
	for i := range n {
		sets = append(sets, client.SetOp(g.node((first+i)%residentNodes), nil))
	}
	_, err := g.operator.Multi(ctx, sets...)
	return err
}

// check fails if a session has missed an event, or has lost a watch or its lock.
func (g *residents) check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, residentWait)
	defer cancel()
	if err := g.awaitCaches(ctx); err != nil {
		return fmt.Errorf("an event was missed: %w", err)
	}
	if err := g.touch(ctx, 0, residentNodes); err != nil {
		return err
	}
	if err := g.awaitCaches(ctx); err != nil {
		return fmt.Errorf("a watch was lost: %w", err)
	}
	locks := 0
	for entry, err := range g.operator.List(ctx, g.root+"/locks", client.WithStats()) {
		if err != nil {
			return err
		}
		if entry.Stat.Owner != 0 {
			locks++
		}
	}
	if locks != 2*residentSessions {
		return fmt.Errorf("%d of %d locks are held", locks, 2*residentSessions)
	}
	return nil
}

func (g *residents) awaitCaches(ctx context.Context) error {
	var want int64
	for entry, err := range g.operator.List(ctx, g.root+"/nodes", client.WithStats()) {
		if err != nil {
			return err
		}
		want += int64(entry.Stat.Version)
	}
	for {
		sums, err := g.ask("sum")
		if err != nil || !slices.ContainsFunc(sums, func(sum string) bool { return sum != fmt.Sprint(want) }) {
			return err
		}
		if pass(ctx, holderThink) != nil {
			return fmt.Errorf("the versions add up to %d, but to %v in the Java and Go sessions (-1: expired)", want, sums)
		}
	}
}
