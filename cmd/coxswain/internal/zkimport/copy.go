package zkimport

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/znode"
)

// Copy is a copy of the nodes of a ZooKeeper service.
type Copy struct {
	Zxid       znode.Zxid // the service's latest zxid
	Ephemerals int        // count of ephemeral nodes, which are not copied
	Sessions   int        // count of the sessions that own those nodes

	skipped    []string                // roots of the subtrees passed to Skip
	unreadable map[string]string       // why each unreadable node could not be read, by path
	quotaNodes map[string][]byte       // the data of the nodes in quotaRoot, by path
	all        iter.Seq[*znode.Record] // in [nodepath.Compare] order; records may be reused
}

// Skip excludes the subtree at path from the copy.
func (c *Copy) Skip(path string) { c.skipped = append(c.skipped, path) }

// skips reports whether path is excluded. A quota is excluded with the subtree that it limits, or
// by a path in quotaRoot. Skipping the applications' nodes in [SystemRoot] keeps the quotas.
func (c *Copy) skips(path string) bool {
	return slices.ContainsFunc(c.skipped, func(root string) bool {
		if nodepath.Within(path, quotaRoot) && !nodepath.Within(root, quotaRoot) {
			root = quotaRoot + root
		}
		return nodepath.Within(path, root)
	})
}

// Nodes iterates over the nodes that are not skipped, in depth-first order. Each record is valid
// only until the next iteration.
func (c *Copy) Nodes() iter.Seq[*znode.Record] {
	return func(yield func(*znode.Record) bool) {
		for r := range c.all {
			if !c.skips(r.Path) && !yield(r) {
				return
			}
		}
	}
}

// Len returns the number of nodes, without the root, which every cluster has.
func (c *Copy) Len() int {
	n := -1
	for range c.Nodes() {
		n++
	}
	return n
}

// Protected returns the number of nodes that are not world-readable.
func (c *Copy) Protected() (n int) {
	open := func(e access.Entry) bool { return e.ID == access.Anyone && e.Perms&access.Read != 0 }
	for r := range c.Nodes() {
		if len(r.ACL) > 0 && !slices.ContainsFunc(r.ACL, open) {
			n++
		}
	}
	return n
}

// A Problem describes a node that cannot be imported, or that differs between the two sides.
type Problem struct {
	Path   string
	Reason string
}

// Problems returns the first nodes that cannot be imported (no more than most), and their total
// count.
func (c *Copy) Problems(most int) (first []Problem, count int) {
	found := list{most: most}
	for _, path := range slices.SortedFunc(maps.Keys(c.unreadable), nodepath.Compare) {
		if !c.skips(path) {
			found.add(path, c.unreadable[path])
		}
	}
	quotas, unsupported := c.Quotas()
	for _, p := range append(unsupported, Exceeded(quotas, c.Nodes())...) {
		found.add(p.Path, p.Reason)
	}
	for r := range c.Nodes() {
		if reason := Unsupported(r); reason != "" {
			found.add(r.Path, reason)
		}
	}
	return found.first, found.count
}

// Unsupported returns why a cluster cannot import r, or "".
func Unsupported(r *znode.Record) string {
	if nodepath.Within(r.Path, SystemRoot) {
		return "coxswain stores no data in " + SystemRoot + "; move it elsewhere"
	}
	err := admin.CheckImported(r)
	if detailed, ok := errors.AsType[*client.Error](err); ok && detailed.Detail != "" {
		return detailed.Detail
	} else if err != nil {
		return err.Error()
	}
	return ""
}

// A list counts problems and keeps the first few.
type list struct {
	most  int
	first []Problem
	count int
}

func (l *list) add(path, reason string) {
	l.count++
	if l.count <= l.most {
		l.first = append(l.first, Problem{path, reason})
	}
}

// listOf converts a ZooKeeper ACL. It returns nil for the open ACL.
func listOf(acl []jute.ACL) access.List {
	if len(acl) == 1 && acl[0] == jute.OpenACL {
		return nil
	}
	list := make(access.List, len(acl))
	for i, a := range acl {
		list[i] = access.Entry{Perms: access.Perms(min(uint32(a.Perms), math.MaxUint8)), ID: access.ID{Scheme: a.Scheme, Name: a.ID}}
	}
	return list
}

// counter widens a 32-bit counter that may have wrapped to a negative value.
func counter(n int32) int64 { return int64(uint32(n)) }

// String returns the path and the reason.
func (p Problem) String() string { return fmt.Sprintf("%s: %s", nodepath.Printable(p.Path), p.Reason) }
