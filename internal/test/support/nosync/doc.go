// Package nosync is a file system for replicas on virtual time. It stores real files but never syncs
// them: a sync takes no virtual time and has no effect that a process can observe, yet it is the
// largest real cost of such a test.
package nosync
