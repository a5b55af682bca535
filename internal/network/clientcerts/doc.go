// Package clientcerts tracks the TLS handshakes on a server's client, ZooKeeper, etcd, HTTP and
// admin ports. A [Tracker] finds client certificates that are about to expire, and reports failed
// handshakes. [HTTP] connects a Tracker to an HTTP server, and closes each connection when its
// certificate expires.
//
// # When a certificate is reported
//
// A server cannot see its clients' files, only the certificates that they present. It reports a
// certificate whose chain is in its warning period if either of these holds:
//
//   - A connection that uses it is open, even if another process has a renewed certificate.
//   - It was used recently and within the warning period, for example by a daily job, and the same
//     host has not since presented a longer-lived certificate with the same subject.
//
// A certificate that clients stop using before the period begins is therefore never reported.
package clientcerts
