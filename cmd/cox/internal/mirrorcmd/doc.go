// Package mirrorcmd defines the verb mirror, and the subcommand access copy. Both connect to a
// second cluster, the source.
package mirrorcmd
