package main

import (
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/etcd/keyspace"
	"github.com/coxswain-io/coxswain/internal/nodepath"
)

// etcdNote returns the text that follows a node's name to show the etcd key that it encodes, or "".
// Scripts pass the names to other commands, so they get the note only on request.
func etcdNote(o *render.Output, path string) string {
	if !o.Terminal && !o.EtcdNames || !nodepath.IsEtcdKey(path) {
		return ""
	}
	name := nodepath.Name(path)
	if key, ok := keyspace.AppendKey(nil, name); ok && string(key) != name {
		return " (" + string(key) + ")"
	}
	return ""
}
