// Package preflight checks that a machine can run a server: its disk, ports, peers, certificates
// and clock. Each check returns findings that say what to fix. The checks change nothing, except
// for a temporary file used to measure the disk.
package preflight
