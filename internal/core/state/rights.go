package state

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/revocation"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// AnonymousRight is the name of the right to use a cluster without a login. Package revocation names
// the other rights.
const AnonymousRight = "anonymous access"

// Rights holds the users and roles of a state, so that a restore can compare its backup with the data
// that it replaces after that data has been unloaded.
type Rights struct {
	cluster  wire.Cluster
	zxid     znode.Zxid
	required bool
	records  map[string][]byte // by path
}

// Rights returns the current users and roles.
func (s *State) Rights() *Rights {
	r := &Rights{wire.Cluster(s.cluster), s.zxid, s.Access().Required(), map[string][]byte{}}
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
	if other.required && !r.required {
		names = append(names, AnonymousRight)
	}
	for path, data := range r.records {
		if next, exists := other.records[path]; exists {
			names = append(names, revocation.Missing(path, data, next, nowMS)...)
		} else {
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
	if !s.Access().Required() && revoked(AnonymousRight) {
		ops = append(ops, znode.Op{Kind: znode.OpCreate, Path: access.Root, Flags: znode.CreateParents | znode.CreateIfAbsent},
			znode.Op{Kind: znode.OpSet, Path: access.Root, Data: []byte(access.Required)})
	}
	for batch := range slices.Chunk(ops, znode.MaxOps) {
		before := s.zxid
		s.results, s.changes = nil, nil
		if s.commitAsService(batch...); s.zxid == before {
			return fmt.Errorf("cannot change the users and roles from %s onward", batch[0].Path)
		}
	}
	return nil
}
