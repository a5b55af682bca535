// Package simdisk is a disk for simulations. Its syncs take simulated time and can fail, and it can
// lose power.
//
// The files are real and play the part of the page cache, because a starting server reads them with
// package os. They are never synced. An image in memory tracks what is durable:
//
//   - A file's writes become durable when the file is synced, and a directory's entries when the
//     directory is.
//   - A power failure keeps some of the rest: per sector a prefix of its writes, and per directory a
//     prefix of its changes.
//   - A failed sync discards a file's pending writes, as Linux does. They stay readable until the
//     power fails, and later syncs succeed without them.
//
// A Disk is not safe for concurrent use. The simulation switches goroutines only when one blocks.
package simdisk
