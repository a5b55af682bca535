package zkimport

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Ready returns an error if the cluster cannot accept an import: it already has nodes
// ([client.ErrNotEmpty]), perhaps from an interrupted import, its feature level is too low, or the
// user is not an administrator. It writes nothing.
func Ready(ctx context.Context, cl *client.Client) error { return admin.NewImport(cl, 0).Finish(ctx) }

// Write imports all nodes and quotas into an empty cluster. progress is called with the number of
// nodes written so far. If an earlier Write of the same copy was interrupted, it resumes.
func (c *Copy) Write(ctx context.Context, cl *client.Client, progress func(nodes int)) error {
	finish, err := c.Stage(ctx, cl, progress)
	if err != nil {
		return err
	}
	return finish(ctx)
}

// Stage is like Write, but the import ends only when finish is called. Until then no node expires,
// and servers that wait for the import keep rejecting ZooKeeper clients, whose writes would disturb
// [Copy.Compare].
func (c *Copy) Stage(ctx context.Context, cl *client.Client, progress func(nodes int)) (finish func(context.Context) error, _ error) {
	i := admin.NewImport(cl, c.Zxid)
	i.Resume(c.digest())
	written := 0
	for r := range c.Nodes() {
		record := *r
		if record.Path == "/" {
			// Servers stop waiting for an import once the root has had a child. Count ZooKeeper's
			// own child if there was no other, so that they also notice an empty import.
			record.Created = max(record.Created, 1)
		}
		if err := i.Add(ctx, &record); err != nil {
			return nil, err
		}
		written++
		progress(written)
	}
	if err := i.Flush(ctx); err != nil {
		return nil, err
	}
	return i.Finish, c.writeQuotas(ctx, cl)
}

// digest returns a hash of the copy's content. It excludes pzxid, which still changes when the
// sessions of stopped clients expire.
func (c *Copy) digest() uint64 {
	sum, encoded := sha256.New(), []byte(nil)
	for r := range c.Nodes() {
		content := *r
		content.Pzxid = 0
		encoded = wire.AppendRecord(encoded[:0], &content)
		sum.Write(encoded)
	}
	return binary.BigEndian.Uint64(sum.Sum(nil))
}

// Compare reads the cluster and compares it with the copy. It returns the first differences (no
// more than most), and their total count.
func (c *Copy) Compare(ctx context.Context, cl *client.Client, most int) (first []Problem, count int, err error) {
	found := list{most: most}
	next, stop := iter.Pull(c.Nodes())
	defer stop()
	want, more := next()
	missing := func() {
		// A missing container or TTL node is not an error, because it may have expired.
		if !want.Kind.Expires() {
			found.add(want.Path, "is missing in the cluster")
		}
		want, more = next()
	}
	for e, err := range cl.List(ctx, "/", client.WithStats(), client.WithData(), client.WithACLs()) {
		if err != nil {
			return nil, 0, fmt.Errorf("reading the cluster: %w", err)
		}
		if access.Reserved(e.Path) {
			continue
		}
		for more && nodepath.Compare(want.Path, e.Path) < 0 {
			missing()
		}
		if !more || want.Path != e.Path {
			found.add(e.Path, "is only in the cluster")
			continue
		}
		if what := difference(want, &e); what != "" {
			found.add(e.Path, what)
		}
		want, more = next()
	}
	for more {
		missing()
	}
	if err := c.compareQuotas(ctx, cl, &found); err != nil {
		return nil, 0, fmt.Errorf("reading the cluster's quotas: %w", err)
	}
	return found.first, found.count, nil
}

// difference describes how a node in the cluster differs from the copy, or returns "". It ignores
// the child count and pzxid, because ephemeral nodes are not copied.
func difference(want *znode.Record, e *client.Entry) string {
	s := &e.Stat
	// The root is compared more leniently, because it may have had children in the cluster before
	// the import.
	root := e.Path == "/"
	created := layout.NextSequence(s.Cversion, s.NumChildren)
	var other []string
	for _, field := range []struct {
		name string
		same bool
	}{
		{"data", e.Null == want.Null && bytes.Equal(e.Data, want.Data)},
		{"access control list", slices.Equal(e.ACL, want.ACL)},
		{"kind", s.Kind == want.Kind && s.TTLMS == want.TTLMS},
		{"version", s.Version == want.Version},
		{"aversion", s.Aversion == want.Aversion},
		{"number of created children", created == want.Created || root && created > want.Created},
		{"czxid", s.Czxid == want.Czxid},
		{"mzxid", s.Mzxid == want.Mzxid},
		{"ctime", s.CtimeMS == want.CtimeMS},
		{"mtime", s.MtimeMS == want.MtimeMS},
	} {
		if !field.same {
			other = append(other, field.name)
		}
	}
	if other == nil {
		return ""
	}
	return "has another " + strings.Join(other, ", ")
}
