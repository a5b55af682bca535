package plumbing

import (
	"slices"

	"github.com/coxswain-io/coxswain/access"
)

// HidesHashes reports whether the server has redacted the digest entries of list, which then cannot
// be copied to another node.
func HidesHashes(list access.List) bool {
	hasDigest := slices.ContainsFunc(list, func(e access.Entry) bool { return e.ID.Scheme == access.Digest })
	return hasDigest && slices.Equal(list, list.WithoutHashes())
}
