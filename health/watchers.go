package health

// Watchers lists the clients that have watches on one server, the largest first.
type Watchers struct {
	List      []Watcher `json:"list"`
	Truncated bool      `json:"truncated,omitempty"` // the smallest ones are missing
}

// Watcher is a client that has watches.
type Watcher struct {
	Session uint64 `json:"session,omitempty"` // 0 for an etcd client
	Watches int    `json:"watches"`
	Bytes   int    `json:"bytes"` // the memory that they are charged for

	// These identify an etcd client.
	Addr      string `json:"addr,omitempty"`
	User      string `json:"user,omitempty"`
	Namespace string `json:"namespace,omitempty"`
}
