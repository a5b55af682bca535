package recipes

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// A Group is a set of live processes. Each member is an ephemeral node containing its metadata:
//
//	/groups/web                    container, deleted after the last member
//	/groups/web/host-7             member with a chosen name
//	/groups/web/member-0000000012  member with an assigned name
//
// Names are unique among current members. A member is listed from Join until it leaves or its
// session ends. If the session is renewed ([client.Config].Renew), the member rejoins with its
// latest metadata. If another session has taken its name, the client terminates, or with Renew
// waits for the name.
//
// A hung, disconnected or crashed process remains listed until its session expires. Membership is
// suitable for dividing work, but mutual exclusion requires a [Lock], [Election] or [Partitioner].
//
// Joining costs one write. Watching uses a [Cache] and costs one small event per change and
// watcher.
//
// A Group is stateless and safe for concurrent use. It corresponds to Curator's GroupMember,
// kazoo's Party, leased keys under an etcd prefix, and Consul service members.
type Group struct {
	c    *client.Client
	path string
}

// memberPrefix is the prefix of service-assigned member names.
const memberPrefix = layout.MemberPrefix

// NewGroup returns the group at /groups/NAME, or at name if that starts with a slash. It need not
// exist. NewGroup does not contact the service.
func NewGroup(c *client.Client, name string) *Group {
	return &Group{c: c, path: layout.PathOf(layout.GroupsRoot, name)}
}

// A Member describes a process in a [Group].
type Member struct {
	Name     string
	Metadata []byte           // must not be modified
	Session  client.SessionID // owner of the member's node
	Joined   client.Zxid      // join transaction; changes if the member rejoins
}

// Join adds this process to the group and publishes a copy of metadata (at most 1 MiB). If name is
// empty, the service assigns a new name in each session. Otherwise it must be a node name, without
// "/", that does not resemble an assigned name. Join blocks while another session owns the name, so
// a restarted process regains it when its old session expires.
//
// If ctx is done first, no member is added and the error wraps a [client.WaitError]. Join can also
// fail with [client.ErrBadArguments] for an invalid name or an error from [client.Client.Register].
func (g *Group) Join(ctx context.Context, name string, metadata []byte) (*Membership, error) {
	options := []client.CreateOption{client.ContainerParents()}
	if name == "" {
		name, options = memberPrefix, append(options, client.Sequential())
	} else if fault := memberNameProblem(name); fault != "" {
		detail := fmt.Sprintf("the member name %q %s", name, fault)
		return nil, &Error{Op: "join", Path: g.path, Err: client.ErrBadArguments, Detail: detail}
	}
	r, err := g.c.Register(ctx, nodepath.Join(g.path, name), metadata, options...)
	if err != nil {
		return nil, failed("join", g.path, err)
	}
	return &Membership{r}, nil
}

// memberNameProblem returns the reason name is invalid for a member, or "". Names that look
// service-assigned are reserved. The service does not skip a sequence number whose name is already
// taken, so a later Join that is assigned that name would fail.
func memberNameProblem(name string) string {
	if number, ok := strings.CutPrefix(name, memberPrefix); ok && number != "" && number == sequence(name) {
		return "is reserved for names that the service assigns"
	}
	return nameProblem(name)
}

// A Membership represents this process in a [Group]. It is safe for concurrent use.
type Membership struct {
	node *client.Registration
}

// Name returns the member's chosen or most recently assigned name.
func (m *Membership) Name() string {
	path := m.node.Path()
	return nodepath.Name(path)
}

// Set replaces the member's metadata in the current and future sessions. See
// [client.Registration.Set].
func (m *Membership) Set(ctx context.Context, metadata []byte) error {
	return m.node.Set(ctx, metadata)
}

// State returns the membership state and a channel that is closed when it changes. The state is
// [client.RegistrationPending] between sessions, [client.RegistrationLost] if the node was deleted
// or the last session ended, and [client.RegistrationClosed] after Leave. The last two are final.
func (m *Membership) State() (client.RegistrationState, <-chan struct{}) { return m.node.State() }

// Err returns nil while this process is a member, and otherwise the reason. See
// [client.Registration.Err].
func (m *Membership) Err() error { return m.node.Err() }

// Leave removes the member and waits until it is no longer listed. If ctx is done first, removal
// completes once a server is reachable. Subsequent calls return nil.
func (m *Membership) Leave(ctx context.Context) error { return m.node.Close(ctx) }

// Members returns a snapshot of the group, sorted by name, that reflects every completed Join. An
// empty group is not an error.
func (g *Group) Members(ctx context.Context) ([]Member, error) {
	var members []Member
	for e, err := range readTree(ctx, g.c, g.path, 1, freshest(g.c)) {
		switch {
		case errors.Is(err, client.ErrNoNode):
			return nil, nil
		case err != nil:
			return nil, failed("members", g.path, err)
		case nodepath.Parent(e.Path) == g.path && e.Path != g.path:
			members = appendMember(members, &e)
		}
	}
	return members, nil
}

// appendMember appends the member that a node stands for, if the node is ephemeral.
func appendMember(members []Member, e *client.Entry) []Member {
	if e.Stat.Kind != client.KindEphemeral {
		return members
	}
	name := nodepath.Name(e.Path)
	return append(members, Member{Name: name, Metadata: e.Data, Session: client.SessionID(e.Stat.Owner), Joined: e.Stat.Czxid})
}

// Watch loads the member list and returns a watch that outlives ctx. It fails like [NewCache].
func (g *Group) Watch(ctx context.Context) (*Members, error) {
	cache, err := NewCache(ctx, g.c, g.path, RequireReadable(1))
	if err != nil {
		return nil, err
	}
	return &Members{cache: cache, path: g.path}, nil
}

// Members tracks a group's membership. It must be closed after use.
type Members struct {
	cache *Cache
	path  string
}

// Members returns the members, sorted by name, and a channel that is closed when they may have
// changed or [Members.Err] changes. It does not block. Rapid changes may be coalesced; compare
// Joined to detect a member that rejoined.
func (m *Members) Members() ([]Member, <-chan struct{}) {
	view, changed := m.cache.View()
	var members []Member
	for e := range view.Children(m.path) {
		members = appendMember(members, &e)
	}
	return members, changed
}

// Err returns the rejection that the watch is retrying, the reason it stopped, or nil. See
// [Cache.Err].
func (m *Members) Err() error { return m.cache.Err() }

// Done returns a channel that is closed when the watch stops.
func (m *Members) Done() <-chan struct{} { return m.cache.Done() }

// Close stops the watch and waits for its goroutine to exit.
func (m *Members) Close() { m.cache.Close() }
