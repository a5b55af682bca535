package main

import (
	"bytes"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/recipes"
)

func groupVerb() *verb {
	return &verb{
		Syntax: parse.Syntax{
			Name: "group", Args: "join|list|watch NAME [MEMBER] [METADATA]", ArgsMin: 2, ArgsMax: 4, Program: true, Paths: 2,
			Options: []parse.Option{sessionOption},
		},
		timeoutPerRequest: true, actions: []string{"join", "list", "watch"}, group: "Coordination",
		summary: "join, list or watch a group",
		details: `join registers this process as MEMBER, or under a generated name, until PROGRAM exits or you press
Ctrl-C. If another session holds the name, cox reports that on stderr and waits. If a single command
loses its session, it rejoins with a new one and the program keeps running. The program is
terminated only if the member's node is deleted. It receives COXSWAIN_MEMBER and COXSWAIN_SERVERS in
its environment.

list prints the members. watch also prints changes until Ctrl-C. A relative NAME is resolved under
/groups.

  cox group join web host-7 '{"port":8080}' -- ./server
  group list web
  cox group watch --json web`,
		run: runGroup, readOnly: actionIs("list"),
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

func runGroup(c *call) error {
	action := c.Args[0]
	path, err := c.pathOf(c.Args[1], "/groups")
	switch {
	case err != nil:
		return err
	case action != "join" && action != "list" && action != "watch":
		return c.Misuse("group subcommand must be join, list or watch, not %q", action)
	case action != "join" && (len(c.Args) > 2 || c.Program != nil):
		return c.Misuse("group %s takes a NAME only", action)
	case action == "join":
		return c.joinGroup(path)
	}
	connect := c.renewingClient
	if action == "list" {
		connect = c.client
	}
	cl, err := connect()
	if err != nil {
		return err
	}
	group := recipes.NewGroup(cl, path)
	ctx, cancel := c.requestContext()
	defer cancel()
	if action == "list" {
		members, err := group.Members(ctx)
		if err != nil {
			return err
		}
		r := &membersRecord{path, []memberRecord{}}
		for _, m := range members {
			r.Members = append(r.Members, newMemberRecord(m))
		}
		return c.print(r)
	}
	members, err := group.Watch(ctx)
	if err != nil {
		return err
	}
	defer members.Close()
	return c.watchMembers(cl, members)
}

func (c *call) joinGroup(path string) error {
	// For a single command, replace the session if it expires. The member then rejoins in the new
	// one.
	c.shell.renew = c.shell.mode == oneShot
	cl, program, err := c.holder(c.ctx)
	if err != nil {
		return err
	}
	if name := c.Arg(2); name != "" {
		if note := c.otherOwner(c.ctx, cl, nodepath.Join(path, name)); note != "" {
			c.out.Note("%s", note)
		}
	}
	m, err := recipes.NewGroup(cl, path).Join(c.ctx, c.Arg(2), []byte(c.Arg(3)))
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
func (c *call) watchMembers(cl *client.Client, members *recipes.Members) error {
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
