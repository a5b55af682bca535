// Package nodejson defines the JSON forms that cox and the HTTP gateway share, for node stats,
// values, sessions, namespaces and lock holders.
//
// Zxids and session IDs are hexadecimal strings, because many JSON parsers round numbers above
// 2^53. Durations are in milliseconds, and timestamps in milliseconds since the Unix epoch.
// Programs depend on the fields, so they may be added but never renamed or removed.
package nodejson
