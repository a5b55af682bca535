package main

import (
	"errors"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zkimport"
)

// checkQuotaPermission fails if ZooKeeper has quotas that the user may not set.
func (i *importer) checkQuotaPermission(nodes *zkimport.Copy) error {
	quotas, _ := nodes.Quotas()
	if len(quotas) == 0 {
		return nil
	}
	// A transaction may read a quota's record only if it may also write it.
	_, err := i.cluster.Multi(i.ctx, client.GetOp(access.QuotaNode(quotas[0].Path)))
	if errors.Is(err, client.ErrNoAuth) {
		return errors.New("ZooKeeper has quotas, which only an administrator can set; log in with --user and --password-file, " +
			"or leave them out with --skip /zookeeper/quota" + i.left())
	}
	return err
}

// noteQuotas reports the imported quotas. It points out hard limits, because ZooKeeper ignores them
// by default.
func (i *importer) noteQuotas(nodes *zkimport.Copy) {
	quotas, _ := nodes.Quotas()
	if len(quotas) > 0 {
		i.note("Quotas imported: %d; see cox listquota", len(quotas))
	}
	if slices.ContainsFunc(quotas, func(q access.Quota) bool { return q.Nodes.Hard > 0 || q.Bytes.Hard > 0 }) {
		i.note("Their hard limits are enforced, even if ZooKeeper ran without enforceQuota")
	}
}
