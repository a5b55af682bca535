package exportcmd

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/bulk"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/export"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/frontend/exportline"
	"github.com/coxswain-io/coxswain/internal/frontend/namespace"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func ExportVerb() *command.Verb {
	return &command.Verb{
		Name: "export", Args: "[PATH]", ArgsMax: 1, Paths: 1,
		Options: slices.Concat([]parse.Option{
			parse.Flag("", "zxids", "include zxids, so that import does not overwrite later changes"),
			parse.Flag("", "counters", "include versions too, so that a copy never repeats them"),
			parse.Flag("", "skip-unreadable", "omit unreadable nodes; import leaves them untouched"),
			parse.AsOf,
		}, parse.Freshness),
		TimeoutPerRequest: true, Group: "Trees",
		Summary: "export a subtree as JSON lines",
		Details: `Prints one JSON object per node, with its path relative to PATH and its data as text or base64. The
export is a consistent snapshot sorted by path. PATH defaults to the root. The last line marks the
export as complete, and import rejects a file that lacks it. Without --skip-unreadable, an
unreadable node fails the export.

Data, kinds, TTLs, jobs' due times, ACLs, sequence counters, namespaces and quotas are preserved,
and so are etcd's leased keys and revision order. Ephemeral nodes and etcd's lock keys are omitted.
Without --counters, import resets versions, except those of etcd keys. To export users and roles,
name /coxswain/access explicitly. The last example reverts every change after transaction 0x1e.

  cox export /app > app.jsonl
  cox export /app | cox -s other:7181 import --to /copy -
  cox export --as-of 0x1e /app | cox import --replace --delete --delete-acls -`,
		Run: runExport,
	}
}

func runExport(c *command.Call) error {
	e := exporter{Call: c, root: cmp.Or(c.Arg(0), "/")}
	err := e.run()
	if err != nil && e.begun {
		// Record the reason, which import shows when it rejects the file.
		_ = c.Out.PrintJSON(export.Incomplete{Reason: err.Error()})
	}
	return cmp.Or(err, c.Out.Flush())
}

// An exporter prints one export.
type exporter struct {
	*command.Call
	root      string
	zxid      client.Zxid     // of the snapshot
	begun     bool            // the header has been printed
	namespace namespace.Scope // the latest one that a node's path has named
	omitted   int64           // number of ephemeral nodes
	keyspace  keyspaceFacts   // of the latest etcd key
}

func (e *exporter) run() error {
	options, err := bulk.AsOf(e.Call)
	if err != nil {
		return err
	}
	var unreadable []string
	for n, err := range subtreeNodes(e.Call, e.root, &unreadable, append(options, client.WithZxid(&e.zxid))...) {
		if err == nil && !e.begun {
			err = e.begin()
		}
		if err == nil {
			err = e.printNode(n)
		}
		if err != nil {
			return err
		}
	}
	if len(unreadable) > 0 && !e.Has("skip-unreadable") {
		return notReadable(unreadable, "--skip-unreadable exports the others")
	}
	for _, path := range unreadable {
		if err := e.Out.PrintJSON(export.Line{Path: nodepath.Relative(path, e.root), Unreadable: true}); err != nil {
			return err
		}
	}
	if len(unreadable) > 0 {
		e.Out.Note("%s skipped for lack of read permission: %s", render.Count(int64(len(unreadable)), "node"), render.Some(unreadable))
	}
	if e.omitted > 0 {
		e.Out.Note("%s skipped: ephemeral nodes are not exported", render.Count(e.omitted, "ephemeral node"))
	}
	if err := e.printQuotas(); err != nil {
		return err
	}
	return e.Out.PrintJSON(exportline.EndRecord(e.zxid))
}

// begin prints the header.
func (e *exporter) begin() error {
	cl, err := e.Client()
	if err != nil {
		return err
	}
	ctx, cancel := e.RequestContext()
	defer cancel()
	who, err := cl.WhoAmI(ctx)
	if err != nil {
		return err
	}
	e.begun = true
	var guard client.Zxid
	if e.Has("zxids") {
		guard = e.zxid
	}
	return e.Out.PrintJSON(export.NewHeader(e.root, guard).WithLogins(modeOf(who), e.Endpoint().WholePath(e.root)))
}

func (e *exporter) printNode(n export.Node) error {
	path := e.root
	if n.Path != "" {
		path = nodepath.Join(e.root, n.Path)
	}
	if err := e.printNamespace(namespace.At(e.Endpoint().WholePath(path))); err != nil {
		return err
	}
	if n.Key != (export.Key{}) {
		if err := e.completeKey(path, &n.Key); err != nil {
			return err
		}
	}
	if n.Omitted(e.Endpoint().WholePath(path)) {
		if n.Kind == znode.Ephemeral {
			e.omitted++
		}
		return nil
	}
	if !e.Has("zxids") {
		n.Mzxid = 0
	}
	if !e.Has("counters") && n.Key == (export.Key{}) {
		n.Counters.Version = 0
	}
	return e.Out.PrintJSON(export.NewLine(&n))
}

// printNamespace prints the named namespace before its first node, if it exists.
func (e *exporter) printNamespace(name namespace.Scope) error {
	if name == "" || name == e.namespace {
		return nil
	}
	e.namespace = name
	n, exists, err := lookUpNamespace(e.Call, string(name))
	if !exists {
		return err
	}
	return e.Out.PrintJSON(exportline.NamespaceRecord(n, e.Endpoint().WholePath(e.root)))
}

// printQuotas prints the current quotas at and below the root.
func (e *exporter) printQuotas() error {
	cluster, err := e.Cluster()
	if err != nil {
		return err
	}
	root := e.Endpoint().WholePath(e.root)
	var quotas []access.Quota
	ctx, cancel := e.RequestContext()
	defer cancel()
	for record, err := range cluster.List(ctx, access.QuotaRoot, client.WithData()) {
		if errors.Is(err, client.ErrNoAuth) {
			quotas, err = e.readableQuotas(ctx, cluster, root)
		}
		if err != nil && !errors.Is(err, client.ErrNoNode) {
			return err
		}
		if q, err := access.ParseQuota(record.Path, string(record.Data)); err == nil && !q.None() {
			quotas = append(quotas, q)
		}
	}
	slices.SortFunc(quotas, func(a, b access.Quota) int { return nodepath.Compare(a.Path, b.Path) })
	for _, q := range quotas {
		if !nodepath.Within(q.Path, root) {
			continue
		}
		if err := e.Out.PrintJSON(exportline.QuotaRecord(q, root)); err != nil {
			return err
		}
	}
	return nil
}

// readableQuotas returns the quotas at and below root that a user who is not an administrator
// can see, with their paths in the cluster.
func (e *exporter) readableQuotas(ctx context.Context, cluster *client.Client, root string) (quotas []access.Quota, _ error) {
	view, err := cluster.Chroot(root)
	if err != nil {
		return nil, err
	}
	usage, err := view.Usage(ctx)
	if len(usage.Quotas) == wire.UsageEntriesMax {
		e.Out.Note("only the %d fullest quotas are exported; an administrator can export all", wire.UsageEntriesMax)
	}
	for _, q := range usage.Quotas {
		q.Path = nodepath.Rebase(q.Path, "/", root)
		quotas = append(quotas, q.Quota)
	}
	return quotas, err
}

// notReadable returns the error for a command that needs a whole subtree when the user lacks
// permission to read the given paths. advice is appended to the message.
func notReadable(paths []string, advice string) error {
	detail := "this needs permission to read it"
	if more := paths[1:]; len(more) > 0 {
		detail += " and " + render.Count(int64(len(more)), "more node") + ": " + render.Some(more)
	}
	return &client.Error{Code: client.ErrNoAuth.(client.Code), Path: paths[0], Detail: detail + "; " + advice}
}

// subtreeNodes iterates over a consistent snapshot of the subtree at root, in path order. It omits
// the service's reserved nodes unless root is one of them. After the last node, *unreadable lists
// the paths that the user may not read.
func subtreeNodes(c *command.Call, root string, unreadable *[]string, with ...client.ReadOption) iter.Seq2[export.Node, error] {
	return func(yield func(export.Node, error) bool) {
		paths, err := bulk.ReadableSubtree(c, root, func(e client.Entry) error {
			n := export.Node{
				Path: nodepath.Relative(e.Path, root),
				Data: e.Data, Null: e.Null, Kind: e.Stat.Kind, TTLMS: e.Stat.TTLMS, Mzxid: e.Stat.Mzxid, ACL: e.ACL,
				Counters: CountersOf(e.Stat), Key: exportline.KeyOf(c.Endpoint().WholePath(e.Path), e.Stat),
			}
			n.DueMS = exportline.DueOf(c.Endpoint().WholePath(e.Path), e.Stat)
			if !yield(n, nil) {
				return bulk.ErrStopped
			}
			return nil
		}, append(with, client.WithData(), client.WithACLs())...)
		*unreadable = paths
		if err != nil && !errors.Is(err, bulk.ErrStopped) {
			yield(export.Node{}, err)
		}
	}
}
