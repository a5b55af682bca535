package main

import (
	"bytes"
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
	"github.com/coxswain-io/coxswain/internal/core/revocation"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/znode"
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
		if got := rightsOnlyIn(t, restored, old); !slices.Equal(got, test.revived) {
			t.Errorf("%q has revived %q, want %q", test.flags, got, test.revived)
		}
		if got := rightsOnlyIn(t, old, restored); test.status == 0 && slices.ContainsFunc(got, func(name string) bool { return name != "user web token new" }) {
			t.Errorf("%q has lost %q", test.flags, got)
		}
		s.must(restored.Close())
	}

	// The directory's data shows the revocations, so the command must not suggest --revive all.
	expectProgram(t, 1, "already contains data; add --replace", "restore", early, "--data-dir", s.dir)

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

	// Neither an empty directory nor an unrelated cluster shows what was revoked.
	other, _ := stoppedWithBackup(t)
	for _, dir := range []string{t.TempDir(), other} {
		expectProgram(t, 1, "--replace --revive all", "restore", early, "--replace", "--data-dir", dir)
		expectProgram(t, 1, "cannot tell which", "restore", early, "--replace", "--data-dir", dir, "--revive", "user gone")
		expectProgram(t, 0, "", "restore", early, "--replace", "--data-dir", dir, "--revive", "all")
	}
}

// rightsOnlyIn returns the rights that a has and b lacks, whatever their histories.
func rightsOnlyIn(t *testing.T, a, b *server.Survivor) (names []string) {
	var states [2]*state.State
	for i, s := range []*server.Survivor{a, b} {
		var file bytes.Buffer
		_, err := s.Backup(t.Context(), &file, "test")
		if err == nil {
			_, states[i], err = backup.ReadState(&file)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if !states[0].Access().Required() && states[1].Access().Required() {
		names = append(names, "anonymous access")
	}
	states[0].Tree().Walk(access.Root, "", func(n *znode.Node) bool {
		name := revocation.OfRecord(n.Path())
		if other := states[1].Tree().Get(n.Path()); other != nil && name != "" {
			names = append(names, revocation.Missing(n.Path(), n.Data(), other.Data(), 0)...)
		} else if name != "" && !strings.HasPrefix(name, "role pay") { // the namespace was deleted
			names = append(names, name)
		}
		return true
	})
	slices.Sort(names)
	return names
}

func TestSecondRestoreAsksOnceAndOnlyAboutRevokedRights(t *testing.T) {
	t.Parallel()
	s, ctx := startRestoreSite(t), t.Context()
	users, namespaces := admin.UsersOf(s.root), admin.NamespacesOf(s.root)
	s.must(users.Put(ctx, "web"), users.Put(ctx, "bob"), namespaces.Create(ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: "pay"}, PublishDNS: true}))
	_, err := users.NewToken(ctx, "web", "leaked", time.Hour)
	s.must(err)
	monday := s.backUp()
	_, err = users.NewToken(ctx, "web", "ci", time.Hour)
	s.must(err, users.Put(ctx, "carol"), users.Put(ctx, "dave"))
	tuesday := s.backUp()
	_, _, err = s.root.Create(ctx, "/id-", nil, client.Sequential())
	s.must(err, users.Delete(ctx, "dave"))
	_, err = s.root.Set(ctx, access.NamespaceRoot+"/pay", []byte("dns off\n"))
	s.must(err, s.root.Close(ctx))
	s.cluster.Stop(0)

	dir := filepath.Join(t.TempDir(), "data")
	s.must(copyServerFiles(s.dir, dir))
	place := []string{"--data-dir", dir, "--raft-addr", freeAddrs(t, 1)[0]}
	restore := func(file string, flags ...string) []string {
		return slices.Concat([]string{"restore", file, "--replace"}, place, flags)
	}
	expectProgram(t, 0, "", restore(monday, "--sequence-gap", "0", "--revoke", "user bob,namespace pay dns,user web token leaked")...)
	startCommand(t, dir, append([]string{"serve"}, place...)...).stop(t)

	const listed = "namespace pay dns,user bob,user dave,user web token leaked"
	command := "  coxswain restore " + tuesday + " " + strings.Join(place, " ") + " --replace --sequence-gap 1000000 --revoke '" + listed + "'"
	expectProgram(t, 1, command, restore(tuesday)...)
	expectProgram(t, 0, "stay revoked", restore(tuesday, "--sequence-gap", "1000000", "--revoke", listed)...)

	// The same gap would repeat the numbers that the restored cluster has issued.
	startCommand(t, dir, append([]string{"serve"}, place...)...).stop(t)
	expectProgram(t, 1, "--replace --sequence-gap 2000000", restore(tuesday)...)

	// Without the data that the first restore moved aside, later revocations are unknown.
	elsewhere := filepath.Join(t.TempDir(), "data")
	s.must(copyServerFiles(asidesOf(dir)[0], elsewhere))
	expectProgram(t, 1, "revoked later: namespace pay dns, user bob, user web token leaked; without --replace", "restore", tuesday, "--replace", "--data-dir", elsewhere)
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

	id, _, err := s.root.Create(ctx, "/ids/id-", nil, client.Sequential(), client.Parents())
	s.must(err)
	_, err = s.root.Multi(ctx, client.DeleteOp(id), client.CreateOp("/ids/other", nil))
	s.must(err)
	file := s.backUp()
	for _, command := range [][]string{{"restore", file}, {"backup", "extract", file, "/ids"}} {
		dir := func() []string {
			if command[0] != "restore" {
				return command
			}
			return append(command, "--data-dir", t.TempDir())
		}
		expectProgram(t, 1, "sequential nodes, such as under /ids,", dir()...)
		expectProgram(t, 0, "", append(dir(), "--sequence-gap", "0")...)
	}
	if status, text := runProgram(t, "backup", "extract", file, "/queue"); status != 0 || !strings.Contains(text, `{"end":`) {
		t.Errorf("extracting another subtree: status %d, %s", status, text)
	}
}
