package contract

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// A disaster replaces the cluster at the clients' addresses by an earlier copy of its data.
type disaster struct {
	*testing.T
	deployment  *Deployment
	operator    *client.Client
	places      []process.Place // the clients', and the spare's
	live, spare *process.Cluster
}

// breaks lists the kinds of break in history. Each copies the data, and calls lose for the writes
// that the copy will lack.
var breaks = map[string]func(d *disaster, lose func()){
	"restore": func(d *disaster, lose func()) {
		file := d.backUp()
		lose()
		d.ok(d.live.Kill(0))
		d.run("coxswain", "restore", file, "--replace", "--data-dir", d.live.DataDir(0), "--id", "1", "--raft-addr", d.live.RaftAddr(0))
		d.start(d.live)
	},
	"recovery": func(d *disaster, lose func()) {
		d.addLostMember()
		survivor := filepath.Join(d.TempDir(), "survivor")
		d.ok(d.live.Pause(0))
		d.ok(exec.Command("cp", "-a", d.live.DataDir(0), survivor).Run())
		d.ok(d.live.Resume(0))
		lose()
		d.ok(d.live.Kill(0))
		d.ok(os.RemoveAll(d.live.DataDir(0)))
		d.ok(os.Rename(survivor, d.live.DataDir(0)))
		d.run("coxswain", "members", "recover", "--yes", "--data-dir", d.live.DataDir(0))
		d.start(d.live)
	},
	"import":    fromZooKeeper((*disaster).importNodes),
	"take-over": fromZooKeeper((*disaster).takeOverNodes),
	"promotion": func(d *disaster, lose func()) {
		d.startSpare()
		d.copyUsers()
		d.failOver(lose)
		d.redirect()
	},
	// The clients miss the failover, and find their old cluster again, with their sessions.
	"fail-back": func(d *disaster, lose func()) {
		d.startSpare()
		d.copyUsers()
		d.failOver(lose)
		d.live, d.spare = d.spare, d.live
		d.failOver(func() {})
		d.live, d.spare = d.spare, d.live
	},
}

// A crossing has made the writes that survive a break. It makes those that are lost, and returns
// its checks for afterwards.
type crossing func() (check func())

// eachBreak takes the crossings through every kind of break, each on clusters of its own.
func eachBreak(t *testing.T, prepare func(*disaster) []crossing) {
	for name, happen := range breaks {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDisaster(t)
			crossings := prepare(d)
			var checks []func()
			happen(d, func() {
				for _, lose := range crossings {
					checks = append(checks, lose())
				}
			})
			d.awaitSession(d.operator)
			for _, check := range checks {
				check()
			}
		})
	}
}

func newDisaster(t *testing.T) *disaster {
	binaries.Use(t)
	d := &disaster{T: t}
	var err error
	d.places, err = process.Loopback(2)
	d.ok(err)
	d.deployment, err = NewDeployment(filepath.Join(*binDir, "cox"), t.TempDir(), d.places)
	d.ok(err)
	d.deployment.Endpoints = d.deployment.Endpoints[:1]
	d.ok(d.deployment.write("password", []byte(d.deployment.password)))
	d.live = d.newCluster(d.places[0])
	d.ok(d.deployment.Secure(t.Context(), d.live))
	d.operator = d.dial(d.live)
	return d
}

func (d *disaster) ok(err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

func (d *disaster) newCluster(at process.Place) *process.Cluster {
	c, err := process.StartAt(d.Context(), filepath.Join(*binDir, "coxswain"), d.TempDir(), []process.Place{at})
	d.ok(err)
	d.Cleanup(func() { c.Close() })
	testkit.Eventually(d, "the newest level", func() bool {
		status, err := c.Status(d.Context(), 0)
		return err == nil && status.Level == uint64(state.LevelNewest)
	})
	return c
}

func (d *disaster) startSpare() { d.spare = d.newCluster(d.places[1]) }

// addLostMember adds an observer and kills it, because a sole member needs no recovery.
func (d *disaster) addLostMember() {
	place := d.places[1]
	args := slices.Concat(place.Through, []string{
		filepath.Join(*binDir, "coxswain"), "serve", "--join", "--id", "2", "--data-dir", d.TempDir(),
		"--client-addr", place.Client, "--raft-addr", place.Raft, "--admin-addr", "off", "--allow-anonymous",
	})
	ctx, kill := context.WithCancel(d.Context())
	member := exec.CommandContext(ctx, args[0], args[1:]...)
	defer member.Wait()
	defer kill()
	d.ok(member.Start())
	testkit.Eventually(d, "the new member", func() bool {
		conn, err := net.Dial("tcp", place.Raft)
		return err == nil && conn.Close() == nil
	})
	d.run("coxswain", "members", "add", "--observer", "--data-dir", d.live.DataDir(0), "2="+place.Raft)
}

func (d *disaster) start(c *process.Cluster) {
	d.ok(c.Run(0))
	d.ok(c.WaitReady(d.Context(), 0))
}

// dial returns a client of the super user that replaces its session.
func (d *disaster) dial(at *process.Cluster) *client.Client {
	c, err := client.Dial(d.Context(), client.Config{
		Servers: at.Addrs(), TLS: d.deployment.tls, User: "root", Password: client.NewSecret(d.deployment.password),
		SessionTimeout: long, Renew: true,
	})
	d.ok(err)
	d.Cleanup(func() { _ = c.Close(d.Context()) }) // ctx is done: this only frees local resources
	return c
}

func (d *disaster) awaitSession(c *client.Client) {
	ctx, cancel := context.WithTimeout(d.Context(), long)
	defer cancel()
	testkit.Eventually(d, "a session", func() bool { return c.Sync(ctx) == nil })
}

func (d *disaster) run(program string, args ...string) string {
	d.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(d.Context(), filepath.Join(*binDir, program), args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		d.Fatalf("%s %q: %v: %s", program, args, err, &stderr)
	}
	return string(out)
}

func (d *disaster) cox(at *process.Cluster, args ...string) string {
	d.Helper()
	return d.run("cox", slices.Concat([]string{"--timeout=1m", "-s", at.Addrs()[0]}, d.login("--"), args)...)
}

func (d *disaster) login(prefix string) []string {
	return []string{prefix + "ca", d.deployment.file("tls-ca"), prefix + "user", "root", prefix + "password-file", d.deployment.file("password")}
}

func (d *disaster) backUp() string {
	file := filepath.Join(d.TempDir(), "backup")
	d.run("coxswain", "backup", file, "--data-dir", d.live.DataDir(0))
	return file
}

func (d *disaster) copyUsers() {
	d.cox(d.spare, append([]string{"access", "copy", "--from", d.live.Addrs()[0]}, d.login("--from-")...)...)
}

// failOver copies the data to the spare, which takes one batch, and promotes it after lose.
func (d *disaster) failOver(lose func()) {
	d.cox(d.spare, append([]string{"mirror", "reset", "/", "--force", "--from", d.live.Addrs()[0]}, d.login("--from-")...)...)
	lose()
	d.cox(d.spare, "mirror", "promote", "/", "--rehearsal") // some cases leave the source running
}

// redirect gives the clients' addresses to the spare.
func (d *disaster) redirect() {
	d.ok(d.live.Kill(0))
	d.ok(d.spare.Kill(0))
	place := d.places[0]
	place.Raft = d.places[1].Raft
	d.spare.Move(0, place)
	d.start(d.spare)
	d.live, d.spare = d.spare, nil
}
