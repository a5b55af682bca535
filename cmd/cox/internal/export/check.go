package export

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/znode"
)

// checkRoot checks whether nodes can be created at root.
func checkRoot(root string) error {
	if err := validatePath(root); err != nil {
		return fmt.Errorf("nothing can be imported to %q: %s", root, err.Detail)
	}
	return nil
}

// validatePath checks whether an administrator can write the node at path.
func validatePath(path string) *znode.Error {
	return (&znode.Op{Kind: znode.OpSet, Path: path}).Validate()
}

// check returns an error if the servers would reject n because of its path, size or ACL.
func (f *File) check(n *Node) error {
	if strings.HasPrefix(n.Path, "/") && f.Foreign == "" {
		return fmt.Errorf("path %q begins with a slash: it is relative to the root", n.Path)
	}
	if err := validatePath(f.Path(n)); err != nil {
		return fmt.Errorf("%q is not a valid node path: %s (import --skip leaves it out)", n.Path, err.Detail)
	}
	if limit := nodepath.DataLimit(f.Path(n)); len(n.Data) > limit {
		return fmt.Errorf("%q has %d bytes of data; the limit is %d", n.Path, len(n.Data), limit)
	}
	if f.options.CompareOnly {
		return nil
	}
	return checkACL(n.ACL)
}

func checkACL(acl access.List) error {
	// Skip entries with the auth scheme, which can be resolved only for a particular session.
	var explicit access.List
	for _, entry := range acl {
		if entry.ID.Scheme == access.Digest && strings.HasSuffix(entry.ID.Name, ":x") {
			return fmt.Errorf(`"acl": the hash of %q was hidden from the export; export as an administrator`, entry.ID)
		}
		if entry.ID.Scheme != access.Auth {
			explicit = append(explicit, entry)
		}
	}
	if len(explicit) == 0 {
		return nil
	}
	if _, err := explicit.Resolve(nil); err != nil {
		return fmt.Errorf(`"acl": %w`, err)
	}
	return nil
}

// checkFields checks the fields of value, the JSON object from which n was decoded. It rejects
// duplicate fields and, unless DropFields is set, etcd or Consul fields that a node cannot store.
func (f *File) checkFields(n *Node, value []byte) error {
	names, err := fieldNames(value)
	if err != nil || f.Foreign == "" {
		return err
	}
	if name := lostField(value, names); name != "" {
		if !f.options.DropFields {
			return fmt.Errorf("%q has the field %q, which a node cannot store; --drop-fields discards it", n.Path, name)
		}
		f.Stripped++
	}
	return nil
}

func (f *File) skips(path string) bool {
	return slices.ContainsFunc(f.options.Skip, func(prefix string) bool {
		return strings.HasPrefix(path+"/", strings.TrimPrefix(prefix, "/"))
	})
}
