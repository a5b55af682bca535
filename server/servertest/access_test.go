package servertest_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// withUsers starts a cluster with access control and returns a client of its super user. Users log in with tokens: see as.
func withUsers(t *testing.T, servers int, roles map[string]string, options ...servertest.Option) (*servertest.Cluster, *client.Client) {
	t.Helper()
	super := filepath.Join(t.TempDir(), "super")
	if err := os.WriteFile(super, []byte("root:first\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cluster := servertest.StartVirtual(t, servers, append(options, func(c *server.Config) { c.SuperUserFile = super })...)
	cluster.Agree()
	root := cluster.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("first") })
	for user, role := range roles {
		addUser(t, root, user, role)
	}
	return cluster, root
}

// addUser creates a user whom [as] can log in. role may be empty.
func addUser(t *testing.T, root *client.Client, user, role string) {
	t.Helper()
	u := access.UserRecord{Name: user, Tokens: []access.Token{{Name: "t", Hash: sha256.Sum256([]byte(user + ":token")), EndMS: 1 << 50}}}
	if role != "" {
		u.Roles = []string{role}
	}
	created(t, root, access.UserRoot+"/"+user, u.String())
}

func as(user string) func(*client.Config) {
	return func(c *client.Config) {
		if c.Name = "nobody"; user != "" {
			c.Name, c.Token = user, client.NewSecret(user+":token")
		}
	}
}

func created(t *testing.T, c *client.Client, path, data string, opts ...client.CreateOption) {
	t.Helper()
	if _, _, err := c.Create(t.Context(), path, []byte(data), append(opts, client.Parents())...); err != nil {
		t.Fatal(err)
	}
}

// reads are all ways to learn something about /p/n. Each reports whether it has told.
var reads = []struct {
	name  string
	needs string // the permissions on /p/n of which one is enough
	tells func(ctx context.Context, c *client.Client) (bool, error)
}{
	{"get", "r", func(ctx context.Context, c *client.Client) (bool, error) {
		n, err := c.Get(ctx, "/p/n")
		return string(n.Data) == "secret", err
	}},
	{"get with a watch", "r", func(ctx context.Context, c *client.Client) (bool, error) {
		var w *client.Watch
		_, err := c.Get(ctx, "/p/n", client.WithWatch(&w))
		if w != nil {
			w.Close()
		}
		return w != nil, err
	}},
	{"exists", "r", func(ctx context.Context, c *client.Client) (bool, error) {
		_, there, err := c.Exists(ctx, "/p/n")
		return there, err
	}},
	{"children", "r", func(ctx context.Context, c *client.Client) (bool, error) {
		names, _, err := c.Children(ctx, "/p/n")
		return len(names) == 1, err
	}},
	{"descendants", "r", func(ctx context.Context, c *client.Client) (bool, error) {
		n, err := c.Descendants(ctx, "/p/n")
		return n == 1, err
	}},
	{"list", "r", func(ctx context.Context, c *client.Client) (bool, error) {
		page, err := c.ListPage(ctx, "/p/n", "", 0)
		return len(page.Entries) == 2, err
	}},
	{"multi-read", "r", func(ctx context.Context, c *client.Client) (bool, error) {
		results, _, err := c.MultiRead(ctx, []client.ReadOp{client.GetOf("/p/n")})
		if err != nil {
			return false, err
		}
		return string(results[0].Data) == "secret", results[0].Err
	}},
	{"access control list", "ra", func(ctx context.Context, c *client.Client) (bool, error) {
		_, stat, err := c.ACL(ctx, "/p/n")
		return stat.DataLength > 0, err
	}},
	{"list from above", "r", func(ctx context.Context, c *client.Client) (bool, error) {
		page, err := c.ListPage(ctx, "/p", "", 0, client.WithData())
		told := slices.ContainsFunc(page.Entries, func(e client.Entry) bool { return e.Path == "/p/n" })
		return told, denied(told, err)
	}},
	{"data among the children of its parent", "r", func(ctx context.Context, c *client.Client) (bool, error) {
		page, err := c.ChildrenPage(ctx, "/p", "", 0, client.WithData(), client.WithStats())
		told := slices.ContainsFunc(page.Children, func(e client.Child) bool { return len(e.Data) > 0 || e.Stat.DataLength > 0 })
		return told, denied(told, err)
	}},
}

// denied is the error of a read that leaves out what the client may not know.
func denied(told bool, err error) error {
	if err == nil && !told {
		return client.ErrNoAuth
	}
	return err
}

// TestWhoMayReadWhat compares reads and events with a model: for each visitor, each set of permissions in a list or a role, and
// without a list, in an open cluster and in one that requires a login.
func TestWhoMayReadWhat(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		cluster, root := withUsers(t, 1, map[string]string{"alice": "", "bob": "", "carol": "some", "dave": access.AdminRole})
		created(t, root, access.RoleRoot+"/some", "")
		created(t, root, "/p/n/c", "")
		created(t, root, "/p/mark", "")
		must(t, errors.Join(set(ctx, root, "/p/n", "secret"), list(ctx, root, "/", access.Open()), list(ctx, root, "/p", access.Open()),
			list(ctx, root, "/p/mark", access.Open()), list(ctx, root, "/p/n/c", access.Open())))
		type visitor struct {
			name     string
			c        *client.Client
			all, one *client.PersistentWatch
		}
		var visitors []visitor
		for _, name := range []string{"", "alice", "bob", "carol", "dave"} {
			v := visitor{name: name, c: cluster.Client(t, as(name))}
			var err error
			if v.all, err = v.c.AddWatch(ctx, "/p", client.Recursive(), client.WithNode(), client.SkipUnreadable()); err != nil {
				t.Fatal(err)
			}
			if v.one, err = v.c.AddWatch(ctx, "/p/n", client.SkipUnreadable()); err != nil {
				t.Fatal(err)
			}
			visitors = append(visitors, v)
		}
		cells := 0
		for i := range 2 * 33 {
			required, perms := i >= 33, ""
			for bit, letter := range "rwcda" {
				if i%33&(1<<bit) != 0 {
					perms += string(letter)
				}
			}
			listed := i%33 < 32
			if required && i%33 == 0 {
				must(t, set(ctx, root, access.Root, access.Required))
			}
			var l access.List
			grant := ""
			if listed {
				l = access.List{{ID: access.ID{Scheme: access.User, Name: "alice"}}}
				if perms != "" {
					l[0].Perms, _ = access.ParsePerms(perms)
					grant = perms + " /p/n"
				}
			}
			must(t, errors.Join(list(ctx, root, "/p/n", l), set(ctx, root, access.RoleRoot+"/some", grant), set(ctx, root, "/p/n", "secret"), set(ctx, root, "/p/mark", "")))
			for _, v := range visitors {
				may := func(needs string) bool {
					switch {
					case v.name == "dave":
						return true
					case required && v.name == "":
						return false
					case !listed:
						return !required
					}
					return strings.ContainsAny(perms, needs) && (v.name == "alice" || v.name == "carol")
				}
				for _, read := range reads {
					want := may(read.needs)
					told, err := read.tells(ctx, v.c)
					if cells++; told != want || (err == nil) != want || !want && !errors.Is(err, client.ErrNoAuth) {
						t.Errorf("%s of %q, required %v, list %v with %q: %v, %v; want %v", read.name, v.name, required, listed, perms, told, err, want)
					}
				}
				if required && v.name == "" {
					continue // it gets no events at all, as the end of this test shows
				}
				cells += 2
				if got := changedUntilMark(t, v.all); got != may("r") {
					t.Errorf("recursive watch of %q, required %v, list %v with %q: an event %v", v.name, required, listed, perms, got)
				}
				if got := len(v.one.C()) > 0; got != may("r") {
					t.Errorf("watch of %q, required %v, list %v with %q: an event %v", v.name, required, listed, perms, got)
				}
				for len(v.one.C()) > 0 {
					<-v.one.C()
				}
			}
		}
		if n := len(visitors[0].all.C()) + len(visitors[0].one.C()); n > 0 {
			t.Errorf("nobody got %d events although a login is required", n)
		}
		t.Logf("%d cells", cells)
	})
}

// changedUntilMark reads the events up to that of /p/mark, and reports whether one was about /p/n, with its data.
func changedUntilMark(t *testing.T, w *client.PersistentWatch) (found bool) {
	t.Helper()
	for e := range w.C() {
		switch e.Path {
		case "/p/mark":
			return found
		case "/p/n":
			if found = true; string(e.Data) != "secret" {
				t.Errorf("the event has %q", e.Data)
			}
		}
	}
	t.Fatal("the watch has ended")
	return false
}

func set(ctx context.Context, c *client.Client, path, data string) error {
	_, err := c.Set(ctx, path, []byte(data))
	return err
}

func list(ctx context.Context, c *client.Client, path string, l access.List) error {
	_, err := c.SetACL(ctx, path, l)
	return err
}

// Server 2 was started without the super-user file that server 1 has. Its log says so when a login is required, and when an administrator is
// refused.
func TestAServerWithoutTheSuperUserFileSaysSo(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var log written
		super := filepath.Join(t.TempDir(), "super")
		must(t, os.WriteFile(super, []byte("root:first\n"), 0o600))
		cluster := servertest.StartVirtual(t, 2, func(c *server.Config) {
			if c.ID == 1 {
				c.SuperUserFile = super
				return
			}
			lines := zerolog.New(&log)
			c.Log = &lines
		})
		root := func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("first") }
		created(t, cluster.Client(t, root, on(cluster, 0)), access.Root, access.Required)
		cluster.Agree()
		if !strings.Contains(log.String(), "the cluster requires a login, and this server has no --super-user-file") {
			t.Errorf("a login is required: %s", log.String())
		}
		for range 2 {
			config := client.Config{DialContext: cluster.DialContext}
			root(&config)
			on(cluster, 1)(&config)
			if _, err := client.Dial(t.Context(), config); !errors.Is(err, client.ErrAuthFailed) {
				t.Errorf("root: %v", err)
			}
		}
		if n := strings.Count(log.String(), "login failed for an unknown user"); n != 1 {
			t.Errorf("after two logins it is said %d times: %s", n, log.String())
		}
	})
}
