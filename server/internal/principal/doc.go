// Package principal holds who a client is: its identity, permissions, namespace and audit record.
//
// A [Principal] belongs to a connection. [Relogins] follows a session's login from one connection
// to the next. Both read the replicated state, under the caller's state lock, and never change it.
package principal
