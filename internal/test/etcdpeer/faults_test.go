//go:build interop

package etcdpeer

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const rootPassword, firstPassword = "the root password", "the first password"

// servers controls the processes of a cluster.
type servers interface {
	Kill(i int) error
	Stop(i int) error
	Run(i int) error
	Pause(i int) error
	Resume(i int) error
}

// system is three servers of coxswain or etcd that require logins.
type system struct {
	servers
	addrs       []string
	password    atomic.Value // of the user "app"
	setPassword func(string)
}

func dialAs(t *testing.T, user, password string, addrs ...string) *clientv3.Client {
	c := retry(t, func() (*clientv3.Client, error) {
		return clientv3.New(clientv3.Config{Endpoints: addrs, Username: user, Password: password, DialTimeout: callTimeout, Logger: zap.NewNop()})
	})
	t.Cleanup(func() { c.Close() })
	return c
}

func startCoxswainSystem(t *testing.T) *system {
	sh := &shell{T: t, dir: t.TempDir()}
	sh.want(fmt.Sprintf("umask 077; echo %s >root; echo root:%[1]s >super; echo %s >app", rootPassword, firstPassword), "")
	cluster, addrs := startCoxswain(t, "--super-user-file", sh.dir+"/super")
	sh.env = []string{"COXSWAIN_SERVERS=" + cluster.Addrs()[0], "COX_USER=root", "COX_PASSWORD_FILE=root"}
	sh.want("cox role set app cdrw /etcd; cox user add app app --new-password-file app; cox access required", "")
	s := &system{servers: cluster, addrs: addrs, setPassword: func(password string) {
		must(sh.command("echo " + password + " >app; cox user password app --new-password-file app").Output())
	}}
	s.password.Store(firstPassword)
	return s
}

func startEtcdSystem(t *testing.T) *system {
	cluster, ctx := startEtcdCluster(t, 3, "--bcrypt-cost", "4"), t.Context()
	c := dial(t, cluster.addrs...)
	must(c.RoleAdd(ctx, "root"))
	for user, password := range map[string]string{"root": rootPassword, "app": firstPassword} {
		must(c.UserAdd(ctx, user, password))
		must(c.UserGrantRole(ctx, user, "root"))
	}
	must(c.AuthEnable(ctx))
	s := &system{servers: cluster, addrs: cluster.addrs, setPassword: func(password string) {
		must(dialAs(t, "root", rootPassword, cluster.addrs...).UserChangePassword(ctx, "app", password))
	}}
	s.password.Store(firstPassword)
	return s
}

// trial is one fault on one system.
type trial struct {
	*system
	t *testing.T
	// The plain clients use home, which is a follower like other.
	leader, home, other int
}

// awaitHealthy waits until all servers accept writes, and returns the leader.
func (r *trial) awaitHealthy() (leader int) {
	for i, addr := range r.addrs {
		c := dialAs(r.t, "root", rootPassword, addr)
		retry(r.t, func() (any, error) { return c.Put(r.t.Context(), "healthy", "") })
		status := retry(r.t, func() (*clientv3.StatusResponse, error) { return c.Status(r.t.Context(), addr) })
		if status.Leader == status.Header.MemberId {
			leader = i
		}
	}
	return leader
}

// interrupt calls begin for some servers, and end after the fault's duration.
func interrupt(begin, end func(int) error, duration time.Duration, servers ...int) {
	for _, i := range servers {
		must(0, begin(i))
	}
	time.Sleep(duration)
	for _, i := range servers {
		must(0, end(i))
	}
}

type fault struct {
	name   string
	inject func(*trial)
	// spares lists activities that must succeed on coxswain even if they fail on etcd.
	spares []string
	// exempt lists activities that may fail on coxswain alone.
	exempt []string
}

var (
	leases   = []string{"Go lease", "gRPC lease", "JSON lease"}
	sessions = slices.Concat(leases, []string{"Go watch", "gRPC watch", "JSON watch", "Go lock", "gRPC lock", "JSON lock"})
	writes   = []string{"Go writes", "gRPC writes", "JSON writes"}
)

var faults = []fault{
	{name: "leader kill", spares: sessions, inject: func(r *trial) { interrupt(r.Kill, r.Run, 3*time.Second, r.leader) }},
	{name: "leader pause", spares: sessions, inject: func(r *trial) { interrupt(r.Pause, r.Resume, 4*time.Second, r.leader) }},
	{name: "own server pause", spares: sessions, inject: func(r *trial) { interrupt(r.Pause, r.Resume, 5*time.Second, r.home) }},
	{name: "majority pause", spares: slices.Concat(sessions, writes), inject: func(r *trial) { interrupt(r.Pause, r.Resume, 4500*time.Millisecond, r.leader, r.other) }},
	{name: "quorum loss", spares: sessions, inject: func(r *trial) { interrupt(r.Kill, r.Run, 9*time.Second, r.leader, r.other) }},
	{name: "rolling restart", spares: []string{"Go lease", "Go watch", "Go lock"}, inject: func(r *trial) {
		for _, i := range []int{r.home, r.leader, r.other} {
			interrupt(r.Stop, r.Run, 2*requestEvery, i)
			r.awaitHealthy()
		}
	}},
	{name: "same password", spares: slices.Concat(sessions, writes), inject: func(r *trial) { r.setPassword(r.password.Load().(string)) }},
	{
		name: "new password", spares: []string{"gRPC lease", "JSON lease"}, // the Go client keeps the old password
		// Revocation deliberately closes connections, whereas etcd keeps serving their open calls.
		exempt: []string{"Go watch", "gRPC watch", "JSON watch", "Go lock", "gRPC lock", "JSON lock"},
		inject: func(r *trial) {
			password := r.password.Load().(string) + " again"
			r.setPassword(password)
			r.password.Store(password)
		},
	},
}

// run runs an application for each client through the fault, and returns their errors by activity.
func (f fault) run(t *testing.T, s *system) map[string][]error {
	r := &trial{system: s, t: t}
	r.leader = r.awaitHealthy()
	r.home, r.other = (r.leader+1)%3, (r.leader+2)%3
	root := dialAs(t, "root", rootPassword, s.addrs...)
	applications := map[string]*application{
		"Go":   startApplication(t, goClient{dialAs(t, "app", s.password.Load().(string), s.addrs...)}, root),
		"gRPC": startApplication(t, newPlainClient(s.addrs[r.home], true, &s.password), root),
		"JSON": startApplication(t, newPlainClient(s.addrs[r.home], false, &s.password), root),
	}
	const load = 4 * requestEvery // how long the applications run before and after the fault
	time.Sleep(load)
	f.inject(r)
	r.awaitHealthy()
	time.Sleep(load)
	failures := map[string][]error{}
	for name, a := range applications {
		a.finish()
		for activity, errs := range a.failures {
			failures[name+" "+activity] = errs
		}
	}
	return failures
}

// compare injects the fault into both systems, and returns the activities that must not have failed.
func (f fault) compare(t *testing.T, coxswain, etcd *system) (harmed []string) {
	var ours, theirs map[string][]error
	var both sync.WaitGroup
	both.Go(func() { t.Run("coxswain", func(t *testing.T) { ours = f.run(t, coxswain) }) })
	both.Go(func() { t.Run("etcd", func(t *testing.T) { theirs = f.run(t, etcd) }) })
	both.Wait()
	failed := slices.AppendSeq(slices.Collect(maps.Keys(ours)), maps.Keys(theirs))
	slices.Sort(failed)
	for _, activity := range slices.Compact(failed) {
		t.Logf("%-16s  coxswain: %s; etcd: %s", activity, summary(ours[activity]), summary(theirs[activity]))
		required := theirs[activity] == nil || slices.Contains(f.spares, activity)
		if ours[activity] != nil && required && !slices.Contains(f.exempt, activity) {
			harmed = append(harmed, activity)
		}
	}
	return harmed
}

func summary(errs []error) string {
	if len(errs) == 0 {
		return "ok"
	}
	return fmt.Sprintf("%d failed (%.100v)", len(errs), errs[0])
}

// Chance and the machine's load decide whether a fault hits a particular request. An activity
// therefore counts as harmed only if it is in every attempt. A broken guarantee fails at once.
func TestFaultsHarmNoMoreThanOnEtcd(t *testing.T) {
	const attempts = 4
	etcd, coxswain := startEtcdSystem(t), startCoxswainSystem(t)
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			harmed := f.compare(t, coxswain, etcd)
			for i := 1; i < attempts && len(harmed) > 0; i++ {
				t.Logf("trying again because of %q", harmed)
				again := f.compare(t, coxswain, etcd)
				harmed = slices.DeleteFunc(harmed, func(activity string) bool { return !slices.Contains(again, activity) })
			}
			if len(harmed) > 0 {
				t.Errorf("%q failed in all %d attempts", harmed, attempts)
			}
		})
	}
}
