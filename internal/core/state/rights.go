package state

import (
	"bytes"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/revocation"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// anonymousRight is the name of the right to use a cluster without a login. Followed by a path, it names
// that right in a mirrored subtree. Package revocation names the other rights.
const anonymousRight = "anonymous access"

// Rights holds the users and roles of a state, so that a restore can compare its backup with the data
// that it replaces after that data has been unloaded.
type Rights struct {
	lineage []ancestor // the state's known ancestors, followed by the state itself
	mode    access.Mode
	mirrors []string               // the roots of the subtrees that a mirror can close
	records map[string]rightRecord // by path, including the records' parents

	namespaceRoles map[string]bool // by path
}

type rightRecord struct {
	data []byte
	znode.Stat
}

// Rights returns the current users and roles.
func (s *State) Rights() *Rights {
	r := &Rights{mode: s.Access().Mode(), records: map[string]rightRecord{}, namespaceRoles: map[string]bool{}}
	r.lineage = append(slices.Clone(s.marks.ancestors), ancestor{cluster: s.cluster, zxid: s.zxid})
	for i := range s.mirrors {
		r.mirrors = append(r.mirrors, s.mirrors[i].Path)
	}
	for n := range s.Namespaces("") {
		r.namespaceRoles[nodepath.Join(access.RoleRoot, n.Name)] = true
		r.namespaceRoles[nodepath.Join(access.RoleRoot, n.ReaderRole())] = true
	}
	nodes := s.recordsIn(access.NamespaceRoot, access.RoleRoot, access.UserRoot)
	for _, path := range []string{access.Root, access.RoleRoot, access.UserRoot} {
		if n := s.tree.Get(path); n != nil {
			nodes = append(nodes, n)
		}
	}
	for _, n := range nodes {
		r.records[n.Path()] = rightRecord{n.Data(), n.Stat()}
	}
	return r
}

func (s *State) recordsIn(parents ...string) (records []*znode.Node) {
	for _, parent := range parents {
		s.tree.Children(parent, "", func(_ string, n *znode.Node) bool {
			records = append(records, n)
			return true
		})
	}
	return records
}

// Follows reports whether r's history is known to include the state that the cluster with the given
// ID had at zxid. Every right of that state that r lacks has then been revoked.
func (r *Rights) Follows(cluster string, zxid znode.Zxid) bool {
	return slices.ContainsFunc(r.lineage, func(a ancestor) bool { return a.cluster.String() == cluster && a.zxid >= zxid })
}

// fork returns the last zxid that the histories of r and other share, or 0 if that is unknown.
func (r *Rights) fork(other *Rights) (last znode.Zxid) {
	for _, a := range r.lineage {
		for _, b := range other.lineage {
			if a.cluster == b.cluster {
				last = max(last, min(a.zxid, b.zxid))
			}
		}
	}
	return last
}

// MissingFrom returns the sorted names of r's rights that were revoked in other's history, apart from
// tokens that have expired by nowMS. If the histories have forked and both have changed a record since,
// a right that other lacks may instead have been granted only in r's; such rights are doubtful.
func (r *Rights) MissingFrom(other *Rights, nowMS int64) (revoked, doubtful []string) {
	id := func(r *Rights) wire.Cluster { return wire.Cluster(r.lineage[len(r.lineage)-1].cluster) }
	if !id(r).Related(id(other)) {
		return nil, nil
	}
	fork := r.fork(other)
	var byRestore []string // what the restore at the fork removed, in the transaction after it
	for _, a := range other.lineage {
		if a.zxid == fork {
			byRestore = append(byRestore, a.revoked...)
		}
	}
	for path, mine := range r.records {
		theirs, exists := other.records[path]
		written, changed := mine.Mzxid, theirs.Mzxid
		if !exists {
			written, changed = mine.Czxid, other.records[nodepath.Parent(path)].Pzxid
		}
		switch names := r.missingAt(path, other, nowMS); {
		case written <= fork:
			revoked = append(revoked, names...)
		case byRestore != nil && changed == fork+1:
			revoked = append(revoked, slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(byRestore, name) })...)
		case fork == 0 && changed > written, fork > 0 && exists && changed > fork:
			doubtful = append(doubtful, names...)
		}
	}
	if _, exists := r.records[access.Root]; !exists {
		revoked = append(revoked, r.missingAt(access.Root, other, nowMS)...)
	}
	slices.Sort(revoked)
	slices.Sort(doubtful)
	return slices.Compact(revoked), slices.Compact(doubtful)
}

// missingAt returns the names of the rights that r's record at path has, and other's lacks.
func (r *Rights) missingAt(path string, other *Rights, nowMS int64) (names []string) {
	next, exists := other.records[path]
	switch {
	case path == access.Root:
		if other.mode.Required && !r.mode.Required {
			names = append(names, anonymousRight)
		}
		for _, root := range r.mirrors {
			if !other.mode.Required && other.mode.RequiredAt(root) && !r.mode.RequiredAt(root) {
				names = append(names, anonymousRight+" "+root)
			}
		}
	case nodepath.Parent(path) == access.NamespaceRoot:
		if exists && publishes(path, r.records[path].data) && !publishes(path, next.data) {
			names = append(names, dnsRight(nodepath.Name(path)))
		}
	case exists:
		names = revocation.Missing(path, r.records[path].data, next.data, nowMS)
	case revocation.OfRecord(path) != "" && !r.namespaceRoles[path]:
		// A deleted namespace had no members left, and needs its roles.
		names = append(names, revocation.OfRecord(path))
	}
	return names
}

// dnsRight returns the name of the right to look up a namespace's services over DNS.
func dnsRight(namespace string) string { return "namespace " + namespace + " dns" }

func publishes(path string, namespaceRecord []byte) bool {
	n, _ := access.ParseNamespace(nodepath.Name(path), string(namespaceRecord)) // stored records are valid
	return !n.NoDNS
}

// Revoke removes the users, roles and rights for whose names selected returns true. It asks about all
// of them. Call it before [State.Refound].
func (s *State) Revoke(selected func(name string) bool) error {
	s.markAncestor()
	var names []string
	revoked := func(name string) bool {
		if !selected(name) {
			return false
		}
		names = append(names, name)
		return true
	}
	var ops []znode.Op
	for _, n := range s.recordsIn(access.RoleRoot, access.UserRoot) {
		stripped := revocation.Strip(n.Path(), n.Data(), revoked)
		if revoked(revocation.OfRecord(n.Path())) {
			ops = append(ops, znode.Op{Kind: znode.OpDelete, Path: n.Path()})
		} else if !bytes.Equal(stripped, n.Data()) {
			ops = append(ops, znode.Op{Kind: znode.OpSet, Path: n.Path(), Data: stripped})
		}
	}
	for n := range s.Namespaces("") {
		if revoked(dnsRight(n.Name)) {
			n.NoDNS = true
			ops = append(ops, znode.Op{Kind: znode.OpSet, Path: nodepath.Join(access.NamespaceRoot, n.Name), Data: []byte(n.String())})
		}
	}
	mode := s.Access().Mode()
	mode.Required = mode.Required || revoked(anonymousRight)
	for i := range s.mirrors {
		if root := s.mirrors[i].Path; s.has(feature.ClosedSubtrees) && revoked(anonymousRight+" "+root) {
			mode.Closed = append(slices.Clip(mode.Closed), root)
		}
	}
	if mode.String() != s.Access().Mode().String() {
		ops = append(ops, znode.Op{Kind: znode.OpCreate, Path: access.Root, Flags: znode.CreateParents | znode.CreateIfAbsent},
			znode.Op{Kind: znode.OpSet, Path: access.Root, Data: []byte(mode.String())})
	}
	if all := s.marks.ancestors; len(all) > 0 && all[len(all)-1].zxid == s.zxid && len(names) <= revokedMax {
		all[len(all)-1].revoked = names
	}
	for batch := range slices.Chunk(ops, znode.MaxOps) {
		s.results, s.changes = nil, nil
		if err := s.commitAsService(batch...); err != nil {
			return err
		}
	}
	return nil
}
