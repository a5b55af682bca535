// Package port serves etcd's v3 API, over gRPC and as JSON, on top of a [backend.Server].
//
//	connection ──┬─ HTTP/2 preface ──▶ gRPC ──┬─▶ services ──▶ kv.Op ──▶ backend.Client
//	             └─ HTTP/1 ──────────▶ JSON ──┘
//
// Both transports call the same handlers. The services validate requests as etcd does, and return
// its exact errors where it has one, because clients compare their text. The package keeps no data.
package port
