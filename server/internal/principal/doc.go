// Package principal holds who a client is: its identity, permissions, namespace and audit record.
//
// A [Principal] belongs to a connection. [Relogins] follows a session's login from one connection
// to the next. Both read the replicated state, under the caller's state lock, and never change it.
//
// # Revoking a ZooKeeper client
//
// A ZooKeeper client reconnects before it logs in. If its credentials are no longer valid, it has a
// third of its timeout from the revocation to log in as the same user with others. Servers then
// reject its reconnects, and its own server closes the connection. The session expires another
// third later, or two thirds if that server cannot tell that the client has noticed. Servers
// inspect 10,000 sessions per second for revoked logins.
//
// The replicated state does not show changes to the super-user and JAAS files, or expired
// certificates. If such a client moves to another server, its time counts from that reconnect, and
// only once it presents the wrong password there. Otherwise the session lasts, without the login.
package principal
