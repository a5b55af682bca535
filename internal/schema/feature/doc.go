// Package feature decides which rules apply a log entry at each feature level.
//
// Servers of different releases apply the same log, and old logs must replay as they ran. Every
// change to Apply, even to a message, therefore takes effect at a new [Level]. The constants of this
// package name those changes, and are the only place that gives their levels.
//
// A server serves clients only at [Floor] and [Newest], and replays the lower levels. After a full
// stop or a restore, it raises older data to Floor before it admits a client. It exits instead if
// that level is on hold, or if a peer runs an older release. Only the state machine, the tree and the
// request decoder import this package, so no other code can depend on a lower level.
//
// Apply must never refer to Floor or Newest, because their values change with each release.
//
// # Adding a change
//
// Newest is unreleased, so it takes all changes until the next release.
//
//  1. Add a constant for the change, and describe it in [Changes] and in CHANGELOG.md.
//  2. Gate the new behavior with [Rules.Has]. Lower levels must produce identical bytes.
//  3. Do not reject a request that Floor accepts. The level rises by itself, and nothing detects the
//     clients that still send such a request.
//  4. Test both sides of each gate, record the level in the replay tests, and run make upgrade.
//
// # Adding a level
//
//  1. Set Floor to the latest release's Newest, name that release in [FloorRelease], and increase
//     Newest.
//  2. Delete the code outside Apply that only served the old Floor.
//  3. Record the new level in the replay tests, and update docs/upgrade.md.
package feature
