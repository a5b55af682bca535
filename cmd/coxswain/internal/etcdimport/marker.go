package etcdimport

import (
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/znode"
)

// markerFormat is the data of the node that marks an unfinished import: etcd's cluster ID, and the
// number of zxids before the node's own that were reserved for renumbered keys.
const markerFormat = "etcd %x reserved %d"

// A marker identifies the nodes that an unfinished import has written. The zero value means that
// there is no such import.
type marker struct {
	client.Node
	reserved uint64
}

func (m *marker) exists() bool { return m.Stat.Czxid != 0 }

// wrote reports whether the import created the key or lease at path.
func (m *marker) wrote(path string, s *client.Stat) bool {
	first := m.Stat.Czxid
	switch {
	case !m.exists(), s.CtimeMS != m.Stat.CtimeMS:
		return false
	case keyspace.IsLease(path):
		return s.Czxid == first
	}
	return s.Czxid < first && (m.reserved == 0 || s.Czxid >= first-znode.Zxid(m.reserved))
}

// usedSince reports whether a client has set or renewed a node that the import wrote.
func (m *marker) usedSince(path string, s *client.Stat) bool {
	if keyspace.IsLease(path) {
		return s.Version > 1
	}
	return s.Mzxid > m.Stat.Czxid
}

// readMarker fails if the keyspace has an unfinished import from another etcd cluster.
func (p *Plan) readMarker(ctx context.Context) (m marker, err error) {
	m.Node, err = p.cl.Get(ctx, p.space.Import())
	if errors.Is(err, client.ErrNoNode) {
		return marker{}, nil
	} else if err != nil {
		return m, err
	}
	var source uint64
	if _, err := fmt.Sscanf(string(m.Data), markerFormat, &source, &m.reserved); err != nil || source != p.snapshot.ClusterID {
		return m, fmt.Errorf("%s has an unfinished import from another etcd cluster; run that one again, or keep its keys with cox delete %s",
			p.Root(), p.space.Import())
	}
	return m, nil
}
