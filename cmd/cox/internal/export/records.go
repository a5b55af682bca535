package export

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/frontend/exportline"
	"github.com/coxswain-io/coxswain/internal/frontend/namespace"
)

var errTruncated = errors.New(`the export is incomplete: it lacks its last line, {"end":{…}}; export it again`)

// recordStart matches a line that is an [exportline.Record] rather than a node.
var recordStart = regexp.MustCompile(`^\s*\{\s*"(namespace|quota|end)"`)

// readRecord validates a line that matches recordStart, and stores its content in f.
func (f *File) readRecord(line []byte) (err error) {
	var r exportline.Record
	if err := decodeStrictly(line, &r); err != nil {
		return err
	}
	switch n, q := r.Namespace, r.Quota; {
	case r == exportline.Record{Namespace: n} && n != nil:
		err = cmp.Or(access.CheckNamespaceName(n.Name), f.checkRecord(&n.Path, n.WriteRate, n.Watches, n.Sessions))
		f.namespaced[n.Path] = true
		if !f.skips(n.Path) {
			f.Namespaces = append(f.Namespaces, *n)
		}
	case r == exportline.Record{Quota: q} && q != nil:
		err = f.checkRecord(&q.Path, q.NodesSoft, q.NodesHard, q.BytesSoft, q.BytesHard)
		if !f.skips(q.Path) {
			f.Quotas = append(f.Quotas, *q)
		}
	case r == exportline.Record{End: r.End} && r.End != nil && !f.ended:
		f.ended = true
		f.Fence, err = exportline.ParseZxid("zxid", r.End.Zxid)
	default:
		err = errors.New("a line holds one node, namespace or quota, and a file has one end")
	}
	return err
}

// checkRecord validates a record's path and limits, and converts the path to that of a [Node].
func (f *File) checkRecord(path *string, limits ...int64) error {
	if *path == "" {
		return errors.New(`"path" is missing; "." is the root`)
	}
	*path = exportline.NodePath(*path)
	for _, limit := range limits {
		if limit < 0 {
			return fmt.Errorf("the limit %d is negative", limit)
		}
	}
	return f.check(&Node{Path: *path})
}

// Namespaced reports whether n was in a namespace when it was exported. Format 1 does not record
// that, so there it is assumed of every node that had such a path.
func (f *File) Namespaced(n *Node) bool {
	if f.Version == 1 {
		return namespace.At(nodepath.Join(f.Header.Root, n.Path)) != ""
	}
	for path := "/" + n.Path; !f.namespaced[path[1:]]; path = nodepath.Parent(path) {
		if path == "/" {
			return false
		}
	}
	return true
}
