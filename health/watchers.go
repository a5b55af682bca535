package health

// Watchers lists the clients that have watches on one server, starting with those that use the
// most.
type Watchers struct {
	List      []Watcher `json:"list"`
	Truncated bool      `json:"truncated,omitempty"` // the clients that use the least are omitted
}

// Watcher is a client that has watches.
type Watcher struct {
	Session uint64 `json:"session,omitempty"` // 0 for an etcd client
	Watches int    `json:"watches"`
	Bytes   int    `json:"bytes"` // memory charged for the watches

	// These identify an etcd client.
	Addr      string `json:"addr,omitempty"`
	User      string `json:"user,omitempty"`
	Namespace string `json:"namespace,omitempty"`
}
