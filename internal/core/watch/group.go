package watch

import "fmt"

// A Group is a watch limit that several watchers share. It must be guarded by the same lock as its
// [Table].
type Group struct {
	Namespace string
	Max       int64 // 0 is unlimited
	count     int64
}

// Len returns the number of watches in the group.
func (g *Group) Len() int64 { return g.count }

func (g *Group) add(watches int) {
	if g != nil {
		g.count += int64(watches)
	}
}

// GroupFull is returned when a watcher's [Group] is at its limit.
type GroupFull Group

// Error implements error.
func (e *GroupFull) Error() string {
	return fmt.Sprintf("namespace %s reached its watch limit (%d per server); remove watches, or raise --watches with cox namespace set", e.Namespace, e.Max)
}
