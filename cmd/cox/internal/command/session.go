package command

import (
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func sessionVerb() *Verb {
	return &Verb{
		Name:              "session",
		TimeoutPerRequest: true, Group: "Session",
		Summary: "print the session, or share one between commands",
		Details: `Without a subcommand, prints the session's ID, timeout, server and state. "valid" is how long the
session is guaranteed to survive without reaching a server, "name" is the client name shown by
sessions, and "zxid" is the latest transaction seen, for use with --at-least. The session is closed
and its ephemeral nodes are deleted when cox exits, or after the timeout if cox crashes.

Commands that use the same --session-file or COX_SESSION_FILE share a session. create opens it and
prints its ID. The session keeps its ephemeral nodes and leased locks between commands, and expires
if it is idle for its timeout. Run keep in the background to renew it until Ctrl-C, and end to close
it. Only one command uses the session at a time, and programs started by cox get their own. Protect
the file: anyone who can read it can use the session.

  session
  export COX_SESSION_FILE=worker.session
  cox session create --ttl 1m
  cox create -e /workers/a
  cox lock --lease backup
  cox session end`,
		Run: (*Call).printSessionInfo,
		Subcommands: []*Verb{{
			Name: "create",
			Options: []parse.Option{
				parse.Setting("", "ttl", "DURATION", "the session's timeout, 1s to 10m (default 10s)"),
				parse.Setting("", "name", "NAME", "the client name that sessions and why show"),
			},
			Summary: "open a shared session, and print its ID",
			Run:     withSessionFile((*Call).createSession),
		}, {
			Name:    "keep",
			Summary: "renew the shared session until Ctrl-C",
			Run:     withSessionFile((*Call).keepSession),
		}, {
			Name:    "end",
			Summary: "close the shared session, and remove its file",
			Run:     withSessionFile((*Call).endSession),
		}},
	}
}

type sessionRecord struct {
	ID         string `json:"id"`           // the session's ID
	TimeoutMS  int64  `json:"timeout_ms"`   // its timeout
	Server     string `json:"server"`       // the address of its server
	ServerID   uint64 `json:"server_id"`    // the ID of that server
	State      string `json:"state"`        // the connection's state, such as `connected`
	ValidForMS int64  `json:"valid_for_ms"` // how long the session is certain to live without another response
	Name       string `json:"name"`         // the client's name
	Zxid       string `json:"zxid"`         // the latest transaction that the client has seen

	created bool // print only the ID, for scripts
}

func (r *sessionRecord) PrintText(o *render.Output) {
	if r.created {
		o.Printf("%s\n", r.ID)
		return
	}
	o.Printf("id       %s\n", r.ID)
	o.Printf("timeout  %v\n", time.Duration(r.TimeoutMS)*time.Millisecond)
	o.Printf("server   %s (id %d)\n", r.Server, r.ServerID)
	o.Printf("state    %s\n", r.State)
	o.Printf("valid    for %v\n", time.Duration(r.ValidForMS)*time.Millisecond)
	o.Printf("name     %s\n", r.Name)
	o.Printf("zxid     %s\n", r.Zxid)
}

// withSessionFile wraps the run function of a subcommand that needs --session-file.
func withSessionFile(run func(*Call) error) func(*Call) error {
	return func(c *Call) error {
		switch {
		case c.shell.mode != oneShot:
			return c.Misuse("%s is not available in the shell or in scripts", c.Name())
		case c.shell.shared == nil:
			return c.Misuse("%s needs a file for the session: cox --session-file FILE %[1]s, or COX_SESSION_FILE", c.Name())
		}
		return run(c)
	}
}

func (c *Call) printSessionInfo() error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	state, _ := cl.State()
	if state == client.Expired {
		return cl.Err()
	}
	return c.Print(c.sessionInfo(cl))
}

func (c *Call) sessionInfo(cl *client.Client) *sessionRecord {
	state, _ := cl.State()
	info := cl.Session()
	return &sessionRecord{
		ID: info.ID.String(), TimeoutMS: info.Timeout.Milliseconds(), Server: c.shell.Server(), ServerID: info.Server, State: state.String(),
		ValidForMS: info.ValidFor().Milliseconds(), Name: c.shell.Config().Name, Zxid: cl.LastZxid().String(),
	}
}
