package nodejson

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
)

// Namespace is a namespace with its limits and usage.
type Namespace struct {
	Name      string   `json:"name"`
	Path      string   `json:"path"`
	Nodes     Resource `json:"nodes"`
	Bytes     Resource `json:"bytes"`
	Sessions  Resource `json:"sessions"`
	Watches   Resource `json:"watches"` // counted on the responding server
	WriteRate int64    `json:"write_rate,omitempty"`
	DNS       bool     `json:"dns"`
}

// Resource is a usage and its limit.
type Resource struct {
	Used  int64 `json:"used"`
	Limit int64 `json:"limit,omitempty"` // absent if unlimited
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
