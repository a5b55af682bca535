// Package replay pins what Apply does at every feature level. It contains only tests.
//
// Replies are part of the state's digest, so every message, limit and condition in Apply is a
// stored format. A server that applies an old log differently computes another digest, and refuses
// to run on its own data.
//
// A scenario is a fixed series of log entries. Some are written out to produce particular messages
// and reach limits; others are generated from a fixed seed to cover combinations of conditions.
// Each has a file in testdata that was recorded from a release. The file lists the messages that
// occur, and for each level a running checksum of all effects and digests. constants.txt covers the
// limits that are too large to reach.
//
// # When a replay fails
//
// Undo the change, or put it behind a new feature level; see package state. To compare each result
// with the release's, run this in both checkouts:
//
//	go test ./internal/core/state/internal/replay -run TestReplay/quotas -v -args -replay.trace 13
//
// # Recording
//
// After changing a scenario, copy this directory into a checkout of the latest release, record there,
// and copy testdata back:
//
//	go test ./internal/core/state/internal/replay -run TestReplay -args -replay.record
//
// Record in the current source only for a new level. No line of an earlier level may change.
package replay
