package admin

import (
	"context"
	"errors"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// ChangeQuota calls f to modify the current quota for the subtree at path, which need not exist.
// Clearing all limits removes the quota. Existing nodes are kept even if they exceed it.
// [client.Client.Quotas] reports limits and usage.
func ChangeQuota(ctx context.Context, c *client.Client, path string, f func(*access.Quota)) error {
	if _, err := c.Quotas(ctx, path); err != nil { // this call fails if path is invalid
		return err
	}
	node, none := access.QuotaNode(path), false
	err := write(ctx, c, node, func(data string, _ bool) (string, error) {
		quota, err := access.ParseQuota(node, data)
		if err != nil {
			return "", err
		}
		f(&quota)
		none = quota.None()
		return quota.String(), nil
	})
	if err != nil || !none {
		return err
	}
	err = c.Delete(ctx, node, client.IfData(nil))
	if errors.Is(err, client.ErrNoNode) || errors.Is(err, client.ErrMismatch) {
		return nil // another administrator has deleted it, or has set a new quota
	}
	return err
}

// Quotas returns all quotas and their usage, sorted by path.
func Quotas(ctx context.Context, c *client.Client) ([]client.QuotaUse, error) {
	set, err := all(ctx, c, access.QuotaRoot, func(name, data string) (access.Quota, error) {
		return access.ParseQuota(nodepath.Join(access.QuotaRoot, name), data)
	})
	if err != nil {
		return nil, err
	}
	used := make([]client.QuotaUse, 0, len(set))
	for _, quota := range set {
		above, err := c.Quotas(ctx, quota.Path)
		if err != nil {
			return nil, err
		}
		// Skip a quota that has just been deleted.
		if last := len(above) - 1; last >= 0 && above[last].Path == quota.Path {
			used = append(used, above[last])
		}
	}
	return used, nil
}
