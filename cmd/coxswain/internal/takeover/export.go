package takeover

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"regexp"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute/datadir"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// exported returns the nodes that go back to ZooKeeper, parents first.
func exported(st *state.State) iter.Seq[*znode.Node] {
	return func(yield func(*znode.Node) bool) {
		st.Tree().Walk("/", "", func(n *znode.Node) bool { return access.Reserved(n.Path()) || yield(n) })
	}
}

// writeSnapshot writes st as a ZooKeeper snapshot. It includes even the sessions that clients
// cannot resume in ZooKeeper, so that their locks last until those sessions time out. Dropping them
// would release locks on which the clients still rely.
func writeSnapshot(w io.Writer, st *state.State) error {
	timeouts := map[uint64]int32{}
	st.Sessions().Each(0, func(s session.Info) bool {
		timeouts[uint64(s.ID)] = int32(s.TimeoutMS)
		return true
	})
	return datadir.WriteSnapshot(w, timeouts, func(yield func(*datadir.Node) bool) {
		var out datadir.Node
		for n := range exported(st) {
			convert(n.Record(), &out)
			out.Kind = n.Stat().Kind // ZooKeeper would delete a container with its data
			if !yield(&out) {
				return
			}
		}
	})
}

// convert stores r in out as a ZooKeeper node, reusing out's memory.
func convert(r znode.Record, out *datadir.Node) {
	*out = datadir.Node{
		Path: r.Path, Data: r.Data, ACL: out.ACL[:0], Czxid: r.Czxid, Mzxid: r.Mzxid, Pzxid: r.Pzxid, CtimeMS: r.CtimeMS, MtimeMS: r.MtimeMS,
		Version: int32(r.Version), Aversion: int32(r.Aversion), Created: uint32(r.Created), Kind: r.Kind, Owner: r.Owner, TTLMS: r.TTLMS,
	}
	if r.Data == nil && !r.Null {
		out.Data = []byte{}
	}
	if r.ACL == nil {
		out.ACL = append(out.ACL, jute.OpenACL)
	}
	for _, e := range r.ACL {
		out.ACL = append(out.ACL, jute.ACL{Perms: int32(e.Perms), Scheme: e.ID.Scheme, ID: e.ID.Name})
	}
}

// examplesMax is the number of nodes or sessions that a message names.
const examplesMax = 10

// tally counts nodes or sessions and remembers the first few.
type tally struct {
	n        int
	examples []string
}

func (t *tally) addIf(matches bool, name string) {
	if !matches {
		return
	}
	t.n++
	if t.n <= examplesMax {
		t.examples = append(t.examples, nodepath.Printable(name))
	}
}

// describe appends a line with what, the count and the examples to lines, unless the count is 0.
func (t *tally) describe(lines []string, what string) []string {
	if t.n == 0 {
		return lines
	}
	list := strings.Join(t.examples, ", ")
	if t.n > examplesMax {
		list += ", …"
	}
	return append(lines, fmt.Sprintf("%s: %d (%s)", what, t.n, list))
}

// losses lists what would be lost or put at risk by handing the cluster's data back to ZooKeeper.
type losses struct {
	pause                                     time.Duration
	settings, unprotected, userACLs, standbys tally
	overflowing, ttl, passwords, shortTimeout tally
	sessions                                  []string // one line per session that may not survive
	// waiters counts the contended lock nodes of sessions whose clients may give up during the
	// pause.
	waiters tally
}

func lossesOf(st *state.State, local *zoocfg.Server) *losses {
	l := &losses{pause: handBackPause(st.Tree().Len(), st.Tree().DataBytes())}
	for _, root := range []string{access.UserRoot, access.RoleRoot, access.NamespaceRoot, access.QuotaRoot} {
		st.Tree().Children(root, "", func(_ string, n *znode.Node) bool {
			l.settings.addIf(true, strings.TrimPrefix(n.Path(), nodepath.Parent(root)+"/"))
			return true
		})
	}
	for _, m := range st.Mirrors() {
		l.standbys.addIf(m.Phase != wire.MirrorPromoted, m.Path)
	}
	short := l.addSessions(st)
	for n := range exported(st) {
		acl, stat := n.ACL(), n.Stat()
		users := count(acl, func(e access.Entry) bool { return e.ID.Scheme == access.User })
		// If logins are required or the node is in a namespace, coxswain restricts access beyond
		// the node's ACL. ZooKeeper would apply only the ACL, so the node would lose that
		// protection.
		restricted := st.Access().Mode().RequiredAt(n.Path()) || st.Access().NamespaceAt(n.Path()) != ""
		l.unprotected.addIf(restricted && (acl == nil || users < len(acl)), n.Path())
		l.userACLs.addIf(users > 0, n.Path())
		l.overflowing.addIf(max(stat.Version, stat.Aversion, n.Created()) > math.MaxInt32, n.Path())
		l.ttl.addIf(stat.Kind == znode.TTL && !local.ExtendedTypes, n.Path())
		l.waiters.addIf(stat.Kind == znode.Ephemeral && short[session.ID(stat.Owner)] && contended(st, n.Path()), n.Path())
	}
	return l
}

// addSessions records the sessions that may not survive the hand-back. It returns the set of those
// that ZooKeeper will keep, but whose timeout is so short that their clients may give up during the
// pause.
func (l *losses) addSessions(st *state.State) (short map[session.ID]bool) {
	short = map[session.ID]bool{}
	_, _, sessions, _ := st.Sessions().Snapshot()
	for _, s := range sessions {
		resumable := s.Secret == session.ZooKeeperSecret(s.ID)
		short[s.ID] = resumable && s.TimeoutMS <= (l.pause+reconnectDelay).Milliseconds()
		l.passwords.addIf(!resumable, s.ID.String())
		l.shortTimeout.addIf(short[s.ID], s.ID.String())
		if !resumable || short[s.ID] {
			l.sessions = append(l.sessions, fmt.Sprintf("  %v, timeout %v, %q", s.ID, time.Duration(s.TimeoutMS)*time.Millisecond, s.Name))
		}
	}
	return short
}

// lockRequest matches the sequential nodes of Curator's, kazoo's and go-zookeeper's locks.
var lockRequest = regexp.MustCompile(`(?:lock-|lock__|lease-|__READ__|__WRIT__)\d{10}$`)

// contended reports whether path is one of several nodes queued for a lock. Such a node is a risk:
// a waiting client that gives up its session may still acquire the lock through that session's
// node, and then not notice when the node expires.
func contended(st *state.State, path string) bool {
	return lockRequest.MatchString(path) && st.Tree().Get(nodepath.Parent(path)).Stat().NumChildren > 1
}

func (l *losses) warnings() []string {
	lines := l.settings.describe(nil, "Users, roles, namespaces and quotas that do not go back")
	lines = l.unprotected.describe(lines, "Nodes that lose the protection of logins and roles")
	lines = l.userACLs.describe(lines, "Nodes whose user: ACL entries will grant no access")
	lines = l.passwords.describe(lines, "Sessions that will expire, because they are native or were opened without --keep-way-back")
	lines = l.shortTimeout.describe(lines, "Sessions whose clients may give up during the pause")
	lines = append(lines, l.sessions...)
	return l.waiters.describe(lines, "Lock requests of short sessions, which can leave a lock with two holders")
}

// blockers returns an error that lists the reasons why the hand-back must not proceed, or nil.
func (l *losses) blockers(allowUnprotected bool) error {
	lines := l.overflowing.describe(nil, "recreate the nodes whose counters exceed ZooKeeper's 31 bits")
	lines = l.ttl.describe(lines, "set extendedTypesEnabled=true in zoo.cfg, or delete the TTL nodes")
	lines = l.standbys.describe(lines, "run cox mirror promote on the standby subtrees, which ZooKeeper cannot keep read-only")
	if l.unprotected.n > 0 && !allowUnprotected {
		lines = append(lines, "nodes would lose protection; review their ACLs and confirm with --allow-unprotected")
	}
	if lines == nil {
		return nil
	}
	return errors.New(strings.Join(lines, "\n"))
}
