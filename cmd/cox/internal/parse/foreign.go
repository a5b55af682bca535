package parse

import (
	"slices"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

// anyVersion is ZooKeeper's version for an unconditional write.
const anyVersion = "-1"

// takeTrailing sets the [Syntax].Trailing option from an extra argument, as in "delete /a 3" or
// "ls /a true". It reports whether arg is valid for that option.
func (c *Command) takeTrailing(arg string) bool {
	option := c.syntax.Trailing
	_, err := usertext.Uint(arg)
	switch {
	case c.Has(option):
		return false
	case option == version.Long && (err == nil || arg == anyVersion):
		c.Values[option] = arg
		return true
	case option == Watch.Long && (arg == "true" || arg == "watch"):
		c.Values[option] = ""
		return true
	}
	return option == Watch.Long && arg == "false"
}

// subtreeOptions are the options that other shells use to select a whole subtree.
var subtreeOptions = []string{"r", "R", "rf", "fr", "Rf", "recurse", "recursive", "prefix", "from-key"}

// subtreeCommands always apply to a whole subtree.
var subtreeCommands = []string{"deleteall", "cp", "mv", "export", "import", "diff", "find", "du", "tree"}

// InsteadOfLease is the hint for users who look for etcd's leases.
const InsteadOfLease = "use create -e for an ephemeral node, or create -t for a TTL"

// foreignOptions maps options of etcdctl, consul and earlier releases, keyed by "COMMAND OPTION", to
// hints about their equivalents.
var foreignOptions = map[string]string{
	"get keys-only": "ls -R prints the paths of all nodes", "get count-only": "du counts the nodes", "get print-value-only": "get prints only the data",
	"get limit": "use ls --page to limit the output", "watch rev": "--since begins after a transaction", "watch prev-kv": "--before prints the data before the change",
	"put file": "--data-file reads the data from a file", "set file": "--data-file reads the data from a file",
	"create file": "--data-file reads the data from a file",
	"put lease":   InsteadOfLease,
	"lock ttl":    "use --session to set how soon a dead holder loses the lock",
	"import etcd": "use coxswain import --from-etcd HOST:PORT, which also keeps leases, versions and revisions",
}

// foreignOption returns a hint about what to use instead of name, an option from another tool such
// as etcdctl or rm. It returns "" if there is no hint.
func (s *Syntax) foreignOption(name string) string {
	if !slices.Contains(subtreeOptions, name) {
		return foreignOptions[s.Name+" "+name]
	}
	i := slices.IndexFunc(s.Options, func(o Option) bool { return o.Long == "recursive" })
	switch {
	case s.Name == "delete":
		return "use deleteall to delete a subtree"
	case i >= 0:
		return "-" + s.Options[i].Short + " includes all nodes below"
	case slices.Contains(subtreeCommands, s.Name):
		return s.Name + " always includes all nodes below"
	}
	return ""
}
