package exportcmd

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/export"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

// importConflictsShown is the number of conflicts that an import lists.
const importConflictsShown = 20

func ImportVerb() *command.Verb {
	return &command.Verb{
		Name: "import", Args: "FILE|-", ArgsMin: 1, ArgsMax: 1,
		Options: []parse.Option{
			parse.Setting("", "to", "PATH", "import under this path instead of the original one"),
			parse.Flag("", "replace", "overwrite existing nodes whose data differs"),
			parse.Flag("", "delete", "delete existing nodes that are not in FILE"),
			parse.Flag("", "yes", "with --delete: accept a FILE in format 1, which may be truncated"),
			parse.Flag("", "allow-exposure", "import nodes that will be less protected than in their source"),
			parse.Flag("", "allow-lower-fences", "import without raising the cluster's zxid to that of FILE"),
			parse.Flag("", "delete-acls", "with --replace: remove the ACL of nodes that have none in FILE"),
			parse.Setting("", "skip", "PREFIX,…", "skip keys or paths in FILE that start with a PREFIX"),
			parse.Flag("", "skip-leased", "skip the leased keys in the output of etcdctl, which lacks their TTLs"),
			parse.Flag("", "drop-fields", "discard fields that nodes cannot store, such as Consul's flags"),
			parse.Flag("n", "dry-run", "print the changes in diff format without applying them"),
			parse.Flag("", "unordered", "write etcd keys in batches, which is faster but loses their order"),
			parse.Flag("", "atomic", "fail instead of importing in batches"),
		},
		TimeoutPerRequest: true, Group: "Trees",
		Summary: "import nodes from an export file",
		Details: `FILE is the output of export, which you may edit, or - for standard input. The output of "etcdctl
get --prefix -w json" and "consul kv export" is also accepted, and may be concatenated. Leased etcd
keys, missing pages and trailing data are errors. Keys become paths. For programs that keep their
etcd client, use coxswain import --from-etcd instead.

Missing nodes are created. If an existing node has different data, nothing is imported unless you
pass --replace. Existing nodes keep their kind. Ephemeral and unreadable nodes are never changed or
deleted. If FILE was exported with --zxids, nodes modified since then are not overwritten.

import rejects a truncated export, and one whose nodes would lose their protection. It creates
missing namespaces and quotas, and raises sequence counters and the zxid to those in FILE.

The import is atomic if it fits in one transaction. Otherwise it runs in batches, and the output
says so. New etcd keys take one transaction per revision, unless you pass --unordered or
--atomic. Rerun an interrupted import to resume it.

  cox import app.jsonl
  cox import --replace --delete --dry-run app.jsonl
  etcdctl get --prefix "" -w json | cox import --to /old -
  consul kv export | cox import --to /consul -`,
		Run: runImport, ReadOnly: func(c *command.Call) bool { return c.Has("dry-run") },
	}
}

type ImportRecord struct {
	Path      string `json:"path"`              // the root of the imported subtree
	Created   int64  `json:"created"`           // the number of nodes created
	Set       int64  `json:"set"`               // the number of nodes overwritten
	Deleted   int64  `json:"deleted"`           // the number of nodes deleted
	Unchanged int64  `json:"unchanged"`         // the number of nodes that already matched
	Raised    int64  `json:"raised,omitempty"`  // the number of existing nodes whose sequence counter was raised
	Atomic    bool   `json:"atomic"`            // true if the import is one transaction
	DryRun    bool   `json:"dry_run,omitempty"` // true with `--dry-run`
}

func (r *ImportRecord) PrintText(o *render.Output) {
	done, parts := "Imported", ""
	switch {
	case r.DryRun:
		done = "Would import"
	case !r.Atomic:
		parts = "; in parts: more than one transaction takes"
	}
	var counts []string
	for _, part := range []struct {
		nodes int64
		what  string
	}{{r.Created, "created"}, {r.Set, "set"}, {r.Deleted, "deleted"}, {r.Unchanged, "unchanged"}} {
		if part.nodes > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", part.nodes, part.what))
		}
	}
	if r.Raised > 0 {
		counts = append(counts, render.Count(r.Raised, "counter")+" raised")
	}
	o.Printf("%s %s (%s%s)\n", done, r.Path, strings.Join(counts, ", "), parts)
}

func runImport(c *command.Call) error {
	to := c.Values["to"]
	if len(to) > 1 {
		to = strings.TrimSuffix(to, "/") // tab completion appends a slash
	}
	options := export.Options{Root: to, SkipLeased: c.Has("skip-leased"), DropFields: c.Has("drop-fields")}
	if c.Has("skip") {
		options.Skip = strings.Split(c.Values["skip"], ",")
	}
	switch {
	case slices.Contains(options.Skip, ""):
		return c.Misuse("--skip: a prefix is empty")
	case c.Has("skip") && c.Has("delete"):
		return c.Misuse("--skip cannot be used with --delete, which would delete the skipped nodes")
	case c.Has("delete-acls") && !c.Has("replace"):
		return c.Misuse("--delete-acls needs --replace")
	}
	file, err := readExport(c, c.Args[0], options)
	if err != nil {
		return err
	}
	defer file.Close()
	if file.Foreign != "" && c.Has("delete") && to == "" {
		return c.Misuse("--delete needs --to for the keys of %s: it would delete everything else", file.Foreign)
	}
	if file.Version == 1 && c.Has("delete") && !c.Has("yes") && !c.Has("dry-run") {
		return errors.New("the export has format 1, which does not show whether it is complete; nothing was imported. " +
			"Check it with --dry-run, and add --yes to delete the nodes that it lacks")
	}
	if file.Leased > 0 {
		c.Out.Note("%s skipped: leased etcd keys are not imported", render.Count(int64(file.Leased), "key"))
	}
	if c.Has("skip") {
		c.Out.Note("%s skipped", render.Count(int64(file.Skipped), "key"))
	}
	if file.Stripped > 0 {
		c.Out.Note("fields dropped from %s", render.Count(int64(file.Stripped), "key"))
	}
	p := ImportPlan{
		Call: c, File: file, Replace: c.Has("replace"), delete: c.Has("delete"),
		deleteACLs: c.Has("delete-acls"), dryRun: c.Has("dry-run"),
		unordered: c.Has("atomic") || c.Has("unordered"), allowExposure: c.Has("allow-exposure"),
	}
	if err := p.Make(); err != nil {
		return err
	}
	atomic := p.fitsOne() && len(p.destination.missing) == 0
	if missing := p.destination.missing; len(missing) > 0 && c.Has("atomic") {
		return fmt.Errorf("namespace %s does not exist; create it first, or omit --atomic", missing[0].Name)
	}
	if !atomic && c.Has("atomic") {
		return fmt.Errorf("%s with %d bytes exceed the transaction limit; omit --atomic to import in batches",
			render.Count(int64(len(p.steps)), "change"), p.bytes)
	}
	if !c.Has("dry-run") {
		if err := p.prepare(); err != nil {
			return err
		}
		if err := p.CarryOut(); err != nil {
			return err
		}
	}
	if err := p.createQuotas(); err != nil {
		return err
	}
	return c.Print(&ImportRecord{file.Root, p.created, p.set, p.deleted, p.unchanged, p.raised, atomic, c.Has("dry-run")})
}

// readExport opens an export file, or standard input for "-". If the file has several mistakes, it
// prints them before returning the error.
func readExport(c *command.Call, name string, options export.Options) (*export.File, error) {
	in, shown := c.Stdin(), "standard input"
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		in, shown = file, name
	} else if !c.Single() {
		return nil, c.Misuse("cannot import standard input in the shell or a script; name a file")
	}
	file, err := export.Read(in, options)
	if mistakes, ok := errors.AsType[*export.Mistakes](err); ok && mistakes.Count > 1 {
		for _, mistake := range mistakes.List {
			c.Out.Note("%s", mistake)
		}
		err = fmt.Errorf("%d mistakes", mistakes.Count)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", shown, err)
	}
	if file.Unreadable > 0 {
		c.Out.Note("%s lacks %s that its export could not read", shown, render.Count(int64(file.Unreadable), "node"))
	}
	return file, nil
}
