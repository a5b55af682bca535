package render

import (
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
)

// EtcdNote returns a suffix that shows the etcd key encoded in the name of the node at path, or ""
// if there is nothing to add. Unless stdout is a terminal it needs --etcd-names, because scripts
// pass the printed names to other commands.
func EtcdNote(o *Output, path string) string {
	if !o.Terminal && !o.EtcdNames || !nodepath.IsEtcdKey(path) {
		return ""
	}
	name := nodepath.Name(path)
	if key, ok := keyspace.AppendKey(nil, name); ok && string(key) != name {
		return " (" + string(key) + ")"
	}
	return ""
}
