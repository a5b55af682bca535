package recipes

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

const (
	// historyDefault is the default for [WithHistory]. It covers a few weeks of manual changes.
	historyDefault = 50

	// historyMax is the upper limit for [WithHistory]. Every config read lists the version names,
	// which take 14 KB at this limit.
	historyMax = 1000

	// pruneMax limits the old versions deleted by one Set. A transaction allows 1000 operations.
	pruneMax = 100

	// takeoverBytesMax limits the combined size, in bytes, of the values in one Set transaction.
	// Set normally saves a value that was written directly to the node as a version, but skips that
	// if the total would exceed this limit. Requests are limited to 2 MiB, and a large old value
	// must not prevent writing a new one.
	takeoverBytesMax = 3 << 19
)

const versionPrefix = layout.VersionPrefix

// versionRecord is the data of a version's node.
type versionRecord struct {
	Value   json.RawMessage `json:"value"`
	By      string          `json:"by,omitempty"` // the session that wrote it
	User    string          `json:"user,omitempty"`
	Comment string          `json:"comment,omitempty"`
	Keep    int             `json:"keep,omitempty"` // see [WithHistory]; 0 for the default

	// Zxid and Time are set only for a value that was written directly to the config's node.
	Zxid client.Zxid `json:"zxid,omitempty"`
	Time int64       `json:"time,omitempty"` // in milliseconds since 1970
}

func (r versionRecord) session() client.SessionID {
	id, _ := strconv.ParseUint(r.By, 0, 64) // 0 if By is not a number
	return client.SessionID(id)
}

// keptVersion is a version in the history.
type keptVersion struct {
	number int64
	path   string
	data   []byte
	stat   client.Stat
}

// A revision is a snapshot of a config's node and the version numbers in its history.
type revision struct {
	zxid client.Zxid // when the snapshot was read
	data []byte
	stat client.Stat // zero if the node does not exist
	kept []int64     // the versions in the history, ascending

	schema     []byte      // nil if there is none
	schemaZxid client.Zxid // mzxid of its node

	newestRecord []byte // the encoded versionRecord of the newest version; nil if it was not read

	version  int64 // version number of data; 0 if data is empty
	external bool  // data was written directly to the node, so it is not in the history
}

// readRevision returns the current revision at path.
//
// The config's node does not store its version number, so that any program can read and write the
// node as plain JSON. The number is inferred from the history instead. Set writes the config's node
// and the history entry in one transaction, so the data is normally the newest entry's version. The
// data was written directly if that entry is older than the data or holds a different value. (The
// values must be compared because copying a config gives the node and its entries the same zxid,
// even if their values differ.)
func readRevision(ctx context.Context, c *client.Client, path string, options ...client.ReadOption) (revision, error) {
	for {
		results, zxid, err := c.MultiRead(ctx, []client.ReadOp{client.GetOf(path), client.ChildrenOf(path)}, options...)
		if err != nil {
			return revision{}, err
		}
		node, children := results[0], results[1]
		switch {
		case errors.Is(node.Err, client.ErrNoNode):
			return revision{zxid: zxid}, nil
		case node.Err != nil || children.Err != nil:
			return revision{}, errors.Join(node.Err, children.Err)
		case children.More:
			return revision{}, fmt.Errorf("%w: too many children for one response; use a dedicated path for the config", client.ErrTooMany)
		}
		r := revision{zxid: zxid, data: node.Data, stat: node.Stat, kept: numbers(children.Children)}
		level := client.AtLeast(zxid)
		if c.Level() == client.Stale {
			level = freshest(c)
		}
		if slices.Contains(children.Children, layout.SchemaName) {
			schema, err := c.Get(ctx, schemaPath(path), level)
			if errors.Is(err, client.ErrNoNode) || err == nil && schema.Stat.Mzxid > zxid {
				continue // the schema changed between the two reads
			} else if err != nil {
				return revision{}, err
			}
			// An empty node is a damaged schema, not a missing one.
			r.schema, r.schemaZxid = append([]byte{}, schema.Data...), schema.Stat.Mzxid
		}
		switch newest := r.newest(); {
		case len(r.data) == 0: // created as a parent, or emptied
			return r, nil
		case newest == 0, r.stat.Pzxid < r.stat.Mzxid:
			r.external = true
		default:
			version, err := c.Get(ctx, versionPath(path, newest), level)
			if errors.Is(err, client.ErrNoNode) || err == nil && version.Stat.Mzxid > zxid {
				continue // the config changed between the two reads
			} else if err != nil {
				return revision{}, err
			}
			r.newestRecord = version.Data
			r.external = version.Stat.Czxid < r.stat.Mzxid || !holdsValue(version.Data, r.data)
		}
		r.version = r.newest()
		if r.external {
			r.version++
		}
		return r, nil
	}
}

// holdsValue reports whether version, an encoded versionRecord, contains value.
func holdsValue(version, value []byte) bool {
	var r versionRecord
	return json.Unmarshal(version, &r) == nil && bytes.Equal(r.Value, value)
}

// newest returns the newest version in the history, 0 if there is none.
func (r *revision) newest() int64 {
	if len(r.kept) == 0 {
		return 0
	}
	return r.kept[len(r.kept)-1]
}

// next returns the number of the next version.
func (r *revision) next() int64 { return max(r.version, r.newest()) + 1 }

// historyLength returns configured, or the number that the newest version stores if configured is
// 0. It returns 0 if there is neither.
func (r *revision) historyLength(ctx context.Context, c *client.Client, path string, configured int) (int, error) {
	if configured > 0 || r.newest() == 0 {
		return configured, nil
	}
	data := r.newestRecord
	if data == nil {
		version, err := c.Get(ctx, versionPath(path, r.newest()), client.AtLeast(r.zxid))
		// A concurrent Set may have pruned the version. The caller's write then conflicts.
		if err != nil && !errors.Is(err, client.ErrNoNode) {
			return 0, err
		}
		data = version.Data
	}
	var record versionRecord
	_ = json.Unmarshal(data, &record) // a damaged record must not prevent writes
	return min(max(record.Keep, 0), historyMax), nil
}

// allowed returns an error if r does not satisfy the change's [IfCurrent] condition.
func (ch configChange) allowed(r *revision) error {
	present := r.stat.Mzxid
	if r.version == 0 {
		present = 0
	}
	if !ch.guarded || ch.current == present {
		return nil
	}
	return fmt.Errorf("%w: the current version is %d, with zxid %v", client.ErrMismatch, r.version, present)
}

// committer returns the function that writes the change.
func (ch configChange) committer(c *client.Client) CommitFunc {
	if ch.commit != nil {
		return ch.commit
	}
	return c.Multi
}

// replace writes data as the next version, in one transaction with its guards. overtaken reports
// that the config has changed since r was read.
func (r *revision) replace(ctx context.Context, c *client.Client, path string, data []byte, ch configChange, keep int,
	guards []client.Op) (_ client.Stat, overtaken bool, _ error) {
	ops := []client.Op{client.CreateOp(path, data, client.Parents())}
	if r.stat.Mzxid != 0 {
		// Unlike a version number, an mzxid identifies the value even if the node is recreated.
		ops[0] = client.SetOp(path, data, client.IfMzxid(r.stat.Mzxid))
	}
	ops = append(ops, guards...)
	kept := slices.Clone(r.kept)
	if r.external && json.Valid(r.data) && len(r.data)+2*len(data) <= takeoverBytesMax {
		taken, err := marshal(versionRecord{Value: r.data, Comment: "set by another program, found here by the next set",
			Zxid: r.stat.Mzxid, Time: r.stat.MtimeMS})
		if err != nil {
			return client.Stat{}, false, err
		}
		ops = append(ops, client.CreateOp(versionPath(path, r.version), taken))
		kept = append(kept, r.version)
	}
	made, err := marshal(versionRecord{Value: data, By: c.Session().ID.String(), User: ch.user, Comment: ch.comment, Keep: keep})
	if err != nil {
		return client.Stat{}, false, err
	}
	ops = append(ops, client.CreateOp(versionPath(path, r.next()), made))
	if old := len(kept) + 1 - cmp.Or(keep, historyDefault); old > 0 {
		for _, number := range kept[:min(old, pruneMax)] {
			ops = append(ops, client.DeleteTreeOp(versionPath(path, number)))
		}
	}
	results, err := ch.committer(c)(ctx, ops...)
	switch {
	case err == nil:
		return results[0].Stat, false, nil
	case errors.Is(err, client.ErrMismatch), errors.Is(err, client.ErrNoNode), errors.Is(err, client.ErrNodeExists):
		return client.Stat{}, true, err
	}
	return client.Stat{}, false, err
}

// readVersion returns one version of the history.
func readVersion(ctx context.Context, c *client.Client, path string, number int64) (keptVersion, error) {
	at := versionPath(path, number)
	node, err := c.Get(ctx, at, freshest(c))
	if errors.Is(err, client.ErrNoNode) {
		return keptVersion{}, fmt.Errorf("%w: %d is not in the history", ErrNoVersion, number)
	}
	return keptVersion{number: number, path: at, data: node.Data, stat: node.Stat}, err
}

// readHistory returns all versions of the history, ascending.
func readHistory(ctx context.Context, c *client.Client, path string) ([]keptVersion, error) {
	var all []keptVersion
	for child, err := range c.ChildrenSeq(ctx, path, client.WithStats(), client.WithData(), freshest(c)) {
		if errors.Is(err, client.ErrNoNode) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		if number := layout.ParseVersion(child.Name); number > 0 {
			if isUnreadable(child) {
				return nil, unreadableError(path)
			}
			all = append(all, keptVersion{number: number, path: nodepath.Join(path, child.Name), data: child.Data, stat: child.Stat})
		}
	}
	slices.SortFunc(all, func(a, b keptVersion) int { return cmp.Compare(a.number, b.number) })
	return all, nil
}

// versionPath returns the path of a version.
func versionPath(path string, number int64) string {
	return nodepath.Join(path, layout.VersionName(number))
}

// numbers extracts the version numbers from a config's child names, in ascending order.
func numbers(names []string) []int64 {
	var found []int64
	for _, name := range names {
		if number := layout.ParseVersion(name); number > 0 {
			found = append(found, number)
		}
	}
	slices.Sort(found)
	return found
}
