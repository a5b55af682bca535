package mirrorcmd

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/bulk"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/endpoint"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/wire"
)

var AccessCopyOptions = slices.Concat([]parse.Option{fromOption}, sourceLoginOptions, []parse.Option{
	parse.Flag("", "delete", "delete the users, roles, quotas and namespaces that the source lacks"),
	parse.Flag("", "force", "proceed although this cluster was promoted or follows another source"),
})

// accessState is a consistent snapshot of a cluster's access control and quota records.
type accessState struct {
	nodes    map[string]client.Entry // by path
	required bool
	// own is the path of the logged-in user's record, if the caller's login depends on one.
	own string
}

// under returns the sorted paths of the records under root.
func (s *accessState) under(root string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.nodes)), func(path string) bool { return nodepath.Parent(path) != root })
}

func readAccess(c *command.Call, cl *client.Client) (*accessState, error) {
	ctx, cancel := c.RequestContext()
	defer cancel()
	who, err := cl.WhoAmI(ctx)
	if err != nil {
		return nil, err
	}
	if !who.Administrator {
		// Only an administrator can read every record. A listing omits unreadable ones, which would
		// then look as if they had been deleted.
		return nil, errors.New("copying users and quotas needs an administrator's login")
	}
	s := &accessState{nodes: map[string]client.Entry{}, own: nodepath.Join(access.UserRoot, who.User)}
	for e, err := range cl.List(ctx, access.ReservedRoot, client.WithData(), client.WithStats()) {
		if errors.Is(err, client.ErrNoNode) && len(s.nodes) == 0 {
			break
		}
		if err != nil {
			return nil, err
		}
		s.nodes[e.Path] = e
	}
	s.required = access.RequiresLogins(s.nodes[access.Root].Data)
	return s, nil
}

// readSourceAccess connects to the source cluster and returns its access records and cluster ID.
func readSourceAccess(c *command.Call, source *endpoint.Endpoint) (*accessState, string, error) {
	ctx, cancel := c.RequestContext()
	defer cancel()
	cl, err := source.Dial(ctx, source.Config())
	if err != nil {
		return nil, "", err
	}
	// The error can be ignored: the session holds nothing, and expires by itself.
	defer cl.Close(ctx)
	cluster, err := client.Health(ctx, source.Config())
	if err != nil {
		return nil, "", err
	}
	s, err := readAccess(c, cl)
	return s, cluster.ID, err
}

// checkFollows fails if cl's cluster has mirrors but is not a standby of the cluster whose ID is
// source. This keeps a scheduled copy from overwriting a cluster that has been promoted, or from
// copying an empty cluster that has replaced a lost source.
func checkFollows(c *command.Call, cl *client.Client, source string) error {
	ctx, cancel := c.RequestContext()
	defer cancel()
	mirrors, err := plumbing.Mirrors(ctx, cl, "/")
	follows := func(m wire.MirrorState) bool { return m.Phase == wire.MirrorStandby && m.Source.String() == source }
	if err != nil || len(mirrors) == 0 || slices.ContainsFunc(mirrors, follows) {
		return err
	}
	return errors.New("this cluster was promoted or follows another source; add --force to overwrite its users, roles, quotas and namespaces")
}

func CopyAccess(c *command.Call) error {
	cl, err := c.WholeCluster()
	if err != nil {
		return err
	}
	source, err := mirrorSource(c)
	if err != nil {
		return err
	}
	if source.Root != "" || c.Endpoint().Root != "" {
		return c.Misuse("access copy applies to whole clusters; remove the path from the server addresses")
	}
	from, id, err := readSourceAccess(c, source)
	if err != nil {
		c.SetHint("check the --from options")
		// Use %v, not %w: the hints printed for a wrapped error would refer to the wrong cluster.
		return fmt.Errorf("source: %v", err)
	}
	to, err := readAccess(c, cl)
	if err == nil && !c.Has("force") {
		err = checkFollows(c, cl, id)
	}
	if err != nil {
		return err
	}
	copier, err := actAsMirror(c, from, cl, id)
	if err != nil {
		return err
	}
	if copier != nil {
		defer closeCopier(c, copier)
		cl = copier
	}
	p := planAccessCopy(from, to, to.own, c.Has("delete"))
	if done, err := commitAccessCopy(c, cl, p); err != nil {
		if done > 0 {
			c.Out.Note("some changes were applied before the failure; rerun the copy to resume")
		}
		return err
	}
	return c.Print(p)
}

// commitAccessCopy commits the transactions of p in order until one fails, and returns how many
// succeeded.
func commitAccessCopy(c *command.Call, cl *client.Client, p *AccessCopy) (done int, err error) {
	for i, batch := range p.batches {
		if _, err := bulk.CommitOn(c, cl, batch); err != nil {
			return i, err
		}
	}
	return len(p.batches), nil
}

// AccessCopy holds the changes that "cox access copy" plans, and is also printed as its result.
type AccessCopy struct {
	Created   int      `json:"created"`   // the number of records created
	Set       int      `json:"set"`       // the number of records overwritten
	Deleted   int      `json:"deleted"`   // the number of records deleted
	Unchanged int      `json:"unchanged"` // the number of records that already matched
	Kept      []string `json:"kept"`      // the paths of the records that still differ from the source

	deletes  bool   // whether to delete records that the source lacks
	spared   string // path of a record that must be neither changed nor deleted
	from, to *accessState
	batches  [][]client.Op // each batch is committed as one transaction
	ops      int           // operations that still fit in the last batch
	bytes    int           // bytes that still fit in the last batch
}

// planAccessCopy plans the changes that make the records in to match those in from. Changes that
// restrict access come first, and users are written after the limits that apply to them. It does
// not create the root nodes of namespaces, because the mirror copies those and needs an empty
// target.
func planAccessCopy(from, to *accessState, spared string, deletes bool) *AccessCopy {
	p := &AccessCopy{from: from, to: to, spared: spared, deletes: deletes, Kept: []string{}}
	if p.from.required && !p.to.required {
		p.put(access.Root)
	}
	p.prune(access.UserRoot)
	for _, root := range []string{access.NamespaceRoot, access.QuotaRoot, access.RoleRoot, access.UserRoot} {
		for _, path := range p.from.under(root) {
			p.put(path)
		}
	}
	// Start a new transaction, because a namespace can be deleted only after its members are gone.
	p.ops = 0
	for _, root := range []string{access.NamespaceRoot, access.RoleRoot, access.QuotaRoot} {
		p.prune(root)
	}
	return p
}

func (p *AccessCopy) changes() int { return p.Created + p.Set + p.Deleted }

func (p *AccessCopy) put(path string) {
	data := p.from.nodes[path].Data
	switch old, exists := p.to.nodes[path]; {
	case !exists:
		p.Created++
		p.add(client.CreateOp(path, data, client.Parents()), len(path)+len(data))
	case slices.Equal(old.Data, data):
		p.Unchanged++
	case path == p.spared:
		p.Kept = append(p.Kept, path)
	default:
		p.Set++
		p.add(client.SetOp(path, data, client.IfMzxid(old.Stat.Mzxid)), len(path)+len(data))
	}
}

// prune plans to delete the records under root that the source lacks. It lists a record in p.Kept
// instead if p.deletes is false or the record is p.spared.
func (p *AccessCopy) prune(root string) {
	for _, path := range p.to.under(root) {
		switch _, shared := p.from.nodes[path]; {
		case shared:
		case path == p.spared || !p.deletes:
			p.Kept = append(p.Kept, path)
		default:
			p.Deleted++
			p.add(client.DeleteOp(path, client.IfMzxid(p.to.nodes[path].Stat.Mzxid)), len(path))
		}
	}
}

func (p *AccessCopy) add(op client.Op, bytes int) {
	bytes += bulk.BytesPerOp
	if p.ops == 0 || bytes > p.bytes {
		p.batches = append(p.batches, nil)
		p.ops, p.bytes = bulk.OpsPerBatch, bulk.BytesPerBatch
	}
	last := len(p.batches) - 1
	p.batches[last] = append(p.batches[last], op)
	p.ops--
	p.bytes -= bytes
}

func (p *AccessCopy) PrintText(o *render.Output) {
	o.Printf("Copied users, roles, quotas and namespaces (%d created, %d set, %d deleted, %d unchanged)\n", p.Created, p.Set, p.Deleted, p.Unchanged)
	for _, path := range p.Kept {
		why := "the source lacks it; --delete removes it"
		if path == p.spared {
			why = "it is your own user"
		}
		o.Printf("Kept %s: %s\n", path, why)
	}
}
