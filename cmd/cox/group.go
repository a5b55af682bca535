package main

import (
	"bytes"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/recipes"
)

const groupsRoot = "/groups"

func groupVerb() *verb {
	return &verb{
		Syntax:            parse.Syntax{Name: "group"},
		timeoutPerRequest: true, group: "Coordination",
		summary: "join, list or watch a group",
		details: `A relative NAME is resolved under /groups.

  cox group join web host-7 '{"port":8080}' -- ./server
  group list web
  cox group watch --json web`,
		subcommands: []*verb{{
			Syntax: parse.Syntax{
				Name: "join", Args: "NAME [MEMBER] [METADATA]", ArgsMin: 1, ArgsMax: 3, Paths: 1, Program: true,
				Options: []parse.Option{sessionOption},
			},
			summary: "be a member until PROGRAM exits or you press Ctrl-C",
			details: `Registers this process as MEMBER, or under a generated name. If another session holds the name, cox
reports that on stderr and waits. If a single command loses its session, it rejoins with a new one
and the program keeps running. The program is terminated only if the member's node is deleted. It
receives COXSWAIN_MEMBER and COXSWAIN_SERVERS in its environment.

  cox group join web host-7 '{"port":8080}' -- ./server`,
			run: under(groupsRoot, (*call).joinGroup),
		}, {
			Syntax:  parse.Syntax{Name: "list", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1},
			summary: "print the members",
			run:     under(groupsRoot, (*call).listMembers), readOnly: always,
		}, {
			Syntax:  parse.Syntax{Name: "watch", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1},
			summary: "print the members, and their changes until Ctrl-C",
			run:     under(groupsRoot, (*call).watchMembers),
		}},
	}
}

type memberRecord struct {
	Name    string `json:"name"`    // the member's name
	Session string `json:"session"` // the ID of its session
	Joined  string `json:"joined"`  // the zxid at which it joined
	render.DataJSON

	of recipes.Member
}

func newMemberRecord(m recipes.Member) memberRecord {
	return memberRecord{m.Name, m.Session.String(), m.Joined.String(), render.NewDataJSON(m.Metadata), m}
}

type membersRecord struct {
	Path    string         `json:"path"`    // the group's path
	Members []memberRecord `json:"members"` // the current members
}

func (r *membersRecord) PrintText(o *render.Output) {
	rows := [][]string{{"member", "session", "joined", "metadata"}}
	for _, m := range r.Members {
		rows = append(rows, []string{m.Name, m.Session, m.Joined, string(m.of.Metadata)})
	}
	o.PrintTable("", rows)
}

// memberChangeRecord is one event of "group watch". Event is Joined, Changed or Left.
type memberChangeRecord struct {
	Event  string       `json:"event"`  // `Joined`, `Changed` or `Left`
	Member memberRecord `json:"member"` // the member that the event concerns
}

func (r *memberChangeRecord) PrintText(o *render.Output) {
	o.Printf("%-7s  %s  session %s  joined %s", r.Event, r.Member.Name, r.Member.Session, r.Member.Joined)
	if len(r.Member.of.Metadata) > 0 {
		o.Printf(" = %s", string(r.Member.of.Metadata))
	}
	o.Printf("\n")
}

func (c *call) listMembers(path string) error {
	cl, err := c.client()
	if err != nil {
		return err
	}
	ctx, cancel := c.requestContext()
	defer cancel()
	members, err := recipes.NewGroup(cl, path).Members(ctx)
	if err != nil {
		return err
	}
	r := &membersRecord{path, []memberRecord{}}
	for _, m := range members {
		r.Members = append(r.Members, newMemberRecord(m))
	}
	return c.print(r)
}

func (c *call) joinGroup(path string) error {
	c.renewSession()
	cl, program, err := c.holder(c.ctx)
	if err != nil {
		return err
	}
	if name := c.Arg(1); name != "" {
		if note := c.otherOwner(c.ctx, cl, nodepath.Join(path, name)); note != "" {
			c.out.Note("%s", note)
		}
	}
	m, err := recipes.NewGroup(cl, path).Join(c.ctx, c.Arg(1), []byte(c.Arg(2)))
	if err != nil {
		return err
	}
	holding := c.session(cl).HoldRegistration(nodepath.Join(path, m.Name()), m, m.Leave)
	record := &joinedRecord{path, m.Name(), cl.Session().ID.String()}
	return c.hold(holding, program, []string{"COXSWAIN_MEMBER=" + m.Name()}, record)
}

type joinedRecord struct {
	Path    string `json:"path"`    // the group's path
	Member  string `json:"member"`  // the member's name
	Session string `json:"session"` // the ID of its session
}

func (r *joinedRecord) PrintText(o *render.Output) { o.Printf("Joined %s as %s\n", r.Path, r.Member) }

// watchMembers prints the group's current members, and then every change until Ctrl-C.
func (c *call) watchMembers(path string) error {
	c.renewSession()
	cl, err := c.client()
	if err != nil {
		return err
	}
	ctx, cancel := c.requestContext()
	defer cancel()
	members, err := recipes.NewGroup(cl, path).Watch(ctx)
	if err != nil {
		return err
	}
	defer members.Close()
	var before []recipes.Member
	return c.follow(cl, "the watch", func() (<-chan struct{}, error) {
		now, changed := members.Members()
		if err := members.Err(); err != nil {
			return nil, err
		}
		for _, change := range memberChanges(before, now) {
			if err := c.print(change); err != nil {
				return nil, err
			}
		}
		before = now
		return changed, nil
	})
}

// memberChanges returns the members that have left, then those that have joined or changed.
func memberChanges(before, now []recipes.Member) (all []*memberChangeRecord) {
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
			all = append(all, &memberChangeRecord{"Left", newMemberRecord(m)})
		}
	}
	for _, m := range now {
		switch old := was[m.Name]; {
		case old.Joined != m.Joined:
			all = append(all, &memberChangeRecord{"Joined", newMemberRecord(m)})
		case !bytes.Equal(old.Metadata, m.Metadata):
			all = append(all, &memberChangeRecord{"Changed", newMemberRecord(m)})
		}
	}
	return all
}
