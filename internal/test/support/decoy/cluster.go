package decoy

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// Inside and Outside are each a namespace, a role, a user, a session name and a marker in data.
const (
	Inside  = "inside"
	Outside = "decoy"
)

// Cluster requires logins. Its fields are tokens, except for the sessions.
type Cluster struct {
	*servertest.Cluster
	Administrator string
	Member        string // of Inside
	Narrow        string // with grants only on parts of Inside

	InsideSession, OutsideSession client.SessionID

	root, member *client.Client
	outside      map[string]string
}

// Start starts a cluster with the node /data/MARKER, and a held lock, an election, a group, a
// service and a configuration that are each named x.
func Start(t *testing.T, servers int) *Cluster {
	t.Helper()
	ctx, super := t.Context(), filepath.Join(t.TempDir(), "super")
	must := func(errs ...error) {
		t.Helper()
		if err := cmp.Or(errs...); err != nil {
			t.Fatal(err)
		}
	}
	must(os.WriteFile(super, []byte("root:secret"), 0o600))
	c := &Cluster{Cluster: servertest.Start(t, servers, func(c *server.Config) { c.SuperUserFile = super })}
	c.root = c.Client(t, func(c *client.Config) {
		c.User, c.Password, c.Name, c.SessionTimeout = "root", client.NewSecret("secret"), Outside, 10*time.Minute
	})
	user := func(name, role string) string {
		err := admin.UsersOf(c.root).Put(ctx, name, role)
		token, tokenErr := admin.UsersOf(c.root).NewToken(ctx, name, "default", time.Hour)
		must(err, tokenErr)
		return token.Reveal()
	}
	for _, name := range []string{Inside, Outside} {
		must(admin.NamespacesOf(c.root).Create(ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: name}}))
	}
	must(admin.RolesOf(c.root).Put(ctx, "narrow", access.Grant{Perms: access.All, Pattern: access.NamespacePath(Inside) + "/config"}))
	c.Administrator, c.Member, c.Narrow = user("operator", access.AdminRole), user(Inside, Inside), user("narrow", "narrow")
	user(Outside, Outside)
	must(admin.Require(ctx, c.root, true), admin.ChangeQuota(ctx, c.root, "/data/"+Outside, func(q *access.Quota) { q.Nodes.Hard = 9 }))
	member, err := c.Client(t, func(config *client.Config) {
		config.Token, config.Name, config.SessionTimeout = client.NewSecret(c.Member), Inside, 10*time.Minute
	}).Namespace(ctx, Inside)
	must(err)
	for marker, cl := range map[string]*client.Client{Inside: member, Outside: c.root} {
		data := []byte(marker)
		_, err := cl.Multi(ctx,
			client.CreateOp("/data", data), client.CreateOp("/data/"+marker, data),
			recipes.NewQueue(cl, "/queues/x").PutOp(data),
			client.CreateOp("/groups/x/"+marker, data, client.Parents(), client.Ephemeral()),
			client.CreateOp("/services/x/"+marker, []byte(`{"address":"10.0.0.1:80"}`), client.Parents()))
		_, lockErr := recipes.NewLock(cl, "/locks/x", recipes.WithLabel(data)).Acquire(ctx)
		_, electionErr := recipes.NewElection(cl, "/elections/x").Campaign(ctx, data)
		_, configErr := recipes.NewConfig[json.RawMessage](cl, "/config/x").Set(ctx, fmt.Appendf(nil, "%q", marker))
		must(err, lockErr, electionErr, configErr)
	}
	c.member = member
	c.InsideSession, c.OutsideSession, c.outside = member.Session().ID, c.root.Session().ID, c.readOutside(t)
	return c
}

// readOutside returns the versions of all nodes that do not belong to the namespace.
func (c *Cluster) readOutside(t *testing.T) map[string]string {
	t.Helper()
	nodes, records := map[string]string{}, map[string]client.Entry{}
	for e, err := range c.root.List(t.Context(), "/", client.WithStats(), client.WithData()) {
		switch {
		case err != nil:
			t.Fatalf("escaped the namespace: reading the cluster: %v", err)
		case access.Reserved(e.Path):
			records[e.Path] = e
		case !nodepath.Within(e.Path, access.NamespacePath(Inside)):
			nodes[e.Path] = fmt.Sprint(e.Stat.Mzxid, e.Stat.Pzxid, e.Stat.Aversion) // Pzxid reveals a child that is gone
		}
	}
	roleIsOutside := func(name string) bool {
		grants, _ := access.ParseRole(name, string(records[nodepath.Join(access.RoleRoot, name)].Data))
		return name == access.AdminRole || slices.ContainsFunc(grants, func(g access.Grant) bool { return !nodepath.Within(g.Pattern, access.NamespacePath(Inside)) })
	}
	for path, e := range records {
		outside := true
		switch name := nodepath.Name(path); nodepath.Parent(path) {
		case access.RoleRoot:
			outside = roleIsOutside(name)
		case access.UserRoot:
			user, _ := access.ParseUser(name, string(e.Data))
			outside = slices.ContainsFunc(user.Roles, roleIsOutside)
		case access.NamespaceRoot, access.QuotaRoot:
			outside = !strings.Contains(name, Inside)
		}
		if outside {
			nodes[path] = e.Stat.Mzxid.String()
		}
	}
	return nodes
}

// Check fails the test if the output of what reveals anything outside the namespace, or if anything
// there has changed since the previous Check.
func (c *Cluster) Check(t *testing.T, what, output string) {
	t.Helper()
	if strings.Contains(output, Outside) && !strings.Contains(what, Outside) {
		t.Errorf("%s escaped the namespace: it printed %s", what, output)
	}
	now := c.readOutside(t)
	for _, nodes := range []map[string]string{now, c.outside} {
		for path := range nodes {
			if now[path] != c.outside[path] {
				t.Errorf("%s escaped the namespace: it changed %s", what, path)
			}
		}
	}
	c.outside = now
}

// LoseQuorum stops all servers but the first, once it has applied everything.
func (c *Cluster) LoseQuorum() {
	c.root.Detach() // closing them would wait for the quorum
	c.member.Detach()
	c.Agree()
	for i := 1; i < c.Len(); i++ {
		c.Stop(i)
	}
}
