package process_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
)

// madeUpHosts are names that exist in a test's network namespace only.
const madeUpHosts = `127.0.0.1 localhost
::1 localhost
127.0.0.11 a.example
127.0.0.12 b.example
127.0.0.13 c.example
127.0.0.14 d.example
::1 a6.example b6.example c6.example
`

const inNamespace = "TEST_IN_NAMESPACE"

// enterNamespace runs the test again in a network namespace with loopback only, and with madeUpHosts. It reports whether this process is in
// there.
func enterNamespace(t *testing.T) bool {
	t.Helper()
	if os.Getenv(inNamespace) != "" {
		return true
	}
	if testing.Short() {
		t.Skip("-short: needs root and namespaces; run make test-e2e")
	}
	if os.Geteuid() != 0 {
		t.Skip("a network namespace needs root")
	}
	dir := t.TempDir()
	hosts, services := filepath.Join(dir, "hosts"), filepath.Join(dir, "nsswitch.conf")
	if err := errors.Join(os.WriteFile(hosts, []byte(madeUpHosts), 0o644), os.WriteFile(services, []byte("hosts: files\n"), 0o644)); err != nil {
		t.Fatal(err)
	}
	prepare := `ip link set lo up && touch /etc/nsswitch.conf && mount --bind "$1" /etc/hosts && mount --bind "$2" /etc/nsswitch.conf && shift 2 && exec "$@"`
	cmd := exec.CommandContext(t.Context(), "unshare", "--net", "--mount", "sh", "-c", prepare, "sh", hosts, services,
		os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v", fmt.Sprintf("-test.short=%v", testing.Short()))
	cmd.Env = append(os.Environ(), inNamespace+"=1")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Logf("%s", out)
	return false
}

// Raft leaves a machine by TLS only. 192.0.2.1 would be another one, and in the network of this test there is none.
func TestAnotherMachineNeedsTLS(t *testing.T) {
	if !enterNamespace(t) {
		return
	}
	cluster := start(t, 1)
	refused(t, 1, "without TLS", "add", "2=192.0.2.1:7182", "--data-dir", cluster.DataDir(0))
	serve := exec.CommandContext(t.Context(), binaries.Path(t, "coxswain"), "serve", "--data-dir", t.TempDir(), "--client-addr", "127.0.0.1:0", "--admin-addr", "off", "--raft-addr", "192.0.2.1:7999")
	out, err := serve.CombinedOutput()
	if status := serve.ProcessState.ExitCode(); status != 1 || !strings.Contains(string(out), "TLS") {
		t.Errorf("a raft port beyond loopback: %v, exit status %d: %s", err, status, out)
	}
}

// A cluster moves from names to others under load, server by server, and then all at once to IPv6. Its servers listen on every interface,
// and show certificates for the names by which they are dialled.
func TestMoveServersToOtherHosts(t *testing.T) {
	if !enterNamespace(t) {
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	authority := certificates.NewAuthority(t, "servers")
	port := 7000
	at := func(host, every string) process.Place {
		port += 3
		files := authority.Issue(t, t.TempDir(), host)
		return process.Place{
			Client: fmt.Sprintf("127.0.0.1:%d", port), Admin: fmt.Sprintf("127.0.0.1:%d", port+1),
			Raft: fmt.Sprintf("%s:%d", every, port+2), Advertise: fmt.Sprintf("%s:%d", host, port+2),
			Through: []string{"env", "COXSWAIN_RAFT_CA=" + files.CA, "COXSWAIN_RAFT_CERT=" + files.Cert, "COXSWAIN_RAFT_KEY=" + files.Key},
		}
	}
	cluster, err := process.StartAt(ctx, binaries.Path(t, "coxswain"), t.TempDir(), []process.Place{at("a.example", "0.0.0.0"), at("b.example", "0.0.0.0"), at("c.example", "0.0.0.0")})
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	restart := func(i int) {
		t.Helper()
		if err := cluster.Run(i); err != nil {
			t.Fatal(err)
		}
		if err := cluster.WaitReady(ctx, i); err != nil {
			t.Fatal(err)
		}
	}
	c := dial(t, cluster.Addrs()...)
	defer c.Close(context.WithoutCancel(ctx))
	w := writers(t, ctx, c, cluster, 8)
	for i := range 3 {
		through, other := cluster.DataDir((i+1)%3), cluster.Addrs()[i]
		if err := cluster.Stop(i); err != nil {
			t.Fatal(err)
		}
		next := at([]string{"d.example", "a.example", "b.example"}[i], "0.0.0.0") // the host that the one before has left
		next.Client = other                                                       // clients know it
		cluster.Move(i, next)
		out := change(t, "update", fmt.Sprint(i+1), next.Advertise, "--data-dir", through)
		if want := fmt.Sprintf("the cluster expects server %d at %s: start it there\n", i+1, next.Advertise); out != want {
			t.Errorf("update prints %q, want %q", out, want)
		}
		restart(i)
		acknowledged(t, ctx, w, w.Acknowledged()+200)
		if list := change(t, "list", "--data-dir", through); !strings.Contains(list, next.Advertise) {
			t.Errorf("%s is not in the list:\n%s", next.Advertise, list)
		}
	}
	if err := w.Stop(ctx); err != nil {
		t.Fatal(err)
	}
	before, err := cluster.Agreed(ctx)
	if err != nil {
		t.Fatal(err)
	}

	update := []string{"update"}
	for i, host := range []string{"a6.example", "b6.example", "c6.example"} {
		if err := cluster.Stop(i); err != nil {
			t.Fatal(err)
		}
		next := at(host, "[::]")
		next.Client = cluster.Addrs()[i]
		cluster.Move(i, next)
		update = append(update, fmt.Sprint(i+1), next.Advertise)
	}
	for i := range 3 {
		if out := change(t, append(update, "--data-dir", cluster.DataDir(i))...); !strings.Contains(out, "server 3 at c6.example:") {
			t.Errorf("update prints %q", out)
		}
	}
	for i := range 3 {
		if err := cluster.Run(i); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 3 {
		if err := cluster.WaitReady(ctx, i); err != nil {
			t.Fatal(err)
		}
	}
	after, err := cluster.Agreed(ctx)
	if err != nil || after.Zxid < before.Zxid || after.Members["2"] != cluster.RaftAddr(1) {
		t.Errorf("%+v, %v", after, err)
	}
}
