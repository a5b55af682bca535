package admission

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// paths are nested, and /ab starts like /a without being below it.
var paths = []string{"/a", "/a/x", "/a/x/y", "/ab", "/ab/x", "/b"}

// closedSubtrees is a cluster with standbys, and the model of where it requires logins.
type closedSubtrees struct {
	*machine
	sessions map[string]session.ID // by user; "" is anonymous
	acls     map[string]string     // by path
	granted  string                // the subtree that ann's role grants; bob has no role

	required bool
	closed   map[string]bool
	standbys map[string]bool
}

// TestClosedSubtreesMatchModel checks "The source is secured later" in docs/standby.md. After each
// step, sessions that have been open from the start try to read and write every node.
func TestClosedSubtreesMatchModel(t *testing.T) {
	overSeeds(t, 10, func(r run) {
		c := &closedSubtrees{
			machine: newMachine(r), sessions: map[string]session.ID{}, acls: map[string]string{},
			closed: map[string]bool{}, standbys: map[string]bool{},
		}
		for _, path := range paths {
			c.acls[path] = r.oneOf("", "", "world:anyone:rw", "user:bob:rw")
			create := znode.Op{Kind: znode.OpCreate, Path: path}
			if c.acls[path] != "" {
				acl, err := access.ParseList(c.acls[path])
				r.must(err)
				create.ACL = acl
			}
			c.administer(multi(create))
		}
		c.grant()
		c.store(access.UserRoot+"/ann", access.UserRecord{Roles: []string{"app"}}.String())
		c.store(access.UserRoot+"/bob", "")
		for _, user := range []string{"", "ann", "bob"} {
			c.sessions[user] = c.open(access.Identity{User: user})
		}
		c.takeSteps(80, func() {
			r.oneOf(c.startMirror, c.startMirror, c.close, c.close, c.promote, c.promote, c.grant, c.setMode)()
			c.checkAccess()
		})
	}, "closed around a closed subtree", "promoted while closed", "reopened",
		"denied in a closed subtree", "allowed in a closed subtree", "anonymous beside a closed subtree")
}

func within(path, root string) bool { return strings.HasPrefix(path+"/", root+"/") }

func withinAny(path string, roots map[string]bool) bool {
	return slices.ContainsFunc(paths, func(root string) bool { return roots[root] && within(path, root) })
}

func containsAny(root string, others map[string]bool) bool {
	return slices.ContainsFunc(paths, func(path string) bool { return others[path] && within(path, root) })
}

func (c *closedSubtrees) mirror(command wire.MirrorCommand) {
	c.Helper()
	c.administer(wire.Request{Kind: wire.Mirror, Mirror: &command})
}

// startMirror makes a subtree a standby. Its first batch is empty, so the nodes stay.
func (c *closedSubtrees) startMirror() {
	root, start := c.oneOf(paths...), wire.Checkpoint{Next: "/"}
	if withinAny(root, c.standbys) || containsAny(root, c.standbys) {
		return
	}
	batch := wire.MirrorBatch{Source: wire.Cluster{2}, Path: root, From: start, To: start}
	c.mirror(wire.MirrorCommand{Action: wire.MirrorReset, Path: root, Batch: batch})
	c.standbys[root] = true
}

// anyStandby returns the root of a standby, or "" if there is none.
func (c *closedSubtrees) anyStandby() string {
	if len(c.standbys) == 0 {
		return ""
	}
	return c.oneOf(slices.Sorted(maps.Keys(c.standbys))...)
}

func (c *closedSubtrees) close() {
	if root := c.anyStandby(); root != "" {
		c.mirror(wire.MirrorCommand{Action: wire.MirrorClose, Path: root})
		c.countIf(!c.required && !c.closed[root] && containsAny(root, c.closed), "closed around a closed subtree")
		c.closed[root] = true
	}
}

func (c *closedSubtrees) promote() {
	if root := c.anyStandby(); root != "" {
		c.mirror(wire.MirrorCommand{Action: wire.MirrorPromote, Path: root, Force: true})
		c.mirror(wire.MirrorCommand{Action: wire.MirrorForget, Path: root})
		c.countIf(!c.required && c.closed[root], "promoted while closed")
		delete(c.standbys, root)
	}
}

func (c *closedSubtrees) grant() {
	c.granted = c.oneOf(paths...)
	c.store(access.RoleRoot+"/app", "rw "+c.granted)
}

// setMode does what cox access open and cox access required do.
func (c *closedSubtrees) setMode() {
	mode := c.oneOf(access.NotRequired, access.NotRequired, access.NotRequired, access.Required)
	c.store(access.Root, mode)
	c.required = mode == access.Required
	c.countIf(!c.required && len(c.closed) > 0, "reopened")
	clear(c.closed)
}

func (c *closedSubtrees) allows(user, path string) bool {
	open := !c.required && !withinAny(path, c.closed)
	switch acl := c.acls[path]; {
	case user == "ann" && within(path, c.granted):
		return true
	case acl == "":
		return open
	case acl == "world:anyone:rw":
		return open || user != ""
	}
	return user == "bob"
}

func (c *closedSubtrees) checkAccess() {
	for _, user := range slices.Sorted(maps.Keys(c.sessions)) {
		for _, path := range paths {
			want := c.allows(user, path)
			read := znode.MayRead(c.state.CallerOf(access.Identity{User: user}), path, c.state.Tree().Get(path)) == nil
			wrote := c.send(c.sessions[user], multi(znode.Op{Kind: znode.OpSet, Path: path})) == wire.CodeOK
			if read != want || wrote != (want && !withinAny(path, c.standbys)) {
				c.Fatalf("%q on %s: read %t, wrote %t, want permission %t\nACL %q, role on %s, required %t, closed %v, standbys %v",
					user, path, read, wrote, want, c.acls[path], c.granted, c.required, c.closed, c.standbys)
			}
			closed := !c.required && withinAny(path, c.closed)
			c.countIf(closed && want, "allowed in a closed subtree")
			c.countIf(closed && !want, "denied in a closed subtree")
			c.countIf(want && user == "" && len(c.closed) > 0, "anonymous beside a closed subtree")
		}
	}
}
