package takeover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zkimport"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/znode"
)

// quotas returns the quotas to copy, and warnings about them and the others. A quota whose hard
// limit is already exceeded is left out, because it would reject writes that ZooKeeper accepted.
func (s *source) quotas() (quotas []access.Quota, warnings []string) {
	quotas, left := zkimport.QuotasOf(s.Quotas())
	for _, p := range zkimport.Exceeded(quotas, func(yield func(*znode.Record) bool) {
		for n := range s.Nodes() {
			if !yield(new(zkimport.RecordOf(n))) {
				return
			}
		}
	}) {
		quotas, left = slices.DeleteFunc(quotas, p.IsAbout), append(left, p)
	}
	for _, p := range left {
		warnings = append(warnings, p.String()+"; this quota is not copied")
	}
	if slices.ContainsFunc(quotas, func(q access.Quota) bool { return q.Nodes.Hard > 0 || q.Bytes.Hard > 0 }) {
		warnings = append(warnings, "coxswain enforces hard quota limits, even if ZooKeeper runs without enforceQuota")
	}
	return quotas, warnings
}

// copyQuotas runs after the switch, because only a serving cluster stores quotas. If an earlier
// command was killed before it got here, the files are read again.
func (f *follower) copyQuotas(ctx context.Context) (err error) {
	if f.source == nil {
		if f.source, err = loadSource(f.Local, 0); err != nil {
			f.say("Warning: cannot check that the quotas were copied: %v", err)
			return nil
		}
	}
	quotas, warnings := f.source.quotas()
	for _, line := range warnings {
		f.say("Warning: %s", line)
	}
	// Send one at a time, so that no number of quotas exceeds a request's timeout.
	for _, q := range quotas {
		body, err := json.Marshal(q)
		if err == nil {
			err = f.request(ctx, ControlPath+"quota", body, into(new(any)))
		}
		if err != nil {
			return fmt.Errorf("copying the quota of %q: %w", q.Path, err)
		}
	}
	if len(quotas) > 0 {
		f.say("Quotas copied: %d; see cox listquota", len(quotas))
	}
	return nil
}

// addQuota sets the quota in body, unless its path already has one.
func addQuota(ctx context.Context, s *server.Server, body io.Reader) error {
	var q access.Quota
	if err := json.NewDecoder(body).Decode(&q); err != nil {
		return err
	}
	c, err := dialAdministrator(ctx, s)
	if err != nil {
		return err
	}
	err = admin.ChangeQuota(ctx, c, q.Path, func(stored *access.Quota) {
		if stored.None() {
			*stored = q
		}
	})
	return errors.Join(err, c.Close(ctx))
}
