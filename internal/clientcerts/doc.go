// Package clientcerts follows the TLS handshakes on a server's client, ZooKeeper, etcd, HTTP and
// admin ports. A [Tracker] knows which client certificates are about to expire, and reports failed
// handshakes. [HTTP] connects it to an HTTP server, and closes connections at their expiry.
//
// # When a certificate is reported
//
// A server cannot see its clients' files, only what they present. It reports a certificate whose
// chain is in its warning period if either of these holds:
//
//   - A connection with it is open. Another process with a renewed certificate changes nothing.
//   - It was recently used within that period, as by a daily job, and its address has not since
//     presented a longer-lived certificate with the same subject.
//
// A certificate that clients stop using before the period begins is therefore never reported.
package clientcerts
