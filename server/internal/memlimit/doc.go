// Package memlimit decides when a server's memory limit stops writes, and how much memory stays
// reserved for watches that are likely to return. The caller supplies the measurements and the
// locking.
package memlimit
