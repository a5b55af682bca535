// Package sasl authenticates ZooKeeper clients with DIGEST-MD5 or Kerberos, as configured by a
// JAAS file.
//
// ZooKeeper does not negotiate a mechanism: an empty first token selects DIGEST-MD5, and any other
// selects Kerberos. No security layer follows, so only TLS protects the connection. The
// authorization ID that a client requests is ignored.
package sasl
