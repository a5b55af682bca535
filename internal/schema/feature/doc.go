// Package feature decides which rules apply a log entry at each feature level.
//
// Servers of different releases apply the same log, and old logs must replay as they ran. Every
// change to Apply, even to a message, therefore takes effect at a new [Level]. The constants of this
// package name those changes, and are the only place that gives their levels.
//
// A server serves clients only at [Floor] and [Newest]. It replays the lower levels, and raises the
// cluster to Floor before it admits a client. Only the state machine, the tree and the request
// decoder import this package, so no other code can depend on a lower level.
//
// # Adding a level
//
//  1. Set Floor to the latest release's Newest, and increase Newest.
//  2. Add a constant for each change, and describe the changes in [Changes].
//  3. Gate the new behavior with [Rules.Has]. Lower levels must produce identical bytes.
//  4. If the level rejects a request that Floor accepts, have the state machine report such requests
//     as obsolete use, so that the automatic raise waits for them to stop.
//  5. Test both sides of each gate, record the level in the replay tests, and run make upgrade.
//  6. Document the level in CHANGELOG.md.
package feature
