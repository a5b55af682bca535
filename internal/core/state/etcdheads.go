package state

import (
	"maps"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// headBytesMax limits the total length of the deleted paths in a [kv.Head]. Changing it would
// change the behavior of feature level 12.
const headBytesMax = 256 << 10

const headFields = 5 // fields in a snapshot record, including the section number

// heads holds the [kv.Head] of each etcd keyspace: the keyspace's latest revision, which etcd
// clients see in response headers. It is empty below [feature.Heads].
type heads struct {
	byRoot map[string]kv.Head
	others znode.Zxid // the revision of all keyspaces that are not in byRoot
}

func (h *heads) of(root string) kv.Head {
	if head, ok := h.byRoot[root]; ok {
		return head
	}
	return kv.Head{Revision: h.others}
}

func (h *heads) set(root string, head kv.Head) {
	if h.byRoot == nil {
		h.byRoot = map[string]kv.Head{}
	}
	h.byRoot[root] = head
}

func (h *heads) clone() heads { return heads{maps.Clone(h.byRoot), h.others} }

func (h *heads) digest() uint64 {
	sum := uint64(h.others)
	for root, head := range h.byRoot {
		sum += xxhash.Sum64String(root) * (uint64(head.Revision)<<1 + uint64(len(head.Deleted))<<40 + 1)
	}
	return sum
}

// write writes the heads to a snapshot. It writes h.others under the empty root.
func (h *heads) write(out *chunkWriter) {
	if h.others == 0 {
		return
	}
	for _, root := range append([]string{""}, slices.Sorted(maps.Keys(h.byRoot))...) {
		head := h.of(root)
		b := wire.AppendString(out.begin(headFields, sectionHead), root)
		b = wire.AppendBool(wire.AppendUint(b, uint64(head.Revision)), head.Changed)
		b = wire.AppendArray(b, len(head.Deleted))
		for _, path := range head.Deleted {
			b = wire.AppendString(b, path)
		}
		out.end(b)
	}
}

func (h *heads) decode(d *wire.Decoder) {
	root, head := d.String(), kv.Head{Revision: znode.Zxid(d.Uint()), Changed: d.Bool()}
	for range d.Array(0, headBytesMax) {
		head.Deleted = append(head.Deleted, d.String())
	}
	if root == "" {
		h.others = head.Revision
	} else {
		h.set(root, head)
	}
}

// rootAround returns the root of the only keyspace that the subtree at path may overlap. It returns ""
// if there is none, or if path is above the namespaces.
func rootAround(path string) string {
	if rest, ok := strings.CutPrefix(path, access.NamespaceParent+"/"); ok {
		name, below, _ := strings.Cut(rest, "/")
		if !strings.HasPrefix(below, "etcd") && below != "" {
			// The path is outside the namespace's etcd subtree. Return early, because building the
			// root would allocate.
			return ""
		}
		return keyspace.Root(name)
	}
	if root := keyspace.Root(""); nodepath.Within(path, root) {
		return root
	}
	return ""
}

// emptyRevision returns the next zxid, which the caller reports to etcd clients as a keyspace's
// latest revision, one in which no key changed. That is needed if the servers cannot replay the
// events of the keyspace's real latest revision. Since [feature.WatchableHeads], it also reserves
// that zxid, so that the revision exists by the end of the command and a watch can start there.
func (s *State) emptyRevision() znode.Zxid {
	// At zxid 0 nothing needs to be reserved, because etcd clients already see [kv.FirstRevision].
	if s.has(feature.WatchableHeads) && s.zxid > 0 {
		s.reserved = s.zxid + 1
	}
	return s.zxid + 1
}

// startHeads sets the latest revision of every etcd keyspace to the next zxid. It must be above the
// current zxid, which clients may have seen in a response header.
func (s *State) startHeads() {
	s.heads = heads{others: s.emptyRevision()}
	if len(s.etcd.writes) > 0 {
		// Advance the zxid to that revision now. Otherwise the next lease renewal would do so, and
		// change the revision in response headers.
		s.zxid++
	}
}

// breakHeads is called after a break in the history of the subtree at path. It moves the latest
// revision of each etcd keyspace that overlaps the subtree past the break.
func (s *State) breakHeads(path string) {
	switch root := rootAround(path); {
	case !s.has(feature.Heads):
	case nodepath.Within(access.NamespaceParent, path):
		s.heads = heads{others: s.emptyRevision()}
	case root != "" && nodepath.Overlap(path, keyspace.At(root).Keys):
		s.heads.set(root, kv.Head{Revision: s.emptyRevision()})
	}
}

// advanceHeads updates the heads of the keyspaces that the newest transaction has changed.
func (s *State) advanceHeads(changes []znode.Change) {
	if !s.has(feature.Heads) {
		return
	}
	var root string
	var space keyspace.Space
	deletedBytes, changeBytes := 0, 0
	for i := range changes {
		c := &changes[i]
		if root == "" || !nodepath.Within(c.Path, root) {
			root = rootAround(c.Path)
			if root == "" {
				continue
			}
			space = keyspace.At(root)
		}
		switch head, parent := s.heads.of(root), nodepath.Parent(c.Path); {
		case parent == space.Keys && head.Revision > s.zxid:
			// An earlier change in this transaction has already moved the head past the current
			// zxid (see emptyRevision), so leave it there.
		case parent == space.Keys && keyspace.IsKey(nodepath.Name(c.Path)):
			if head.Revision < s.zxid || !head.Changed {
				head = kv.Head{Revision: s.zxid, Changed: true}
			}
			if c.New == nil {
				head.Deleted = append(head.Deleted, c.Path)
				deletedBytes += len(c.Path)
			}
			if s.has(feature.WatchableHeads) {
				changeBytes += keyspace.ChangeBytes(c.Old, c.New)
			}
			tooLarge := deletedBytes > headBytesMax || changeBytes > keyspace.HeadBytesMax
			if tooLarge || c.New != nil && c.New.Stat().Mzxid != s.zxid {
				head = kv.Head{Revision: s.emptyRevision()}
			}
			s.heads.set(root, head)
		case parent == root && nodepath.Name(c.Path) == keyspace.CompactedName:
			// The compaction revision has changed. If it is now above the revision in response
			// headers, advance the latter. Only an import or a non-etcd client can cause that.
			if v := s.Keyspace(root, nil); v.CompactedAt() > v.Header() {
				s.heads.set(root, kv.Head{Revision: s.emptyRevision()})
			}
		case parent == access.NamespaceParent && c.New == nil:
			if _, known := s.heads.byRoot[root]; known {
				s.heads.others = s.emptyRevision()
				delete(s.heads.byRoot, root)
			}
		}
	}
}
