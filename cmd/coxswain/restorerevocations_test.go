package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// A restoreSite is a server whose data a test backs up, changes and restores.
type restoreSite struct {
	*testing.T
	cluster *servertest.Cluster
	root    *client.Client
	dir     string
}

func startRestoreSite(t *testing.T) *restoreSite {
	s := &restoreSite{T: t}
	super := filepath.Join(t.TempDir(), "super")
	s.must(os.WriteFile(super, []byte("root:rootpass\n"), 0o600))
	s.cluster = servertest.Start(t, 1, func(c *server.Config) { c.SuperUserFile, s.dir = super, c.DataDir })
	s.root = s.cluster.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("rootpass") })
	return s
}

func (s *restoreSite) must(errs ...error) {
	s.Helper()
	for _, err := range errs {
		if err != nil {
			s.Fatal(err)
		}
	}
}

func (s *restoreSite) backUp() string {
	file, err := os.Create(filepath.Join(s.TempDir(), "backup"))
	s.must(err)
	s.must(s.cluster.Server(0).Backup(s.Context(), file), file.Close())
	return file.Name()
}

func TestRestoreKeepsRevocations(t *testing.T) {
	t.Parallel()
	s, ctx := startRestoreSite(t), t.Context()
	users, roles := admin.UsersOf(s.root), admin.RolesOf(s.root)
	token := func(name string, lifetime time.Duration) error {
		_, err := users.NewToken(ctx, "web", name, lifetime)
		return err
	}
	s.must(roles.Put(ctx, "app", access.Grant{Perms: access.Read | access.Write, Pattern: "/a,b"}),
		users.Put(ctx, "web", "app"), users.Put(ctx, "gone"), token("leaked", time.Hour), token("kept", time.Hour))
	namespaces := admin.NamespacesOf(s.root)
	s.must(namespaces.Create(ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: "pay"}}))
	early := s.backUp()
	s.must(namespaces.Delete(ctx, "pay"))
	s.must(roles.Put(ctx, "app", access.Grant{Perms: access.Read, Pattern: "/a,b"}), users.Delete(ctx, "gone"),
		users.DeleteToken(ctx, "web", "leaked"), token("new", time.Hour), admin.Require(ctx, s.root, true))
	late := s.backUp()
	s.must(s.root.Close(ctx))
	s.cluster.Stop(0)
	old, err := server.OpenSurvivor(s.dir, zerolog.Nop())
	s.must(err)
	oldRights := old.Rights()
	s.must(old.Close())

	const listed = "anonymous access,role app w /a%2Cb,user gone,user web token leaked"
	for _, test := range []struct {
		file    string
		flags   []string
		status  int
		message string
		revived []string
	}{
		{early, nil, 1, "--revoke '" + listed + "'", nil},
		{early, []string{"--revoke", "user gone"}, 1, "user web token leaked", nil},
		{early, []string{"--revoke", listed + ",user typo"}, 1, `no right named "user typo"`, nil},
		{early, []string{"--revoke", "all", "--revive", "all"}, 2, "the same right", nil},
		{early, []string{"--revoke", listed}, 0, "stay revoked: anonymous access, ", nil},
		{early, []string{"--revoke", "all", "--revive", "user gone"}, 0, "", []string{"user gone"}},
		{early, []string{"--revoke", "user gone", "--revive", "all"}, 0, "", []string{"anonymous access", "role app w /a,b", "user web token leaked"}},
		{late, nil, 0, "", nil},
	} {
		dir := filepath.Join(t.TempDir(), "data")
		s.must(copyServerFiles(s.dir, dir))
		place := []string{"--data-dir", dir, "--raft-addr", freeAddrs(t, 1)[0]}
		expectProgram(t, test.status, test.message, slices.Concat([]string{"restore", test.file, "--replace"}, place, test.flags)...)
		if test.status == 0 {
			startCommand(t, dir, append([]string{"serve"}, place...)...).stop(t)
		}
		restored, err := server.OpenSurvivor(dir, zerolog.Nop())
		s.must(err)
		if got := restored.Rights().MissingFrom(oldRights, 0); !slices.Equal(got, test.revived) {
			t.Errorf("%q has revived %q, want %q", test.flags, got, test.revived)
		}
		if got := oldRights.MissingFrom(restored.Rights(), 0); test.status == 0 && slices.ContainsFunc(got, func(name string) bool { return name != "user web token new" }) {
			t.Errorf("%q has lost %q", test.flags, got)
		}
		s.must(restored.Close())
	}

	// A restore that is repeated before the first start compares with the same data.
	for _, stays := range []bool{false, true} {
		dir := filepath.Join(t.TempDir(), "data")
		s.must(copyServerFiles(s.dir, dir))
		if stays {
			s.must(os.WriteFile(filepath.Join(dir, "notes"), nil, 0o600))
		}
		for range 2 {
			expectProgram(t, 0, "user gone", "restore", early, "--replace", "--data-dir", dir, "--revoke", "all")
		}
		expectProgram(t, 1, "--revoke '"+listed+"'", "restore", early, "--replace", "--data-dir", dir)
	}

	// A server that has lost its data can still be restored to the same state as the others.
	expectProgram(t, 1, "name the rights", "restore", early, "--data-dir", t.TempDir(), "--revoke", "all")
	expectProgram(t, 0, "stay revoked", "restore", early, "--data-dir", t.TempDir(), "--revoke", listed)

	// An unrelated cluster has revoked nothing.
	other, _ := stoppedWithBackup(t)
	expectProgram(t, 0, "", "restore", early, "--replace", "--data-dir", other)
}

func copyServerFiles(from, to string) error {
	_ = os.Remove(filepath.Join(from, "admin.sock")) // CopyFS fails if a socket is left
	return os.CopyFS(to, os.DirFS(from))
}

func TestRestoreNeedsGapForSequentialNodes(t *testing.T) {
	t.Parallel()
	s, ctx := startRestoreSite(t), t.Context()
	_, lockErr := recipes.NewLock(s.root, "/lock").Acquire(ctx)
	_, semaphoreErr := recipes.NewSemaphore(s.root, "/semaphore", 2).Acquire(ctx, 1)
	_, queueErr := recipes.NewQueue(s.root, "/queue").Put(ctx, nil)
	_, err := s.root.Multi(ctx, client.CreateOp("/phones/0612345678", nil, client.Parents()),
		client.CreateOp("/etcd/keys/0000000000", nil, client.Parents()), client.CreateOp("/group/member-", nil, client.Ephemeral(), client.Sequential(), client.Parents()))
	s.must(lockErr, semaphoreErr, queueErr, err)
	expectProgram(t, 0, "sequence numbers are unchanged", "restore", s.backUp(), "--data-dir", t.TempDir())

	_, _, err = s.root.Create(ctx, "/ids/id-", nil, client.Sequential(), client.Parents())
	s.must(err)
	file := s.backUp()
	for _, command := range [][]string{{"restore", file}, {"backup", "extract", file, "/ids"}} {
		dir := func() []string {
			if command[0] != "restore" {
				return command
			}
			return append(command, "--data-dir", t.TempDir())
		}
		expectProgram(t, 1, "sequential nodes, such as /ids/id-0000000000,", dir()...)
		expectProgram(t, 0, "", append(dir(), "--sequence-gap", "0")...)
	}
	if status, text := runProgram(t, "backup", "extract", file, "/queue"); status != 0 || !strings.Contains(text, `{"end":`) {
		t.Errorf("extracting another subtree: status %d, %s", status, text)
	}
}
