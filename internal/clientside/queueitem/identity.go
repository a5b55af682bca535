package queueitem

import (
	"net/url"
	"path"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

const (
	// OwnPrefix starts the names below QUEUE/items that are not waiting items. They sort after the
	// items, and consumers of every release ignore them because they do not end in a number.
	OwnPrefix = "~"

	// FailedPrefix starts the name of a failed item.
	FailedPrefix = layout.FailedPrefix
	failedSuffix = ".job"

	// originInfix starts with RetryInfix, so that servers still find the priority in the name.
	originInfix = layout.RetryInfix + layout.OriginMark
	// originEnd makes the name end in a number even without its delivery count. Release 0.10.0 takes
	// that part for the ID, and would otherwise refuse to cancel or move the item.
	originEnd = "=-0000000000"
)

// Unfailed returns the path of a failed item without its mark, or else p.
func Unfailed(p string) (_ string, failed bool) {
	name, marked := strings.CutPrefix(path.Base(p), FailedPrefix)
	if name, ok := strings.CutSuffix(name, failedSuffix); ok && marked {
		return nodepath.Join(path.Dir(p), name), true
	}
	return p, false
}

func failedPath(p string) string {
	return path.Join(path.Dir(p), FailedPrefix+path.Base(p)+failedSuffix)
}

// QueueOf returns the queue of an item's path or ID.
func QueueOf(p string) string { return path.Dir(path.Dir(p)) }

// ID returns the path that was returned when the item at p was added.
func ID(p string) string {
	id, _ := identify(p)
	return id
}

// From returns the queue in which the item at p failed, if it was then moved to a failed queue, or "".
func From(p string) string {
	if _, from := identify(p); from != QueueOf(p) {
		return from
	}
	return ""
}

// HasFailed reports whether the item at p has failed, in its queue or in the one that it came [From].
func HasFailed(p string) bool {
	_, failed := Unfailed(p)
	return failed || From(p) != ""
}

func identify(p string) (id, from string) {
	p, _ = Unfailed(p)
	stem, _ := Split(p)
	name, queues, moved := strings.Cut(nodepath.Name(stem), originInfix)
	if !moved {
		return stem, QueueOf(p)
	}
	resolve := func(escaped string) string {
		relative, _ := url.QueryUnescape(escaped)
		root := namespaceRoot(p) // a name that a member chose must not lead an administrator elsewhere
		return path.Join("/", root, path.Join("/", strings.TrimPrefix(QueueOf(p), root), relative))
	}
	origin, from, differs := strings.Cut(strings.TrimSuffix(queues, originEnd), ",")
	if !differs {
		from = origin
	}
	// Do not clean the result. A name such as ".." must make it invalid, not lead elsewhere.
	return path.Join(resolve(origin), layout.ItemsName) + "/" + name, resolve(from)
}

func namespaceRoot(p string) string {
	if rest, ok := strings.CutPrefix(QueueOf(p), access.NamespaceParent+"/"); ok {
		name, _, _ := strings.Cut(rest, "/")
		return access.NamespaceParent + "/" + name
	}
	return ""
}

// stemIn returns the path, without a delivery count, that the item with the given ID has in queue.
// from becomes its [From]. Queues are named relative to each other, so that the name holds in any
// namespace, chroot or copy.
func stemIn(queue, id, from string) string {
	origin := QueueOf(id)
	if origin == queue && from == queue {
		return id
	}
	queues := url.QueryEscape(relativePath(queue, origin))
	if from != origin {
		queues += "," + url.QueryEscape(relativePath(queue, from))
	}
	return path.Join(queue, layout.ItemsName) + "/" + nodepath.Name(id) + originInfix + queues + originEnd
}

// relativePath is filepath.Rel for node paths, in which a backslash is an ordinary character.
func relativePath(base, target string) string {
	var up string
	for ; base != "/" && !strings.HasPrefix(target+"/", base+"/"); base = path.Dir(base) {
		up += "../"
	}
	return path.Join(".", up, target[len(base):])
}
