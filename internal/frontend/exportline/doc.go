// Package exportline defines the lines of an export, the text format for subtrees that cox export and
// coxswain backup extract write. Package cmd/cox/internal/export describes the format and reads
// whole files.
package exportline
