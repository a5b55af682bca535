// Package principal holds a client's identity, permissions, namespace and audit record.
//
// A [Principal] belongs to a connection. [Relogins] follows a session's login from one connection
// to the next. Both read the replicated state, under the caller's state lock, and never change it.
//
// # Revoking a ZooKeeper client
//
// A ZooKeeper client reconnects before it logs in. If its credentials are revoked, it has a third
// of its session timeout, counted from the revocation, to log in as the same user with other
// credentials. After that, servers reject its reconnects, and the server that it is connected to
// closes the connection. The session expires after another third of the timeout, or after two
// thirds if that server cannot tell whether the client has noticed. Servers inspect 10,000 sessions
// per second for revoked logins.
//
// The replicated state does not show changes to the super-user and JAAS files, or expired
// certificates. If an affected client moves to another server, its grace period counts from that
// reconnect, and applies only once it presents the wrong password there. Otherwise the session
// continues without the login.
package principal
