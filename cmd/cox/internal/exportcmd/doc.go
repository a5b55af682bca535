// Package exportcmd defines the verbs export, import and diff. Package export reads and writes
// their file format.
package exportcmd
