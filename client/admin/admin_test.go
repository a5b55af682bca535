package admin_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// start starts a server with access control, and returns a client of its administrator root.
func start(t *testing.T) (*servertest.Cluster, *client.Client) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "super")
	if err := os.WriteFile(file, []byte("root:rootpass\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cluster := servertest.Start(t, 1, func(c *server.Config) { c.SuperUserFile = file })
	return cluster, cluster.Client(t, as("root", "rootpass"))
}

func as(user, password string) func(*client.Config) {
	return func(c *client.Config) { c.User, c.Password = user, client.NewSecret(password) }
}

// dial connects a client that may be refused.
func dial(t *testing.T, cluster *servertest.Cluster, change func(*client.Config)) (*client.Client, error) {
	t.Helper()
	cfg := client.Config{Servers: cluster.Addrs()}
	change(&cfg)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	c, err := client.Dial(ctx, cfg)
	if err == nil {
		t.Cleanup(func() { _ = c.Close(context.Background()) })
	}
	return c, err
}

func TestAUserWithARole(t *testing.T) {
	cluster, root := start(t)
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	if who, err := root.WhoAmI(ctx); err != nil || who.User != "root" || !who.Administrator || who.LoginRequired {
		t.Errorf("%+v: %v", who, err)
	}
	_, _, err := root.Create(ctx, "/app/x", nil, client.Parents())
	must(err)
	users, roles := admin.UsersOf(root), admin.RolesOf(root)
	if err := users.Put(ctx, "bob", "readers"); !errors.Is(err, client.ErrNoNode) || !strings.Contains(err.Error(), "there is no role readers") {
		t.Errorf("a role that does not exist: %v", err)
	}
	must(roles.Put(ctx, "readers", access.Grant{Perms: access.Read, Pattern: "/app"}))
	must(users.Put(ctx, "bob", "readers"))
	must(users.SetPassword(ctx, "bob", client.NewSecret("bobpass")))
	must(admin.Require(ctx, root, true))

	bob := cluster.Client(t, as("bob", "bobpass"))
	if who, err := bob.WhoAmI(ctx); err != nil || who.User != "bob" || who.Administrator || !who.LoginRequired || len(who.Others) != 1 {
		t.Errorf("%+v: %v", who, err)
	}
	if _, err := bob.Get(ctx, "/app/x"); err != nil {
		t.Error(err)
	}
	if _, err := bob.Set(ctx, "/app/x", nil); !errors.Is(err, client.ErrNoAuth) || !strings.Contains(err.Error(), "/app/x") || !strings.Contains(err.Error(), "write") {
		t.Errorf("bob may write: %v", err)
	}
	if ok, why, err := bob.May(ctx, "", access.Write, "/app/x"); ok || why == "" || err != nil {
		t.Errorf("may bob write? %v, %s, %v", ok, why, err)
	}
	if ok, why, err := root.May(ctx, "bob", access.Read, "/app/x"); !ok || !strings.Contains(why, "readers") || err != nil {
		t.Errorf("may bob read? %v, %s, %v", ok, why, err)
	}
	must(users.Put(ctx, "bob", "readers", access.AdminRole)) // the password stays
	if _, err := bob.Set(ctx, "/app/x", nil); err != nil {
		t.Error(err)
	}
	must(users.Put(ctx, "bob"))
	if _, err := bob.Get(ctx, "/app/x"); !errors.Is(err, client.ErrNoAuth) {
		t.Errorf("without a role: %v", err)
	}
	must(users.Delete(ctx, "bob"))
	if _, err := dial(t, cluster, as("bob", "bobpass")); !errors.Is(err, client.ErrAuthFailed) {
		t.Errorf("a deleted user: %v", err)
	}
	if err := users.Delete(ctx, "bob"); !errors.Is(err, client.ErrNoNode) || !strings.Contains(err.Error(), "there is no user bob") {
		t.Errorf("deleted twice: %v", err)
	}
	if err := users.SetPassword(ctx, "bob", client.NewSecret("x")); !errors.Is(err, client.ErrNoNode) {
		t.Errorf("a password without a user: %v", err)
	}
	must(roles.Delete(ctx, "readers"))
	if all, err := roles.All(ctx); len(all) != 0 || err != nil {
		t.Errorf("%v: %v", all, err)
	}
}

func TestDeletedRoleLeavesItsUsers(t *testing.T) {
	_, root := start(t)
	ctx, users, roles := t.Context(), admin.UsersOf(root), admin.RolesOf(root)
	const path = access.RoleRoot + "/ops"
	multi := func(ops ...client.Op) error {
		_, err := root.Multi(ctx, ops...)
		return err
	}
	for name, c := range map[string]struct {
		remove func() error
		want   string
	}{
		"Delete":   {func() error { return roles.Delete(ctx, "ops") }, "[ops2]"},
		"its node": {func() error { return multi(client.DeleteOp(path)) }, "[ops2]"},
		"all":      {func() error { return multi(client.DeleteTreeOp(access.RoleRoot)) }, "[]"},
		"replaced": {func() error { return multi(client.DeleteOp(path), client.CreateOp(path, nil)) }, "[ops ops2]"},
	} {
		err := errors.Join(roles.Put(ctx, "ops"), roles.Put(ctx, "ops2"), users.Put(ctx, "bob", "ops", "ops2"),
			users.SetPassword(ctx, "bob", client.NewSecret("bobpass")), c.remove(), roles.Put(ctx, "ops"))
		bob, getErr := users.Get(ctx, "bob")
		if err := errors.Join(err, getErr); err != nil || fmt.Sprint(bob.Roles) != c.want || bob.Password == "" {
			t.Errorf("%s: bob has the roles %v, want %s: %v", name, bob.Roles, c.want, err)
		}
	}
}

func TestTokens(t *testing.T) {
	cluster, root := start(t)
	ctx, users := t.Context(), admin.UsersOf(root)
	if err := users.Put(ctx, "ci"); err != nil {
		t.Fatal(err)
	}
	token, err := users.NewToken(ctx, "ci", "builds", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := users.NewToken(ctx, "ci", "builds", time.Hour); err == nil {
		t.Error("a second token of the same name")
	}
	login := func(c *client.Config) { c.Token = token }
	c, err := dial(t, cluster, login)
	if err != nil {
		t.Fatal(err)
	}
	if who, err := c.WhoAmI(ctx); err != nil || who.User != "ci" {
		t.Errorf("%+v: %v", who, err)
	}
	user, err := users.Get(ctx, "ci")
	if err != nil || len(user.Tokens) != 1 || strings.Contains(user.String(), token.Reveal()) {
		t.Errorf("%v: %v", user, err)
	}
	if err := users.DeleteToken(ctx, "ci", "builds"); err != nil {
		t.Error(err)
	}
	if err := users.DeleteToken(ctx, "ci", "builds"); err == nil {
		t.Error("deleted twice")
	}
	if _, err := dial(t, cluster, login); !errors.Is(err, client.ErrAuthFailed) {
		t.Errorf("a deleted token: %v", err)
	}
}

func TestOnlyAdministratorsManageUsers(t *testing.T) {
	cluster, root := start(t)
	ctx := t.Context()
	if err := admin.UsersOf(root).Put(ctx, "bob"); err != nil {
		t.Fatal(err)
	}
	if err := admin.UsersOf(root).SetPassword(ctx, "bob", client.NewSecret("bobpass")); err != nil {
		t.Fatal(err)
	}
	for who, c := range map[string]*client.Client{"not logged in": cluster.Client(t), "user bob is not one": cluster.Client(t, as("bob", "bobpass"))} {
		users, roles := admin.UsersOf(c), admin.RolesOf(c)
		for call, f := range map[string]func() error{
			"Put":         func() error { return users.Put(ctx, "bob", access.AdminRole) },
			"new Put":     func() error { return users.Put(ctx, "eve", access.AdminRole) },
			"SetPassword": func() error { return users.SetPassword(ctx, "bob", client.NewSecret("x")) },
			"Get":         func() error { _, err := users.Get(ctx, "bob"); return err },
			"All":         func() error { _, err := users.All(ctx); return err },
			"Delete":      func() error { return users.Delete(ctx, "bob") },
			"role Put":    func() error { return roles.Put(ctx, "r", access.Grant{Perms: access.All, Pattern: "/"}) },
			"Require":     func() error { return admin.Require(ctx, c, false) },
		} {
			if err := f(); !errors.Is(err, client.ErrNoAuth) || !strings.Contains(err.Error(), who) {
				t.Errorf("%s by a client that has %s: %v", call, who, err)
			}
		}
	}
}

// Administrators who change the same user at the same time both succeed.
func TestChangesAtTheSameTime(t *testing.T) {
	_, root := start(t)
	ctx, users := t.Context(), admin.UsersOf(root)
	if err := users.Put(ctx, "ci"); err != nil {
		t.Fatal(err)
	}
	names := []string{"a", "b", "c", "d", "e", "f"}
	var changes sync.WaitGroup
	for _, name := range names {
		changes.Go(func() {
			if _, err := users.NewToken(ctx, "ci", name, time.Hour); err != nil {
				t.Error(err)
			}
		})
	}
	changes.Wait()
	var found []string
	all, err := users.All(ctx)
	if err != nil || len(all) != 1 {
		t.Fatalf("%v: %v", all, err)
	}
	for _, token := range all[0].Tokens {
		found = append(found, token.Name)
	}
	if slices.Sort(found); !slices.Equal(found, names) {
		t.Errorf("tokens %v, want %v", found, names)
	}
}
