// Package histogram counts durations in buckets. It is cheap enough for every request: adding a
// duration takes a few nanoseconds and does not allocate.
package histogram
