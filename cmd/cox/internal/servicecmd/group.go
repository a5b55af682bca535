package servicecmd

import (
	"bytes"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/holdcmd"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

func GroupVerb() *command.Verb {
	return &command.Verb{
		Name:              "group",
		TimeoutPerRequest: true, Group: "Coordination",
		Summary: "join, list or watch a group",
		Details: `A relative NAME is resolved under /groups.

  cox group join web host-7 '{"port":8080}' -- ./server
  group list web
  cox group watch --json web`,
		Subcommands: []*command.Verb{{
			Name: "join", Args: "NAME [MEMBER] [METADATA]", ArgsMin: 1, ArgsMax: 3, Paths: 1, Program: true,
			Options: []parse.Option{holdcmd.SessionOption},
			Summary: "be a member until PROGRAM exits or you press Ctrl-C",
			Details: `Registers this process as MEMBER, or under a generated name. If another session holds the name, cox
reports that on stderr and waits. If a single command loses its session, it rejoins with a new one
and the program keeps running. The program is terminated only if the member's node is deleted. It
receives COXSWAIN_MEMBER and COXSWAIN_SERVERS in its environment.

  cox group join web host-7 '{"port":8080}' -- ./server`,
			Run: holdcmd.Under(layout.GroupsRoot, joinGroup),
		}, {
			Name: "list", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Summary: "print the members",
			Run:     holdcmd.Under(layout.GroupsRoot, listMembers), ReadOnly: command.Always,
		}, {
			Name: "watch", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Summary: "print the members, and their changes until Ctrl-C",
			Run:     holdcmd.Under(layout.GroupsRoot, watchMembers),
		}},
	}
}

type MemberRecord struct {
	Name    string `json:"name"`    // the member's name
	Session string `json:"session"` // the ID of its session
	Joined  string `json:"joined"`  // the zxid at which it joined
	render.DataJSON

	of recipes.Member
}

func newMemberRecord(m recipes.Member) MemberRecord {
	return MemberRecord{m.Name, m.Session.String(), m.Joined.String(), render.NewDataJSON(m.Metadata), m}
}

type MembersRecord struct {
	Path    string         `json:"path"`    // the group's path
	Members []MemberRecord `json:"members"` // the current members
}

func (r *MembersRecord) PrintText(o *render.Output) {
	rows := [][]string{{"member", "session", "joined", "metadata"}}
	for _, m := range r.Members {
		rows = append(rows, []string{m.Name, m.Session, m.Joined, string(m.of.Metadata)})
	}
	o.PrintTable("", rows)
}

// MemberChangeRecord is one event of "group watch". Event is Joined, Changed or Left.
type MemberChangeRecord struct {
	Event  string       `json:"event"`  // `Joined`, `Changed` or `Left`
	Member MemberRecord `json:"member"` // the member that the event concerns
}

func (r *MemberChangeRecord) PrintText(o *render.Output) {
	o.Printf("%-7s  %s  session %s  joined %s", r.Event, r.Member.Name, r.Member.Session, r.Member.Joined)
	if len(r.Member.of.Metadata) > 0 {
		o.Printf(" = %s", string(r.Member.of.Metadata))
	}
	o.Printf("\n")
}

func listMembers(c *command.Call, path string) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	members, err := recipes.NewGroup(cl, path).Members(ctx)
	if err != nil {
		return err
	}
	r := &MembersRecord{path, []MemberRecord{}}
	for _, m := range members {
		r.Members = append(r.Members, newMemberRecord(m))
	}
	return c.Print(r)
}

func joinGroup(c *command.Call, path string) error {
	c.RenewSession()
	cl, program, err := holdcmd.Holder(c, c.Ctx)
	if err != nil {
		return err
	}
	if name := c.Arg(1); name != "" {
		if note := holdcmd.OtherOwner(c, c.Ctx, cl, nodepath.Join(path, name)); note != "" {
			c.Out.Note("%s", note)
		}
	}
	m, err := recipes.NewGroup(cl, path).Join(c.Ctx, c.Arg(1), []byte(c.Arg(2)))
	if err != nil {
		return err
	}
	holding := c.RunSession(cl).HoldRegistration(nodepath.Join(path, m.Name()), m, m.Leave)
	record := &JoinedRecord{path, m.Name(), cl.Session().ID.String()}
	return holdcmd.Hold(c, holding, program, []string{"COXSWAIN_MEMBER=" + m.Name()}, record)
}

type JoinedRecord struct {
	Path    string `json:"path"`    // the group's path
	Member  string `json:"member"`  // the member's name
	Session string `json:"session"` // the ID of its session
}

func (r *JoinedRecord) PrintText(o *render.Output) { o.Printf("Joined %s as %s\n", r.Path, r.Member) }

// watchMembers prints the group's current members, and then every change until Ctrl-C.
func watchMembers(c *command.Call, path string) error {
	c.RenewSession()
	cl, err := c.Client()
	if err != nil {
		return err
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	members, err := recipes.NewGroup(cl, path).Watch(ctx)
	if err != nil {
		return err
	}
	defer members.Close()
	var before []recipes.Member
	check := checker(c, members)
	return follow(c, cl, "the watch", func() (<-chan struct{}, error) {
		now, changed := members.Members()
		if err := check(); err != nil {
			return nil, err
		}
		for _, change := range memberChanges(before, now) {
			if err := c.Print(change); err != nil {
				return nil, err
			}
		}
		before = now
		return changed, nil
	})
}

// memberChanges returns the members that have left, then those that have joined or changed.
func memberChanges(before, now []recipes.Member) (all []*MemberChangeRecord) {
	index := func(members []recipes.Member) map[string]recipes.Member {
		named := map[string]recipes.Member{}
		for _, m := range members {
			named[m.Name] = m
		}
		return named
	}
	was, is := index(before), index(now)
	for _, m := range before {
		if is[m.Name].Joined != m.Joined {
			all = append(all, &MemberChangeRecord{"Left", newMemberRecord(m)})
		}
	}
	for _, m := range now {
		switch old := was[m.Name]; {
		case old.Joined != m.Joined:
			all = append(all, &MemberChangeRecord{"Joined", newMemberRecord(m)})
		case !bytes.Equal(old.Metadata, m.Metadata):
			all = append(all, &MemberChangeRecord{"Changed", newMemberRecord(m)})
		}
	}
	return all
}
