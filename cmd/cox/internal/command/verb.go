package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

// A Verb defines a command: its syntax, help and implementation. Each verb has its own file. Single
// commands, the shell and scripts share one table.
type Verb struct {
	parse.Syntax
	Aliases []string
	Choices []string // the values of the first argument, if they are a fixed set

	InSession bool // only where several commands share a session: in the shell and in scripts
	atPrompt  bool // only in the interactive shell

	Group   string // heading in the list of commands
	Summary string // one line, without a full stop
	Details string // what help COMMAND adds: rules and examples

	// Subcommands are selected by the first argument. Each has its own syntax, help and Run, and
	// inherits Group, TimeoutPerRequest and ChangesAccess.
	Subcommands []*Verb

	Run func(*Call) error // nil if a subcommand is required
	// ReadOnly reports whether a call only reads, even though the verb has no --level option. Such a
	// call needs no session, and cox -r makes it use stale reads. It may be nil, which means false.
	ReadOnly func(*Call) bool
	// TimeoutPerRequest applies --timeout to each request instead of the whole command. It is set
	// for verbs that make many requests or wait for the user.
	TimeoutPerRequest bool
	// ChangesAccess is set if the verb changes users, roles, quotas or namespaces in calls for
	// which ReadOnly is false.
	ChangesAccess bool
	// Asks is set if exit status 1 means a negative result. Errors then exit with exitNoAnswer.
	Asks       bool
	offline    bool // the verb contacts no server
	Operations bool // transaction operations follow the options; see Call.Words
}

// Builtin returns one of the verbs that control the shell itself, and so belong to this package.
func Builtin(name string) *Verb {
	verbs := []*Verb{
		loginVerb(), sessionVerb(), connectVerb(), closeVerb(), historyVerb(), redoVerb(), quitVerb(), completionVerb(), helpVerb(),
	}
	return verbs[slices.IndexFunc(verbs, func(v *Verb) bool { return v.Name == name })]
}

// Always is the value of [Verb.ReadOnly] for a verb that never writes.
func Always(*Call) bool { return true }

// find returns the verb with the given name or alias. For an unknown name it returns a usage error
// with a suggestion.
func (s *shell) find(name string) (*Verb, error) {
	for _, v := range s.verbs {
		if v.Name == name || slices.Contains(v.Aliases, name) {
			return v, nil
		}
	}
	hint := "help lists the commands"
	if known, ok := foreignCommands[strings.ToLower(name)]; ok {
		hint = known
	} else if near := usertext.Nearest(name, s.names()); near != "" {
		hint = "did you mean " + near + "? (help lists the commands)"
	}
	return nil, &parse.UsageError{Text: fmt.Sprintf("unknown command %q: %s", name, hint)}
}

const (
	seeStatus   = "status shows the servers, the leader and any problems"
	seeMembers  = "status shows the servers; coxswain members changes them, on a machine where one runs"
	seeBackup   = "coxswain backup saves the data of the cluster, on a machine where a server runs; export prints nodes as text"
	seeTransfer = "coxswain members transfer ID makes a server the leader, on a machine where one runs"
	seeKeys     = "use get, put, delete, ls and watch as top-level commands"
	seeServices = "service list shows the services and where they run"
	noDirectory = "paths are absolute; connect HOST:PORT/app makes them relative to /app"
	automatic   = "the servers do this automatically"
)

// foreignCommands maps commands from other shells to hints about the cox equivalent.
var foreignCommands = map[string]string{
	"clear": "Ctrl-L clears the screen",
	"cox":   "you are already in cox; type the command alone (help lists them)",
	"ps":    "sessions lists the clients", "cons": "sessions lists the clients",
	"dir": "ls lists a node's children", "keys": "ls -R lists all nodes",

	"auth": "login opens a session as a user; access required makes logins mandatory", "passwd": "user password NAME changes a password",

	"edit": "get prints a node's data and set replaces it; the console has an editor",
	"cd":   noDirectory, "pwd": noDirectory,

	"ls2": "ls -s prints the stat as well",

	"health": seeStatus, "endpoint": seeStatus, "srvr": seeStatus, "mntr": seeStatus, "ruok": seeStatus, "info": seeStatus, "leader": seeStatus, "alarm": seeStatus,
	"members": seeMembers, "member": seeMembers, "servers": seeMembers, "operator": seeMembers, "reconfig": seeMembers,
	"move-leader": seeTransfer,

	"snapshot": seeBackup, "backup": seeBackup, "dump": "export prints a node and all below it as text",
	"restore": "coxswain restore makes a new cluster from a backup; import reads what export printed",
	"compact": automatic, "compaction": automatic, "defrag": automatic,

	"make-mirror": "mirror run keeps a standby cluster in step with its source", "promote": "mirror promote --from makes a standby writable",

	"release": "unlock releases what lock --lease took", "resign": "unlock /elections/NAME resigns after elect --lease",

	"kv": seeKeys, "lease": parse.InsteadOfLease, "ttl": parse.InsteadOfLease, "services": seeServices, "catalog": seeServices,

	"quota": "listquota shows the quotas of a path, setquota and delquota change them",
}

// names returns the names of the verbs that can be used in this mode.
func (s *shell) names() []string {
	var names []string
	for _, v := range s.verbs {
		if v.InSession && s.mode == oneShot || v.atPrompt && s.mode != interactive {
			continue
		}
		names = append(names, v.Name)
	}
	return names
}
