// Package addressbook tracks the current addresses of a cluster's servers.
//
// Raft identifies each server by the address that it joined with. Dragonboat compares these
// strings, and they cannot change in the log, in snapshots or in messages. The original address
// therefore serves only as a name, which a [Book] maps to the current address.
//
// Votes and entries carry server IDs, never addresses, so a wrong address only makes a server
// unreachable. Books therefore need no consensus: servers exchange them, and the entry with more
// moves wins.
package addressbook
