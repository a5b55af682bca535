package layout

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Name prefixes of the sequential nodes that package recipes creates in a wait queue.
const (
	LockPrefix      = "lock-"
	ReadPrefix      = "read-"
	CandidatePrefix = "candidate-"
	WaitPrefix      = "wait-" // semaphore waiter
	TakePrefix      = "take-" // queue consumer
	TurnPrefix      = "turn-" // waiter at a counter or legacy rate limiter
)

// LockPrefixes lists the name prefixes that this project's own recipes use in locks and elections.
var LockPrefixes = []string{LockPrefix, ReadPrefix, CandidatePrefix}

// ZooKeeper libraries, by the naming scheme of their lock nodes.
const (
	Curator      = "curator" // InterProcessMutex and LeaderSelector; go-zookeeper uses the same names
	CuratorRW    = "curator-rw"
	CuratorLatch = "curator-latch"
	Kazoo        = "kazoo"
)

// Libraries lists all known libraries.
var Libraries = []string{Kazoo, Curator, CuratorRW, CuratorLatch}

// markers contains the text that each library puts between a unique ID and the sequence number.
var markers = map[string]struct{ exclusive, shared string }{
	Curator:      {"-lock-", "-lock-"},
	CuratorRW:    {"__WRIT__", "__READ__"},
	CuratorLatch: {"-latch-", "-latch-"},
	Kazoo:        {"__lock__", "__rlock__"},
}

// aliasID replaces the unique ID in an alias. An alias is a second node that makes a native
// contender visible to a ZooKeeper library. It is created in the same transaction and gets the next
// sequence number, so all clients agree on the queue order. Renaming the contender instead would
// hide it from released clients.
const aliasID = "coxswain"

// Contender is the parsed name of a node in a wait queue.
type Contender struct {
	Prefix   string
	Sequence string
	Library  string // empty for a native contender
	Shared   bool   // the contender is a reader
}

// SplitSequence splits a node name before its sequence number, which is empty if there is none.
func SplitSequence(name string) (prefix, sequence string) {
	// Most creates and deletes call this, and strings.TrimRight would build a set each time.
	end := len(name)
	for end > 0 && '0' <= name[end-1] && name[end-1] <= '9' {
		end--
	}
	if len(name)-end < SequenceDigits {
		return name, ""
	}
	return name[:end], name[end:]
}

// NextSequence returns the sequence number of a node's next child, which is the number of children
// created so far. cversion is creates plus deletes, and numChildren is creates minus deletes, so
// half their sum is the number of creates.
func NextSequence(cversion, numChildren int64) int64 { return (cversion + numChildren) / 2 }

// ParseContender parses the name of a node that package recipes or a ZooKeeper library has put in a
// wait queue. It returns false for an alias; see [IsAlias].
func ParseContender(name string) (c Contender, ok bool) {
	c.Prefix, c.Sequence = SplitSequence(name)
	if c.Sequence == "" {
		return Contender{}, false
	}
	switch c.Prefix {
	case LockPrefix, ReadPrefix, CandidatePrefix, WaitPrefix, TakePrefix, TurnPrefix:
		c.Shared = c.Prefix == ReadPrefix
		return c, true
	}
	for _, library := range Libraries {
		m := markers[library]
		for _, marker := range [...]string{m.exclusive, m.shared} {
			if id, found := strings.CutSuffix(c.Prefix, marker); found && id != aliasID {
				c.Library, c.Shared = library, marker != m.exclusive
				return c, true
			}
		}
	}
	return Contender{}, false
}

// IsAlias reports whether name is the name of an alias: an extra node that makes a native contender
// visible to a ZooKeeper library.
func IsAlias(name string) bool {
	if !strings.HasPrefix(name, aliasID) {
		return false
	}
	prefix, sequence := SplitSequence(name)
	for _, m := range markers {
		if prefix == aliasID+m.exclusive || prefix == aliasID+m.shared {
			return sequence != ""
		}
	}
	return false
}

// AliasPrefix returns the prefix of the alias that library needs to see a native contender with the
// given prefix, or "" if it needs none.
func AliasPrefix(library, prefix string) string {
	m, known := markers[library]
	switch {
	case !known, library == Curator && prefix == LockPrefix, !slices.Contains(LockPrefixes, prefix):
		return ""
	case prefix == ReadPrefix:
		return aliasID + m.shared
	}
	return aliasID + m.exclusive
}

// Alias returns the name of the alias that library needs to see c, or "" if it needs none.
func (c Contender) Alias(library string) string {
	prefix := AliasPrefix(library, c.Prefix)
	n, err := strconv.ParseUint(c.Sequence, 10, 63)
	if prefix == "" || err != nil {
		return ""
	}
	return fmt.Sprintf("%s%0*d", prefix, SequenceDigits, n+1)
}

// IgnoredBy checks whether the sibling nodes in names mix native contenders with those of a
// ZooKeeper library that cannot see them, so that both could hold the lock. It returns that
// library, or "" if the mix is safe.
func IgnoredBy(names []string) string {
	exists, contends := map[string]bool{}, map[string]bool{}
	var all []Contender
	for _, name := range names {
		exists[name] = true
		if c, ok := ParseContender(name); ok {
			all, contends[c.Library] = append(all, c), true
		}
	}
	for _, library := range Libraries {
		ignored := func(c Contender) bool { alias := c.Alias(library); return alias != "" && !exists[alias] }
		if contends[library] && slices.ContainsFunc(all, ignored) {
			return library
		}
	}
	return ""
}

// MixAdvice explains how to share a lock with library safely.
func MixAdvice(library string) string {
	return fmt.Sprintf("use cox --compatible %[1]s, ?compatible=%[1]s over HTTP, or recipes.CompatibleWith", library)
}
