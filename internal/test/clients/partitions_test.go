//go:build interop && linux

package clients_test

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/clients"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
)

var (
	partitionsSeed   = flag.Uint64("partitions.seed", 0, "seed of TestInteropPartitionsHaveOneOwner; 0 picks one")
	partitionsRounds = flag.Int("partitions.rounds", 1, "how often TestInteropPartitionsHaveOneOwner injects each fault")
)

const shardsPath = "/partitions/shards"

// partitionOwners follows the commits that testdata/partitions.py describes.
type partitionOwners struct {
	mu                sync.Mutex
	latest            map[string]partitionOwner
	commits, handoffs int
}

type partitionOwner struct {
	fence  uint64
	member string
}

// follow checks that no owner commits after its successor.
func (o *partitionOwners) follow(t *testing.T, commits *client.PersistentWatch) {
	for e := range commits.C() {
		var now partitionOwner
		if _, err := fmt.Sscan(string(e.Data), &now.fence, &now.member); err != nil {
			t.Errorf("%+v is not a commit: %v", e, err)
		}
		o.mu.Lock()
		before := o.latest[e.Path]
		if now.fence < before.fence || now.fence == before.fence && now != before {
			t.Errorf("%s: %+v committed after %+v", e.Path, now, before)
		}
		if now != before {
			o.handoffs++
		}
		o.commits++
		o.latest[e.Path] = now
		o.mu.Unlock()
	}
}

// imbalance returns "" if the members are exactly the given ones, all n partitions are being worked
// on by the holders of their locks, and the shares differ by at most one.
func (o *partitionOwners) imbalance(t *testing.T, c *client.Client, members []string, n int) string {
	var joined []string
	locks := map[uint64]bool{}
	for node, err := range c.List(t.Context(), shardsPath, client.WithStats()) {
		switch {
		case err != nil:
			return err.Error()
		case path.Dir(node.Path) == shardsPath+"/members":
			joined = append(joined, path.Base(node.Path))
		case node.Stat.Owner != 0:
			locks[uint64(node.Stat.Czxid)] = true
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	shares, owned := map[string]int{}, 0
	for _, owner := range o.latest {
		if locks[owner.fence] && slices.Contains(members, owner.member) {
			shares[owner.member]++
			owned++
		}
	}
	sizes := slices.Sorted(maps.Values(shares))
	if slices.Sort(joined); !slices.Equal(joined, members) || owned != n || len(locks) != n || len(sizes) != len(members) || sizes[len(sizes)-1]-sizes[0] > 1 {
		return fmt.Sprintf("of the members %v, %v have joined, with %d locks and the shares %v", members, joined, len(locks), shares)
	}
	return ""
}

// TestInteropPartitionsHaveOneOwner shares 1,000 partitions among Go, asyncio and TypeScript members,
// while members join and both members and servers are killed and frozen.
func TestInteropPartitionsHaveOneOwner(t *testing.T) {
	ctx, dir, chance := t.Context(), clients.NodeProject(t), seeded(t, *partitionsSeed)
	check(t, binaries.Build(dir, "cmd/coxswain", "internal/test/clients/member"))
	copyScript(t, dir, "partitions.py")
	copyScript(t, dir, "partitions.mjs")
	cluster, env := startCluster(ctx, t, dir)
	c, err := client.Dial(ctx, client.Config{Servers: cluster.Addrs(), SessionTimeout: time.Minute})
	check(t, err)
	defer c.Detach()
	partitions := numbered("shard", 1000)
	var creates []client.Op
	for _, name := range partitions {
		creates = append(creates, client.CreateOp("/owners/"+name, nil, client.Parents()))
	}
	_, err = c.Multi(ctx, creates...)
	check(t, err)
	commits, err := c.AddWatch(ctx, "/owners", client.Recursive(), client.WithNodeData())
	check(t, err)
	owners := &partitionOwners{latest: map[string]partitionOwner{}}
	var following sync.WaitGroup
	defer following.Wait()
	defer commits.Close()
	following.Go(func() { owners.follow(t, commits) })

	programs := map[string][]string{"go": {filepath.Join(dir, "member")}, "asyncio": {clients.Python(t), "partitions.py"}, "typescript": {"node", "partitions.mjs"}}
	members, language := map[string]worker{}, map[string]string{}
	names := func() []string { return slices.Sorted(maps.Keys(members)) }
	start := func(name string) {
		members[name] = startWorker(t, dir, env, slices.Concat(programs[language[name]], []string{name}, partitions))
	}
	join := func(in string) string {
		name := fmt.Sprint(in, "-", len(language))
		language[name] = in
		start(name)
		return name
	}
	kill := func(name string) {
		members[name].kill()
		delete(members, name)
	}
	settle := func(after string, members ...string) {
		began := time.Now()
		await(t, func() string { return owners.imbalance(t, c, members, len(partitions)) })
		t.Logf("%s: %v have even shares after %.1f s", after, members, time.Since(began).Seconds())
	}

	// Each HTTP client owns all partitions for a while.
	first := join("asyncio")
	settle("start", names()...)
	join("typescript")
	kill(first)
	settle("takeover", names()...)
	join("go")
	join("asyncio")
	settle("joins", names()...)

	anyMember := func() string { return names()[chance.IntN(len(members))] }
	joinAny := func() { join(slices.Sorted(maps.Keys(programs))[chance.IntN(len(programs))]) }
	faults := []mixedFault{
		{"replace a member", func() {
			name := anyMember()
			kill(name)
			join(language[name])
		}},
		{"restart a member under its name", func() {
			name := anyMember()
			kill(name)
			start(name)
			// Until its old session expires, the shares look even.
			old, _, err := c.Exists(ctx, shardsPath+"/members/"+name)
			check(t, err)
			await(t, func() string {
				if now, _, err := c.Exists(ctx, shardsPath+"/members/"+name); err != nil || now.Czxid == old.Czxid {
					return name + " has not expired"
				}
				return ""
			})
		}},
		{"freeze a member until it is replaced", func() {
			name := anyMember()
			check(t, members[name].Process.Signal(syscall.SIGSTOP))
			settle("frozen", slices.DeleteFunc(names(), func(other string) bool { return other == name })...)
			check(t, members[name].Process.Signal(syscall.SIGCONT))
		}},
		{"kill the leader during a join", func() {
			joinAny()
			leader, err := cluster.Leader(ctx)
			check(t, err)
			check(t, errors.Join(cluster.Kill(leader), cluster.Run(leader), cluster.WaitReady(ctx, leader)))
		}},
		{"freeze a server while a member is killed", func() {
			server := chance.IntN(cluster.Len())
			check(t, cluster.Pause(server))
			name := anyMember()
			kill(name)
			if !slices.ContainsFunc(names(), func(other string) bool { return language[other] == language[name] }) {
				join(language[name])
			}
			time.Sleep(freezeTime)
			check(t, cluster.Resume(server))
		}},
	}
	for range *partitionsRounds {
		for _, i := range chance.Perm(len(faults)) {
			faults[i].inject()
			settle(faults[i].name, names()...)
		}
	}
	owners.mu.Lock()
	defer owners.mu.Unlock()
	t.Logf("%d commits by %d successive owners", owners.commits, owners.handoffs)
}
