package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/rs/zerolog"
	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/znode"
)

func TestRestoreReplacesStoppedServersData(t *testing.T) {
	s := startProcess(t)
	backups := filepath.Join(s.dir, "backups") // as with the service unit
	if err := os.Mkdir(backups, 0o700); err != nil {
		t.Fatal(err)
	}
	expect := func(want int, message string, args ...string) {
		t.Helper()
		if status, text := runProgram(t, append(args, "--data-dir", s.dir)...); status != want || !strings.Contains(text, message) {
			t.Fatalf("%v: status %d, %s", args, status, text)
		}
	}
	older := filepath.Join(backups, "coxswain-20260101T000000Z-server-9.backup")
	if err := os.WriteFile(older, []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	expect(0, "", "backup", filepath.Join(backups, "coxswain-20260102T000000Z-server-1.backup"))
	if status, text := runProgram(t, "backup", "inspect", backups); status != 0 || !strings.Contains(text, "server-1.backup  cluster ") {
		t.Errorf("backup inspect: status %d, %s", status, text)
	}
	expectProgram(t, 0, "can be restored", "backup", "verify", backups)
	expect(1, "another coxswain is running", "restore", backups, "--replace")
	s.signal(t, syscall.SIGTERM)
	if err := s.cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	expect(2, "--sequence-gap takes a number", "restore", backups, "--replace", "--sequence-gap", "1000000001")
	expect(1, "no scheduled backup", "restore", t.TempDir(), "--replace")
	expect(1, "not a coxswain backup", "restore", older, "--replace")
	expect(1, "already contains data; add --replace", "restore", backups)
	expect(0, "for server 2", "restore", backups, "--replace", "--id", "2")
	kept, _ := filepath.Glob(s.dir + "/until-*")
	if len(kept) != 1 {
		t.Fatalf("the old data is in %v", kept)
	}
	if id, err := consensus.StoredID(kept[0]); id != 1 {
		t.Errorf("the old data belongs to server %d: %v", id, err)
	}
	expectProgram(t, 0, "sequence numbers are unchanged", "restore", backups, "--data-dir", t.TempDir())
	expectProgram(t, 0, "sequence numbers skip 7 values", "restore", backups, "--data-dir", t.TempDir(), "--sequence-gap", "7")
}

func TestRestoreKeepsDataWhileItWaitsForInput(t *testing.T) {
	s, pipe := startProcess(t), filepath.Join(t.TempDir(), "pipe")
	s.signal(t, syscall.SIGTERM)
	if err := errors.Join(s.cmd.Wait(), syscall.Mkfifo(pipe, 0o600)); err != nil {
		t.Fatal(err)
	}
	restore := launch(t, s.dir, "restore", pipe, "--replace", "--data-dir", s.dir)
	input, err := os.OpenFile(pipe, os.O_WRONLY, 0) // blocks until restore has opened it
	if err != nil {
		t.Fatal(err)
	}
	defer input.Close()
	restore.signal(t, syscall.SIGKILL)
	_ = restore.cmd.Wait() // killed
	if id, err := consensus.StoredID(s.dir); id != 1 {
		t.Errorf("the data directory belongs to server %d: %v", id, err)
	}
}

// stoppedWithBackup returns the data directory of a stopped server, and its backup.
func stoppedWithBackup(t *testing.T) (dir, file string) {
	t.Helper()
	s, file := startProcess(t), filepath.Join(t.TempDir(), "app.backup")
	expectProgram(t, 0, "", "backup", file, "--data-dir", s.dir)
	s.stop(t)
	return s.dir, file
}

func (s *started) stop(t *testing.T) {
	t.Helper()
	s.signal(t, syscall.SIGTERM)
	if err := s.cmd.Wait(); err != nil {
		t.Fatal(err)
	}
}

func expectProgram(t *testing.T, want int, message string, args ...string) {
	t.Helper()
	if status, text := runProgram(t, args...); status != want || !strings.Contains(text, message) {
		t.Fatalf("%v: status %d, %s", args, status, text)
	}
}

func freeAddrs(t *testing.T, n int) []string {
	t.Helper()
	addrs, err := ports.Free(n)
	if err != nil {
		t.Fatal(err)
	}
	return addrs
}

func TestRestoredMembersMustMatchSettings(t *testing.T) {
	t.Parallel()
	_, file := stoppedWithBackup(t)
	raft, dir := freeAddrs(t, 2), filepath.Join(t.TempDir(), "data")
	members := fmt.Sprintf("1=%s,2=%s", raft[0], raft[1])
	expectProgram(t, 0, "It is the only member", "restore", file, "--data-dir", dir, "--raft-addr", raft[0])
	settings := []string{"--data-dir", dir, "--raft-addr", raft[0], "--client-addr", "127.0.0.1:0", "--admin-addr", "off"}
	for _, command := range []string{"check", "serve"} {
		expectProgram(t, 1, "would form separate clusters", append([]string{command, "--members", members}, settings...)...)
	}
	expectProgram(t, 1, "is set to --join", append([]string{"serve", "--join"}, settings...)...)
	expectProgram(t, 0, "", "restore", file, "--replace", "--data-dir", dir, "--members", "1="+raft[0])
	startCommand(t, dir, append([]string{"serve", "--join"}, settings...)...).stop(t) // as every pod with data does

	config := filepath.Join(t.TempDir(), "coxswain.yaml")
	if err := os.WriteFile(config, fmt.Appendf(nil, "id: 2\nmembers: %s\ndata-dir: %s\n", members, dir), 0o600); err != nil {
		t.Fatal(err)
	}
	expectProgram(t, 0, "The members are "+members, "restore", file, "--replace", "--config", config)
	if id, err := consensus.StoredID(dir); id != 2 {
		t.Errorf("the directory belongs to server %d: %v", id, err)
	}
}

func TestSoleFoundersDoNotServeAsOneCluster(t *testing.T) {
	t.Parallel()
	raft, dirs := freeAddrs(t, 2), []string{t.TempDir(), t.TempDir()}
	members := fmt.Sprintf("1=%s,2=%s", raft[0], raft[1])
	serve := func(i int, more ...string) []string {
		return append([]string{"serve", "--id", fmt.Sprint(i + 1), "--data-dir", dirs[i], "--raft-addr", raft[i],
			"--client-addr", "127.0.0.1:0", "--admin-addr", "off"}, more...)
	}
	for i, dir := range dirs {
		startCommand(t, dir, serve(i)...).stop(t)
	}
	startCommand(t, dirs[0], serve(0, "--members", members)...) // it may be about to add server 2
	expectProgram(t, 1, "each started as a cluster of one", serve(1, "--members", members)...)
}

func TestForeignDataDoesNotServeAsMember(t *testing.T) {
	t.Parallel()
	servers, raft := startPair(t)
	foreign := t.TempDir()
	run := func(command, dir, addr string, more ...string) []string {
		return append([]string{command, "--id", "2", "--data-dir", dir, "--raft-addr", addr, "--client-addr", "127.0.0.1:0", "--admin-addr", "off"}, more...)
	}
	own, members := freeAddrs(t, 1)[0], fmt.Sprintf("--members=1=%s,2=%s", raft[0], raft[1])
	startCommand(t, foreign, run("serve", foreign, own, "--members=2="+own)...).stop(t)
	// A stale list may name a server that has since become part of another cluster.
	startCommand(t, foreign, run("serve", foreign, own, fmt.Sprintf("--members=1=%s,2=%s", raft[0], own))...).stop(t)
	servers[1].stop(t)

	const question = "is this the right --data-dir?"
	expectProgram(t, 1, question, run("check", foreign, raft[1], members)...)
	expectProgram(t, 1, question, run("serve", foreign, raft[1], members)...)
	expectProgram(t, 0, "", "members", "update", "2", raft[1], "--data-dir", foreign)
	expectProgram(t, 0, question, run("check", foreign, raft[1], members)...)
	expectProgram(t, 1, question+" Server 1 is running in another cluster", run("serve", foreign, raft[1], members)...)
	startCommand(t, servers[1].dir, run("serve", servers[1].dir, raft[1], members)...)
}

func TestOneMemberDoesNotLeaveItsRunningCluster(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	_, file := stoppedWithBackup(t)
	raft, dirs := freeAddrs(t, 2), []string{t.TempDir(), t.TempDir()}
	members := fmt.Sprintf("1=%s,2=%s", raft[0], raft[1])
	place := func(i int) []string {
		return []string{"--id", fmt.Sprint(i + 1), "--data-dir", dirs[i], "--raft-addr", raft[i]}
	}
	serve := func(i int, more ...string) []string {
		return slices.Concat([]string{"serve", "--client-addr", "127.0.0.1:0", "--admin-addr", "off"}, place(i), more)
	}
	restore := func(more ...string) []string {
		return slices.Concat([]string{"restore", file, "--replace"}, place(1), more)
	}
	launch(t, dirs[0], serve(0, "--members", members)...)
	startCommand(t, dirs[1], serve(1, "--members", members)...).stop(t)

	expectProgram(t, 1, "there would be two clusters", restore()...)
	expectProgram(t, 0, "", restore("--members", members, "--zxid-above", "0")...)
	expectProgram(t, 1, "server 2 was restored from a backup, but server 1", serve(1, "--members", members)...)
	expectProgram(t, 0, "It is the only member", restore("--force")...)
}

// It is not parallel, because it changes the packaged paths.
func TestRestoreReadsPackagedConfig(t *testing.T) {
	defer func(dir, file string) { packagedDataDir, packagedConfig = dir, file }(packagedDataDir, packagedConfig)
	packagedDataDir, packagedConfig = t.TempDir(), filepath.Join(t.TempDir(), "coxswain.yaml")
	const listed, packaged = "id: 2\nmembers: 1=127.0.0.1:7001,2=127.0.0.1:7002\n", "server 2 of 2 at 127.0.0.1:7002 in true"
	for _, c := range []struct {
		settings string
		args     []string
		want     string
	}{
		{listed, []string{"--data-dir", packagedDataDir + "/"}, packaged},
		{listed, []string{"--config", packagedConfig}, packaged},
		{listed, []string{"--data-dir", t.TempDir()}, "server 1 of 0 at 127.0.0.1:7182 in false"},
		{listed, []string{"--data-dir", packagedDataDir, "--raft-addr", "127.0.0.1:7003"}, "server 1 of 0 at 127.0.0.1:7003 in true"},
		{"id: 2\njoin: true\n", []string{"--data-dir", packagedDataDir}, "server 2 of 0 at 127.0.0.1:7182 in true"},
	} {
		if err := os.WriteFile(packagedConfig, []byte(c.settings), 0o600); err != nil {
			t.Fatal(err)
		}
		var got string
		command := restoreCommand(nil)
		command.Action = func(c *cli.Context) error {
			o, err := localOptions(c)
			if err != nil {
				return err
			}
			config := restoreConfig(c, o)
			got = fmt.Sprintf("server %d of %d at %s in %t", config.ID, len(config.Members), config.RaftAddr, filepath.Clean(config.DataDir) == packagedDataDir)
			return nil
		}
		if err := (&cli.App{Commands: []*cli.Command{command}}).Run(append([]string{"coxswain", "restore"}, c.args...)); err != nil {
			got = err.Error()
		}
		if !strings.HasSuffix(got, c.want) {
			t.Errorf("%v: got %s, want %s", c.args, got, c.want)
		}
	}
}

// Scripts find the old data by its name or on the last line, and roll back by renaming it.
func TestRestoreRenamesDirectoryWithoutOtherFiles(t *testing.T) {
	t.Parallel()
	dir, file := stoppedWithBackup(t)
	expectProgram(t, 1, "", "restore", file, "--replace", "--data-dir", dir, "--id", "3", "--members", "1=127.0.0.1:1,2=127.0.0.1:2")
	status, text := runProgram(t, "restore", file, "--replace", "--data-dir", dir, "--id", "2")
	old, _ := filepath.Glob(dir + ".until-*")
	if status != 0 || len(old) != 1 || !strings.HasSuffix(text, old[0]+".\n") {
		t.Fatalf("status %d, old data in %v: %s", status, old, text)
	}
	if id, err := consensus.StoredID(old[0]); id != 1 {
		t.Errorf("the old data belongs to server %d: %v", id, err)
	}
}

func TestRestoreKeepsLinkAndOtherFiles(t *testing.T) {
	t.Parallel()
	dir, file := stoppedWithBackup(t)
	link, kept := filepath.Join(t.TempDir(), "link"), filepath.Join(dir, "app.backup")
	if err := errors.Join(os.Symlink(dir, link), os.Rename(file, kept)); err != nil {
		t.Fatal(err)
	}
	expectProgram(t, 1, "", "restore", kept, "--replace", "--data-dir", link, "--id", "3", "--members", "1=127.0.0.1:1,2=127.0.0.1:2")
	if id, err := consensus.StoredID(dir); id != 1 {
		t.Fatalf("after a failed restore, the directory belongs to server %d: %v", id, err)
	}
	expectProgram(t, 0, "The previous data is in "+link+"/until-", "restore", kept, "--replace", "--data-dir", link, "--id", "2")
	if id, err := consensus.StoredID(dir); id != 2 || !exists(kept) {
		t.Errorf("the link's target belongs to server %d (%v), and has the backup: %v", id, err, exists(kept))
	}
	old, _ := filepath.Glob(filepath.Join(dir, "until-*"))
	if len(old) != 1 || !exists(filepath.Join(old[0], "raft")) {
		t.Errorf("the old data is in %v", old)
	}
}

func TestRestoreAsRootKeepsOwner(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	t.Parallel()
	const owner = 4242
	dir, file := stoppedWithBackup(t)
	if err := os.Chown(dir, owner, owner); err != nil {
		t.Fatal(err)
	}
	expectProgram(t, 0, "", "restore", file, "--replace", "--data-dir", dir)
	err := filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		stat, statErr := statOf(name)
		if statErr == nil && stat.Uid != owner {
			t.Errorf("%s belongs to user %d", name, stat.Uid)
		}
		return errors.Join(err, statErr)
	})
	if err != nil {
		t.Fatal(err)
	}

	// A parent's owner says nothing about who runs the server.
	fresh := filepath.Join(dir, "fresh")
	expectProgram(t, 0, "", "restore", file, "--data-dir", fresh)
	if stat, err := statOf(fresh); err != nil || stat.Uid != 0 {
		t.Errorf("a new directory does not belong to root: %+v, %v", stat, err)
	}
}

func TestRestoreDoesNotLowerFences(t *testing.T) {
	t.Parallel()
	const high = 1 << 50
	dir, file := stoppedWithBackup(t)
	raft := freeAddrs(t, 1)[0]
	restore := []string{"restore", file, "--replace", "--data-dir", dir, "--raft-addr", raft}
	zxidAfterStart := func() znode.Zxid {
		startCommand(t, dir, "serve", "--data-dir", dir, "--raft-addr", raft).stop(t)
		stopped, err := server.OpenSurvivor(dir, zerolog.Nop())
		if err != nil {
			t.Fatal(err)
		}
		defer stopped.Close()
		return stopped.Zxid
	}
	expectProgram(t, 0, "", append(restore, "--zxid-above", fmt.Sprint(high))...)
	first := zxidAfterStart()
	expectProgram(t, 1, fmt.Sprintf("--zxid-above, such as %d", uint64(first)), append(restore, "--members", "1="+raft+",2=127.0.0.1:1")...)
	expectProgram(t, 0, "", restore...)
	second := zxidAfterStart()
	expectProgram(t, 0, "", append(restore, "--zxid-above", "0")...)
	if accepted := zxidAfterStart(); first <= high || second <= first || accepted >= high {
		t.Errorf("the zxids are %d, %d and %d", first, second, accepted)
	}
}

func TestRestoreRefusesOutdatedMembers(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	servers, raft := startPair(t)
	file, members := filepath.Join(t.TempDir(), "b"), fmt.Sprintf("1=%s,2=%s", raft[0], raft[1])
	expectProgram(t, 0, "", "backup", file, "--data-dir", servers[0].dir)
	for _, s := range servers {
		s.stop(t)
	}
	grown := writeConfig(t, "data-dir: "+servers[0].dir)
	expectProgram(t, 1, "add --members "+members, "restore", file, "--replace", "--config", grown)
	for i, firstStart := range []string{fmt.Sprintf("members: 1=%s,3=%s", raft[0], ports.One(t)), "join: true"} {
		config := writeConfig(t, fmt.Sprint("id: ", i+1), "data-dir: "+servers[i].dir, firstStart)
		expectProgram(t, 1, "add --members "+members, "restore", file, "--replace", "--config", config)
		expectProgram(t, 0, "", "restore", file, "--replace", "--config", config, "--members", members)
		servers[i] = launch(t, servers[i].dir, "serve", "--config", config, "--raft-addr", raft[i])
	}
	for _, s := range servers {
		s.await(t, "ready")
	}
	expectProgram(t, 1, "settings have join", "restore", file, "--config", writeConfig(t, "join: true"), "--data-dir", t.TempDir())
}
