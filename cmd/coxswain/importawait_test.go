package main

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/internal/test/support/zookeeperserver"
)

// writeZooCfg writes the configuration of a standalone server whose dataDir is root/zk.
func writeZooCfg(t *testing.T, root, addr, more string) (file string) {
	t.Helper()
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatal(err)
	}
	file = filepath.Join(root, "zoo.cfg")
	text := fmt.Sprintf("dataDir=%s/zk\nclientPortAddress=%s\nclientPort=%s\nadmin.enableServer=false\nextendedTypesEnabled=true\n", root, host, port)
	if err := os.WriteFile(file, []byte(text+more), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestZooKeeperPortsAwaitImport(t *testing.T) {
	free, err := ports.Free(5)
	if err != nil {
		t.Fatal(err)
	}
	native, plain, secure, root := free[0], free[1], free[2], t.TempDir()
	if err := os.CopyFS(filepath.Join(root, "zk"), os.DirFS(zooKeeperFiles)); err != nil {
		t.Fatal(err)
	}
	files := certificates.NewAuthority(t, "ca").Issue(t, t.TempDir(), "127.0.0.1")
	trust, err := client.LoadTLS(files.CA, "", "")
	if err != nil {
		t.Fatal(err)
	}
	flags := []string{
		"--zookeeper-config", writeZooCfg(t, root, plain, "ssl.clientAuth=none"), "--client-addr", native, "--raft-addr", free[3], "--etcd-addr", free[4],
		"--zookeeper-secure-addr", secure, "--zookeeper-tls-cert", files.Cert, "--zookeeper-tls-key", files.Key,
	}
	command := "import --from-zookeeper-dir " + root + "/zk --servers " + native
	expectAdvice := func(when string, want bool) {
		t.Helper()
		if _, out := runProgram(t, append([]string{"check"}, flags...)...); strings.Contains(out, "run coxswain "+command) != want {
			t.Errorf("%s, check prints:\n%s", when, out)
		}
	}
	expectServing := func(when string, want bool) {
		t.Helper()
		testkit.Eventually(t, "the cached status to be right "+when, func() bool {
			report, err := client.Health(t.Context(), client.Config{Servers: []string{native}})
			return err == nil && strings.Contains(fmt.Sprint(report.Problems), command) != want
		})
		expectAdvice(when, !want)
		if mode := zookeeperserver.Mode(net.DialTimeout, plain, time.Minute); (mode != "") != want {
			t.Errorf("%s, srvr reports mode %q", when, mode)
		}
		for name, dial := range map[string]func() (net.Conn, error){
			"plaintext": func() (net.Conn, error) { return net.Dial("tcp", plain) },
			"TLS":       func() (net.Conn, error) { return tls.Dial("tcp", secure, trust) },
		} {
			socket, err := dial()
			if err != nil {
				t.Fatal(err)
			}
			defer socket.Close()
			var c juteclient.Client
			if _, err := c.ConnectOn(socket); (err == nil) != want {
				t.Fatalf("%s, a %s client gets %v", when, name, err)
			}
			if !want {
				continue
			}
			if reply, err := c.Do(jute.Request{Op: jute.OpExists, Path: "/queue"}); err != nil || reply.Code != jute.CodeOK {
				t.Errorf("%s, a %s client reads %+v, %v", when, name, reply, err)
			}
		}
	}

	expectAdvice("before the first start", true)
	dir := filepath.Join(root, "coxswain-zk")
	s := launch(t, dir, append([]string{"serve"}, flags...)...)
	s.await(t, "ZooKeeper clients are rejected")
	s.await(t, "ready")
	early, err := client.Dial(t.Context(), client.Config{Servers: []string{native}})
	if err != nil {
		t.Fatal(err)
	}
	defer early.Detach()
	for _, op := range []client.Op{client.CreateOp("/locks/smoke", nil, client.ContainerParents()), client.IncrOp("/n", 1, client.OrCreate())} {
		if _, err := early.Multi(t.Context(), op); err == nil || !strings.Contains(err.Error(), "must be imported first") {
			t.Errorf("a write before the import got %v", err)
		}
	}
	if response, err := http.Post("http://"+free[4]+"/v3/kv/put", "application/json", strings.NewReader(`{"key":"YQ=="}`)); err != nil {
		t.Error(err)
	} else if body, _ := io.ReadAll(response.Body); response.Body.Close() != nil || !strings.Contains(string(body), "must be imported first") {
		t.Errorf("an etcd put before the import got %s", body)
	}
	expectServing("before the import", false)
	if _, out := runProgram(t, "import", "--from-etcd", plain, "--servers", native); !strings.Contains(out, "must be imported first") {
		t.Errorf("an import from etcd prints: %s", out)
	}
	if exit, out := runProgram(t, strings.Fields(command)...); exit != 0 {
		t.Fatal(out)
	}
	expectServing("after the import", true)
	s.signal(t, syscall.SIGTERM)
	if err := s.cmd.Wait(); err != nil {
		t.Fatal(err)
	}

	// Earlier releases put the data directory inside ZooKeeper's.
	if err := os.Rename(dir, filepath.Join(root, "zk", "coxswain")); err != nil {
		t.Fatal(err)
	}
	startCommand(t, dir, append([]string{"serve"}, flags...)...)
	expectServing("after a restart", true)
}
