package upgrade_test

import (
	"context"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/releases"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
)

var holdFor = flag.Duration("upgrade.hold", 3*time.Second, "how long TestUpgradeHoldRollbackRaise keeps the level on hold")

// The pauses of the load's writers, lock holders and producers. The short one keeps requests in flight
// while servers restart, and the long one makes a long hold cheap.
const busyPaceMS, quietPaceMS = 25, 1000

// keysKeptFor is a little less than the time for which the manual promises to keep idempotency keys.
const keysKeptFor = 9 * time.Minute

// TestUpgradeHoldRollbackRaise takes a source and its standby through all of docs/upgrade.md. The
// latest release's clients run throughout, and today's join them whenever all servers are upgraded.
// No write, lock or job may be lost or repeated, and the standby must end equal to the source.
func TestUpgradeHoldRollbackRaise(t *testing.T) {
	old, current := releases.Binaries(t, releases.Latest), today(t)
	oldLoad, currentLoad := buildProgram(t, releases.Latest, "load"), buildProgram(t, thisSource, "load")
	coxswain := filepath.Join(current, "coxswain")
	ctx, cancel := context.WithTimeout(t.Context(), *holdFor+10*time.Minute)
	defer cancel()
	r := &rehearsal{
		t: t, ctx: ctx, resources: t.TempDir(), began: time.Now(), checkpoints: map[string]time.Time{},
		source:  startAtLevel(ctx, t, releases.Latest, 3, floorLevel),
		standby: startAtLevel(ctx, t, releases.Latest, 3, floorLevel),
	}
	defer r.logServersIfFailed()
	var err error
	r.client, err = client.Dial(ctx, client.Config{Servers: r.source.Addrs(), DisableRenewal: true})
	check(t, err)
	defer r.client.Detach()
	r.runMirror(old)
	r.addLoad(oldLoad)

	r.roll("upgrade", current)
	for _, cluster := range r.clusters() {
		run(t, "", coxswain, "members", "level", "hold", "--data-dir", cluster.DataDir(0))
	}
	r.runMirror(current)
	r.addLoad(currentLoad)
	r.hold(*holdFor)

	r.removeLoad()
	r.runMirror(old)
	r.roll("rollback", old)

	r.roll("second-upgrade", current)
	r.runMirror(current)
	r.addLoad(currentLoad)
	r.checkOnHold()
	for i, cluster := range r.clusters() {
		r.during("raise of the "+clusterNames[i], func() { check(t, raise(ctx, cluster, coxswain)) })
		r.awaitLevel(cluster, newestLevel)
		r.checkpoint("raised-" + clusterNames[i])
	}

	r.removeLoad()
	r.removeLoad()
	if left, err := recipes.NewQueue(r.client, "/shared/queue").Len(ctx); left != 0 || err != nil {
		t.Errorf("%d finished jobs are still in the queue (error: %v)", left, err)
	}
	for root, written := range r.checkpoints {
		if time.Since(written) < keysKeptFor {
			checkWritten(ctx, t, r.client, root)
		} else {
			checkReadyJob(ctx, t, r.client, root)
		}
	}
	t.Logf("the standby equals the source, with %d nodes", awaitMirrored(ctx, t, r.cox, r.source, r.standby, "/"))
	r.stopMirror()
	for _, cluster := range r.clusters() {
		checkLevel(ctx, t, cluster, newestLevel)
	}
}

// A rehearsal is a source and its standby under load.
type rehearsal struct {
	t               *testing.T
	ctx             context.Context
	began           time.Time
	source, standby *process.Cluster
	client          *client.Client       // of the source
	checkpoints     map[string]time.Time // when writeEveryKind began, by root

	cox    string // the program that runs the mirror
	mirror *exec.Cmd

	users     users
	resources string // the directory in which the loads check their lock and jobs
}

var clusterNames = []string{"source", "standby"}

func (r *rehearsal) clusters() []*process.Cluster { return []*process.Cluster{r.source, r.standby} }

func (r *rehearsal) logServersIfFailed() {
	if !r.t.Failed() {
		return
	}
	for i, cluster := range r.clusters() {
		for server := range cluster.Len() {
			r.t.Logf("the %s's server %d:\n%s", clusterNames[i], server+1, cluster.LogTail(server))
		}
	}
}

// runMirror replaces the mirror, if any, with that of the cox in the directory programs.
func (r *rehearsal) runMirror(programs string) {
	if r.mirror != nil {
		r.stopMirror()
	}
	r.cox = filepath.Join(programs, "cox")
	mirror := coxCommand(r.ctx, r.cox, r.standby, "mirror", "run", "/", "--from", strings.Join(r.source.Addrs(), ","), "--both-ways")
	mirror.Stderr = r.t.Output()
	check(r.t, mirror.Start())
	r.t.Cleanup(func() { _ = mirror.Wait() }) // it was killed
	r.mirror = mirror
}

func (r *rehearsal) stopMirror() {
	check(r.t, r.mirror.Process.Kill())
	if err := r.mirror.Wait(); r.mirror.ProcessState.Exited() {
		r.t.Fatalf("the mirror had exited by itself: %v", err)
	}
}

// addLoad starts program, a build of command load.
func (r *rehearsal) addLoad(program string) {
	l := connectUsers(r.ctx, r.t, r.source, 3, program)[0]
	l.do("pace", busyPaceMS)
	l.do("start-recipes", r.resources)
	r.users = append(r.users, l)
}

// removeLoad stops the load that was added last, once its jobs are finished.
func (r *rehearsal) removeLoad() {
	last := len(r.users) - 1
	r.t.Logf("a load stops: %s", r.users[last].do("stop-recipes"))
	r.users[last:].close()
	r.users = r.users[:last]
}

// during is like users.during, but also requires the lock and the queue to work after the change.
func (r *rehearsal) during(name string, change func()) {
	r.t.Helper()
	name = fmt.Sprintf("%v, %s", time.Since(r.began).Round(time.Second), name)
	var progress []string
	r.users.during(name, func() {
		change()
		for _, l := range r.users {
			progress = append(progress, l.do("await-recipes"))
		}
	})
	r.t.Logf("%s: %s", name, strings.Join(progress, "; "))
}

// roll restarts each server with the coxswain in the directory programs.
func (r *rehearsal) roll(name, programs string) {
	for i, cluster := range r.clusters() {
		for server := range cluster.Len() {
			r.during(fmt.Sprintf("%s of the %s's server %d", name, clusterNames[i], server+1), func() {
				check(r.t, replace(r.ctx, cluster, server, filepath.Join(programs, "coxswain")))
			})
		}
		r.awaitLevel(cluster, floorLevel)
	}
	r.checkpoint(name)
}

// hold lets the load run quietly for d, and checks the clusters every minute.
func (r *rehearsal) hold(d time.Duration) {
	setPace := func(ms int) {
		for _, l := range r.users {
			l.do("pace", ms)
		}
	}
	setPace(quietPaceMS)
	for end := time.Now().Add(d); time.Now().Before(end); {
		r.during("hold", func() { check(r.t, sleep.For(r.ctx, min(time.Minute, time.Until(end)))) })
		r.checkOnHold()
	}
	setPace(busyPaceMS)
	r.checkpoint("hold")
}

func (r *rehearsal) checkOnHold() {
	for _, cluster := range r.clusters() {
		awaitStatus(r.ctx, r.t, r.cox, cluster, "is on hold")
		r.awaitLevel(cluster, floorLevel)
	}
}

// awaitLevel waits until every server is at a level. Unlike checkLevel, it needs no moment without
// writes.
func (r *rehearsal) awaitLevel(cluster *process.Cluster, want uint64) {
	for i := range cluster.Len() {
		testkit.Eventually(r.t, fmt.Sprintf("server %d to be at level %d", i+1, want), func() bool {
			status, err := cluster.Status(r.ctx, i)
			return err == nil && status.Level == want
		})
	}
}

// checkpoint writes data that must survive all later steps, and waits until the standby has it.
func (r *rehearsal) checkpoint(name string) {
	root := "/" + name
	r.checkpoints[root] = time.Now()
	writeEveryKind(r.ctx, r.t, r.client, root)
	awaitMirrored(r.ctx, r.t, r.cox, r.source, r.standby, root)
}
