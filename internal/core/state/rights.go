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
	cluster wire.Cluster
	zxid    znode.Zxid
	mode    access.Mode
	mirrors []string          // the roots of the subtrees that a mirror can close
	records map[string][]byte // by path

	namespaceRoles map[string]bool // by path
}

// Rights returns the current users and roles.
func (s *State) Rights() *Rights {
	r := &Rights{cluster: wire.Cluster(s.cluster), zxid: s.zxid, mode: s.Access().Mode(), records: map[string][]byte{}}
	for i := range s.mirrors {
		r.mirrors = append(r.mirrors, s.mirrors[i].Path)
	}
	r.namespaceRoles = map[string]bool{}
	for n := range s.Namespaces("") {
		r.namespaceRoles[nodepath.Join(access.RoleRoot, n.Name)] = true
		r.namespaceRoles[nodepath.Join(access.RoleRoot, n.ReaderRole())] = true
	}
	for _, n := range s.rightRecords() {
		r.records[n.Path()] = n.Data()
	}
	return r
}

func (s *State) rightRecords() (records []*znode.Node) {
	for _, parent := range []string{access.RoleRoot, access.UserRoot} {
		s.tree.Children(parent, "", func(_ string, n *znode.Node) bool {
			records = append(records, n)
			return true
		})
	}
	return records
}

// Precedes reports whether later, which may be nil, is a later state of r's cluster or of a restored
// successor. The rights that it lacks have then been revoked.
func (r *Rights) Precedes(later *Rights) bool {
	return later != nil && r.cluster.Related(later.cluster) && r.zxid < later.zxid
}

// MissingFrom returns the sorted names of the rights that r has and other lacks, apart from tokens that
// have expired by nowMS.
func (r *Rights) MissingFrom(other *Rights, nowMS int64) (names []string) {
	if other.mode.Required && !r.mode.Required {
		names = append(names, anonymousRight)
	}
	for _, root := range r.mirrors {
		if !other.mode.Required && other.mode.RequiredAt(root) && !r.mode.RequiredAt(root) {
			names = append(names, anonymousRight+" "+root)
		}
	}
	for path, data := range r.records {
		if next, exists := other.records[path]; exists {
			names = append(names, revocation.Missing(path, data, next, nowMS)...)
		} else if !r.namespaceRoles[path] { // a deleted namespace had no members left, and needs its roles
			names = append(names, revocation.OfRecord(path))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Revoke removes the users, roles and rights for whose names revoked returns true. It asks about all
// of them. Call it before [State.Refound].
func (s *State) Revoke(revoked func(name string) bool) error {
	var ops []znode.Op
	for _, n := range s.rightRecords() {
		stripped := revocation.Strip(n.Path(), n.Data(), revoked)
		if revoked(revocation.OfRecord(n.Path())) {
			ops = append(ops, znode.Op{Kind: znode.OpDelete, Path: n.Path()})
		} else if !bytes.Equal(stripped, n.Data()) {
			ops = append(ops, znode.Op{Kind: znode.OpSet, Path: n.Path(), Data: stripped})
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
	for batch := range slices.Chunk(ops, znode.MaxOps) {
		s.results, s.changes = nil, nil
		if err := s.commitAsService(batch...); err != nil {
			return err
		}
	}
	return nil
}
