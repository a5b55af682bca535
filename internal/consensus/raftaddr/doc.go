// Package raftaddr validates and compares Raft addresses.
//
// An address can have several spellings, such as localhost and 127.0.0.1, or a host with and
// without its domain. Dragonboat compares addresses as strings, so all servers use the spelling
// that a server advertises. This package determines whether two spellings refer to the same server.
package raftaddr
