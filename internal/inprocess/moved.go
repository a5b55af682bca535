package inprocess

// A MoveReporter is a connection that knows whether a switch-over or failover has moved a path to
// another cluster. It keeps working after it is closed.
type MoveReporter interface{ Moved(path string) bool }
