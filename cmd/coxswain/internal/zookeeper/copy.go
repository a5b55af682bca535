package zookeeper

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
	"github.com/coxswain-io/coxswain/internal/nodepath"
	"github.com/coxswain-io/coxswain/wire/jute"
	"github.com/coxswain-io/coxswain/znode"
)

// Copy is a copy of the nodes of a ZooKeeper service.
type Copy struct {
	Zxid       znode.Zxid // the newest of the service
	Ephemerals int        // nodes that were left out because they belong to a session
	Sessions   int        // that own them

	skipped    []string                // paths that are left out with all below them
	unreadable map[string]string       // why the server did not show some nodes, by path
	all        iter.Seq[*znode.Record] // in the order of [nodepath.Compare]; a record is valid until the next
}

// Skip leaves a node out, with all nodes below it.
func (c *Copy) Skip(path string) { c.skipped = append(c.skipped, path) }

func (c *Copy) skips(path string) bool {
	return slices.ContainsFunc(c.skipped, func(root string) bool { return nodepath.Within(path, root) })
}

// Nodes returns the nodes that are not left out, as a walk of the tree visits them. A record is valid until the next.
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

// Protected returns the number of nodes that not everybody may read.
func (c *Copy) Protected() (n int) {
	open := func(e access.Entry) bool { return e.ID == access.Anyone && e.Perms&access.Read != 0 }
	for r := range c.Nodes() {
		if len(r.ACL) > 0 && !slices.ContainsFunc(r.ACL, open) {
			n++
		}
	}
	return n
}

// Problem is a node that the cluster cannot take.
type Problem struct {
	Path   string
	Reason string
}

// Problems returns the first nodes, at most most, that the cluster cannot take, and how many there are.
func (c *Copy) Problems(most int) (first []Problem, count int) {
	found := list{most: most}
	for _, path := range slices.SortedFunc(maps.Keys(c.unreadable), nodepath.Compare) {
		if !c.skips(path) {
			found.add(path, c.unreadable[path])
		}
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

// list keeps the first problems.
type list struct {
	most  int
	first []Problem
	count int
}

func (l *list) add(path, reason string) {
	if l.count++; l.count <= l.most {
		l.first = append(l.first, Problem{path, reason})
	}
}

// listOf returns an access control list as the cluster has it: none, if everybody may do everything.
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

// counter returns a counter of 32 bits that has perhaps gone beyond the largest positive number.
func counter(n int32) int64 { return int64(uint32(n)) }

// String returns the path and the reason.
func (p Problem) String() string { return fmt.Sprintf("%s: %s", nodepath.Printable(p.Path), p.Reason) }
