package nodejson

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
)

// Namespace is a namespace with its limits and usage.
type Namespace struct {
	Name      string   `json:"name"`                 // the namespace's name
	Path      string   `json:"path"`                 // its root
	Nodes     Resource `json:"nodes"`                // the node count
	Bytes     Resource `json:"bytes"`                // the data size
	Sessions  Resource `json:"sessions"`             // the session count
	Watches   Resource `json:"watches"`              // the watch count, only on the server that responds
	WriteRate int64    `json:"write_rate,omitempty"` // the limit on writes per second; absent if unlimited
	DNS       bool     `json:"dns"`                  // true if DNS serves its services
}

// Resource is a usage and its limit.
type Resource struct {
	Used  int64 `json:"used"`            // the current usage
	Limit int64 `json:"limit,omitempty"` // the limit; absent if unlimited
}

// NewNamespaces converts entries to their JSON form. The result is never nil.
func NewNamespaces(entries []client.NamespaceEntry) []Namespace {
	all := make([]Namespace, len(entries))
	for i, e := range entries {
		all[i] = Namespace{
			Name: e.Name, Path: access.NamespacePath(e.Name), WriteRate: e.WriteRate, DNS: !e.NoDNS,
			Nodes: Resource{e.UsedNodes, e.Nodes}, Bytes: Resource{e.UsedBytes, e.Bytes},
			Sessions: Resource{e.UsedSessions, e.Sessions}, Watches: Resource{e.UsedWatches, e.Watches},
		}
	}
	return all
}
