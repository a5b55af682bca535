package etcdimport

import (
	"bytes"
	"cmp"
	"context"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/znode"
)

// Compare reads the keyspace after [Plan.Write], and returns how it differs from the snapshot.
func (p *Plan) Compare(ctx context.Context) (differences []string, err error) {
	found := make(map[*znode.Record]bool, len(p.nodes))
	err = p.walk(ctx, func(path string, c *client.Child) {
		want := p.find(path)
		if want == nil {
			return // it belongs to another application
		}
		found[want] = true
		what := difference(want, &c.Stat)
		if !bytes.Equal(c.Data, want.Data) {
			what = "value"
		}
		if what != "" {
			differences = append(differences, describe(path)+" has a different "+what)
		}
	}, client.WithData())
	now := time.Now()
	for i := range p.nodes {
		want := &p.nodes[i]
		id := int64(want.Owner)
		if i < p.Leases {
			id = keyspace.LeaseID(nodepath.Name(want.Path))
		}
		if !found[want] && (id == 0 || now.Before(p.snapshot.Leases[id].earliestCopyEnd())) {
			differences = append(differences, describe(want.Path)+" is missing")
		}
	}
	return differences, err
}

// difference names a property in which a node differs from want, or returns "".
func difference(want *znode.Record, s *client.Stat) string {
	unless := func(same bool, name string) string {
		if same {
			return ""
		}
		return name
	}
	if want.Kind == znode.TTL {
		return unless(s.TTLMS == want.TTLMS, "TTL")
	}
	return cmp.Or(unless(s.Czxid == want.Czxid, "create revision"), unless(s.Mzxid == want.Mzxid, "mod revision"),
		unless(s.Version == want.Version, "version"), unless(s.Owner == want.Owner, "lease"),
		unless(s.DataLength == int64(len(want.Data)), "value"))
}
