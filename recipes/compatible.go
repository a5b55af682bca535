package recipes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// Library identifies the lock recipe of a ZooKeeper client library.
//
// This package's locks and elections always wait for the contenders of all these libraries. The
// libraries do not always wait for this package's contenders: by default, the only combination that
// works is an exclusive [Lock] with [Curator]. Any other combination needs [CompatibleWith], or the
// cluster rejects the library's contenders while this package holds or awaits the lock.
type Library string

// The supported libraries.
const (
	Kazoo        Library = layout.Kazoo        // Lock, ReadLock, WriteLock, Election
	Curator      Library = layout.Curator      // InterProcessMutex, LeaderSelector
	CuratorRW    Library = layout.CuratorRW    // InterProcessReadWriteLock
	CuratorLatch Library = layout.CuratorLatch // LeaderLatch
)

// ParseLibrary returns the library with the given name.
//
// Unstable: not for applications; it may change in any release.
func ParseLibrary(name string) (Library, error) {
	if !slices.Contains(layout.Libraries, name) {
		return "", fmt.Errorf("unknown library %q; use one of %s", name, strings.Join(layout.Libraries, ", "))
	}
	return Library(name), nil
}

// CompatibleWith makes the lock's holders and waiters visible to a ZooKeeper library. Each
// contender creates a second ephemeral node, named as the library expects, in the same transaction.
// After [WriteHold.Downgrade] the library still sees a writer. The library cannot share
// a lock that has a [LockDelay]. For [Kazoo], a missing path is created as a persistent node rather than a container.
func CompatibleWith(library Library) LockOption {
	return func(s *lockSettings) { s.library = library }
}

// CompatibleWith returns a copy of e whose candidates are visible to a ZooKeeper library. See the
// function [CompatibleWith].
func (e *Election) CompatibleWith(library Library) *Election {
	return &Election{c: e.c, path: e.path, library: library}
}

// findAlias sets me.alias if the contender's alias is in paths, the list of the session's ephemeral
// nodes. An alias is the second node that [CompatibleWith] creates.
func (me *contender) findAlias(paths []string) {
	parsed, _ := layout.ParseContender(me.name)
	for _, library := range layout.Libraries {
		if name := parsed.Alias(library); name != "" && slices.Contains(paths, nodepath.Join(me.line, name)) {
			me.alias = nodepath.Join(me.line, name)
		}
	}
}

// checkVisibleTo fails if a resumed contender lacks the alias that library needs.
func (me contender) checkVisibleTo(library Library) error {
	parsed, _ := layout.ParseContender(me.name)
	if name := parsed.Alias(string(library)); name != "" && me.alias != nodepath.Join(me.line, name) {
		return fmt.Errorf("%w: %s was created without compatibility with %s; release it first",
			client.ErrBadArguments, me.path, library)
	}
	return nil
}

// rejectForeignSemaphore fails if Curator or kazoo keeps a semaphore at path. Their permits are
// stored differently, so neither side would count the other's.
func rejectForeignSemaphore(ctx context.Context, c *client.Client, path string) error {
	names, _, err := c.Children(ctx, path, local)
	if slices.ContainsFunc(names, layout.IsForeignSemaphorePart) {
		return fmt.Errorf("%w: a Curator or kazoo semaphore uses this path; choose another", client.ErrBadArguments)
	}
	if errors.Is(err, client.ErrNoNode) {
		return nil
	}
	return err
}
