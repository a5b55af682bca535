package inprocess

// A MoveReporter is a connection that reports whether a switch-over or failover has moved a path to
// another cluster. Moved keeps working after the connection is closed.
type MoveReporter interface{ Moved(path string) bool }
