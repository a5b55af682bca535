// Package bulk reads and writes more nodes than fit in one request. It walks consistent snapshots
// of subtrees, detects the nodes that the user may not read, and commits batches within a write
// rate limit.
package bulk
