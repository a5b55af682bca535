package drills

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/standby/mirror"
	"github.com/coxswain-io/coxswain/wire"
)

// root is the mirrored subtree.
const root = "/app"

// contents is a set of items such as "node n1", "user u2" and "token u2". No name is used twice.
type contents map[string]bool

// A fact is an acknowledged creation or revocation. It must survive unless the operator accepts
// its loss.
type fact struct {
	item    string
	revoked bool
	excused map[*site]bool // the sites that may be writable without it, until they get it
}

func (f *fact) String() string {
	if f.revoked {
		return "the revocation of " + f.item
	}
	return f.item
}

func (s *site) holds(f *fact) bool { return s.seen[f.item] != f.revoked }

func (s *site) writable() bool { return s.record.Phase == wire.MirrorPromoted }

// observe reads the site's record and contents.
func (s *site) observe() {
	v := s.live()[0]
	s.withClient(v, client.Linearizable, func(ctx context.Context, c *client.Client) (err error) {
		s.record, err = mirror.Find(ctx, c, root)
		if errors.Is(err, mirror.ErrNoMirror) {
			s.record.Phase = wire.MirrorPromoted
			return nil
		}
		return err
	})
	if !s.writable() {
		s.forgetHistory() // a mirror may replace its data
		s.unconfirmed, s.other.unconfirmed = false, false
	}
	// A superseded source serves only stale reads. The read above has brought v up to date.
	s.withClient(v, client.Stale, func(ctx context.Context, c *client.Client) error {
		nodes, _, err := c.Children(ctx, root)
		if err != nil && !errors.Is(err, client.ErrNoNode) {
			return err
		}
		users, err := admin.UsersOf(c).All(ctx)
		s.seen = contents{}
		for _, name := range nodes {
			s.seen["node "+name] = true
		}
		for _, u := range users {
			s.seen["user "+u.Name] = true
			if len(u.Tokens) > 0 {
				s.seen["token "+u.Name] = true
			}
		}
		return err
	})
}

// check observes the sites that are up, and checks D1, D2, D6 and D7.
func (d *drill) check() {
	for _, s := range d.sites {
		if s.up() {
			s.observe()
			s.checkJobs()
		}
	}
	a, b := d.sites[0], d.sites[1]
	if a.up() && b.up() {
		split := a.writable() && b.writable()
		if split && !d.maySplit {
			d.fail("D2: both clusters are writable")
		}
		d.maySplit = split
		for _, s := range d.sites {
			if split && s.unconfirmed {
				s.checkSplitIsReported()
			}
		}
	}
	for _, f := range d.facts {
		if !a.holds(f) && !b.holds(f) {
			d.fail("D1: %v was discarded", f)
		}
		for _, s := range d.sites {
			switch {
			case !s.up():
			case s.holds(f):
				delete(f.excused, s)
			case s.writable() && !f.excused[s]:
				d.fail("D1: %s is writable without %v", s.name, f)
			}
		}
	}
}

// acceptFailover lets s be writable without what it lacks now. The other site must keep that.
func (s *site) acceptFailover() {
	s.observe()
	s.diverged = true
	for _, f := range s.facts {
		f.excused[s] = !s.holds(f)
	}
}

// acceptRollback accepts what a restore or recovery has lost, unless it is among kept.
func (s *site) acceptRollback(kept []*fact) {
	s.acceptFailover()
	s.maySplit = true
	s.unconfirmed, s.other.unconfirmed = false, false
	for _, f := range kept {
		if !s.holds(f) {
			s.fail("D1: the restored cluster lacks %v", f)
		}
	}
	s.forget(func(f *fact) bool {
		// Data from before an item's creation only appears to hold its revocation.
		survived := s.holds(f) && (!f.revoked || slices.Contains(kept, f))
		return !survived && !s.other.holds(f)
	})
}

func (d *drill) forget(lost func(*fact) bool) { d.facts = slices.DeleteFunc(d.facts, lost) }

// change runs a command that creates or revokes an item, and records it if it is acknowledged.
func (s *site) change(f *fact, args ...string) bool {
	r := s.cox(args...)
	if s.writable() {
		s.succeed(r)
	}
	if !r.ok {
		s.follow(r.output, "")
		return false
	}
	f.excused = map[*site]bool{s.other: s.maySplit || !s.writable()}
	s.facts = append(s.facts, f)
	return true
}

func (s *site) write() {
	name := s.newName("n")
	if s.change(&fact{item: "node " + name}, "create", "-p", root+"/"+name) && !s.writable() {
		s.fail("D2: %s accepts a write although it is read-only", s.name)
	}
}

func (s *site) addUser() {
	name := s.newName("u")
	if s.change(&fact{item: "user " + name}, "user", "add", name, "admin", "--no-password") {
		s.change(&fact{item: "token " + name}, "user", "token", name)
	}
}

// revoke deletes a user or its token, if the site has one.
func (s *site) revoke() {
	items := slices.DeleteFunc(slices.Sorted(maps.Keys(s.seen)), func(item string) bool { return strings.HasPrefix(item, "node") })
	if len(items) == 0 {
		return
	}
	s.revokeItem(pick(s.drill, items))
}

func (s *site) revokeItem(item string) {
	kind, name := strings.Fields(item)[0], strings.Fields(item)[1]
	args := []string{"user", "delete", name}
	if kind == "token" {
		args = []string{"user", "token", name, "--revoke", "default"}
	}
	s.forget(func(f *fact) bool { return !f.revoked && (f.item == item || f.item == "token "+name) })
	s.noteRevoked(item)
	if s.change(&fact{item: item, revoked: true}, args...) && s.writable() {
		s.revokedHere[item] = true
	}
}
