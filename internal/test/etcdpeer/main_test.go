//go:build interop

package etcdpeer

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
)

func TestMain(m *testing.M) {
	binaries.Prebuild("cmd/coxswain", "cmd/cox")
	defer binaries.Remove()
	m.Run()
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// startCoxswain starts three servers and returns the addresses of their etcd ports.
func startCoxswain(t testing.TB, flags ...string) (*process.Cluster, []string) {
	places, addrs := must(process.Loopback(3)), must(ports.Free(3))
	for i := range places {
		places[i].Through = []string{"env", "COXSWAIN_ETCD_ADDR=" + addrs[i]}
	}
	cluster := must(process.StartAt(t.Context(), binaries.Path(t, "coxswain"), t.TempDir(), places, flags...))
	t.Cleanup(func() { cluster.Close() })
	return cluster, addrs
}

// startEtcd starts n servers of the etcd that bench/peers pins, and returns their addresses.
func startEtcd(t testing.TB, n int, flags ...string) []string {
	return startEtcdCluster(t, n, flags...).addrs
}

// etcdCluster implements [servers] for etcd.
type etcdCluster struct {
	t        testing.TB
	addrs    []string
	commands []*exec.Cmd
}

func (c *etcdCluster) Pause(i int) error  { return c.commands[i].Process.Signal(syscall.SIGSTOP) }
func (c *etcdCluster) Resume(i int) error { return c.commands[i].Process.Signal(syscall.SIGCONT) }
func (c *etcdCluster) Kill(i int) error   { return c.terminate(i, syscall.SIGKILL) }
func (c *etcdCluster) Stop(i int) error   { return c.terminate(i, syscall.SIGTERM) }

func (c *etcdCluster) terminate(i int, signal os.Signal) error {
	err := c.commands[i].Process.Signal(signal)
	_ = c.commands[i].Wait() // it reports the signal
	return err
}

func (c *etcdCluster) Run(i int) error {
	c.commands[i] = exec.Command(c.commands[i].Path, c.commands[i].Args[1:]...)
	start(c.t, c.commands[i])
	return nil
}

// buildEtcd returns the path of the etcd server that bench/peers pins.
func buildEtcd(t testing.TB) string {
	binary := filepath.Join(t.TempDir(), "etcd")
	// Unlike go build, go run caches the executable, so the tests share one link step.
	build := exec.Command("go", "run", "-exec", `sh -c 'cp "$0" "$DESTINATION"'`, "go.etcd.io/etcd/server/v3")
	build.Dir, build.Env = "../../../bench/peers/etcd", append(os.Environ(), "DESTINATION="+binary)
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building etcd: %v\n%s", err, output)
	}
	return binary
}

func startEtcdCluster(t testing.TB, n int, flags ...string) *etcdCluster {
	binary, dir, addrs := buildEtcd(t), t.TempDir(), must(ports.Free(2*n))
	c := &etcdCluster{t: t, addrs: addrs[:n]}
	var members []string
	for i, peer := range addrs[n:] {
		members = append(members, strconv.Itoa(i)+"=http://"+peer)
	}
	for i := range n {
		client, peer := "http://"+addrs[i], "http://"+addrs[n+i]
		c.commands = append(c.commands, exec.Command(binary, slices.Concat([]string{
			"--name", strconv.Itoa(i), "--data-dir", filepath.Join(dir, strconv.Itoa(i)), "--log-level", "fatal",
			"--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer,
			"--initial-advertise-peer-urls", peer, "--initial-cluster", strings.Join(members, ","),
		}, flags)...))
		start(t, c.commands[i])
	}
	for _, addr := range addrs[:n] {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		must(dial(t, addr).Get(ctx, "ready"))
		cancel()
	}
	return c
}

// start runs a program until the test ends.
func start(t testing.TB, cmd *exec.Cmd) {
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have exited
		_ = cmd.Wait()
	})
}

func dial(t testing.TB, addrs ...string) *clientv3.Client {
	c := must(clientv3.New(clientv3.Config{Endpoints: addrs, Logger: zap.NewNop()}))
	t.Cleanup(func() { c.Close() })
	return c
}
