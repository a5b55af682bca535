package main

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

func TestRecoverReportsWhatTLSPeersRespond(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	files := certificates.NewAuthority(t, "raft").Issue(t, t.TempDir(), "127.0.0.1")
	raft, dir := freeAddrs(t, 2), t.TempDir()
	config := writeConfig(t, "raft-ca: "+files.CA, "raft-cert: "+files.Cert, "raft-key: "+files.Key, fmt.Sprintf("members: 1=%s,2=%s", raft[0], raft[1]))
	serve := func(id int, dir string) *started {
		return launch(t, dir, "serve", "--config", config, "--id", fmt.Sprint(id), "--raft-addr", raft[id-1], "--data-dir", dir)
	}
	expect := func(status int, message string, flags ...string) {
		t.Helper()
		expectProgram(t, status, message, append([]string{"members", "recover", "--data-dir", dir}, flags...)...)
	}
	survivor, peer := serve(1, dir), serve(2, t.TempDir())
	survivor.await(t, "ready")
	survivor.stop(t)
	expect(1, "has a majority with this server and the running ones (2)", "--yes")
	missing := filepath.Join(t.TempDir(), "missing.yaml")
	expect(1, "has a majority with this server and the running ones (2)", "--yes", "--config", missing)
	expectProgram(t, 2, "missing.yaml", "members", "recover", "--config", missing)
	peer.stop(t)
	expect(1, "no connection (connection refused)")
	serve(2, t.TempDir()).await(t, "waiting")
	expect(1, "waiting at its first start")
	if err := os.Remove(filepath.Join(dir, peerTLSName)); err != nil { // as if an older release had run
		t.Fatal(err)
	}
	expect(1, "cannot tell whether a majority is running", "--yes")
	expect(0, "is a cluster of its own", "--yes", "--config", config)
}

func TestMembersAddRecognizesClientPort(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	dir, clients := t.TempDir(), freeAddrs(t, 1)[0]
	startCommand(t, dir, "serve", "--data-dir", dir, "--client-addr", clients)
	expectProgram(t, 1, "not its client address", "members", "add", "2="+clients, "--data-dir", dir)
}
