// Package admin serves a server's status over HTTP, for health probes, Prometheus and operators. On
// a unix socket in the data directory, it also serves requests that change the cluster's membership
// and leader.
//
//	                              TCP, loopback    admin.sock in the data directory, mode 0600
//	GET  /                             x                x      a list of these paths
//	GET  /livez, /healthz              x                x      200 while the process runs
//	GET  /readyz                       x                x      200 while the server serves clients, otherwise 503 and the reason
//	GET  /metrics                      x                x      Prometheus text: the server's, the log's and the process's metrics
//	GET  /status                       x                x      server.Status as JSON
//	GET  /cluster                      x                x      server.Cluster as JSON
//	GET  /commands, /commands/NAME     x                x      the commands of ZooKeeper's AdminServer: an index, and each result as JSON
//	/console/, /v1/                    x                       the console, given to Listener.Started; see package console
//	GET  /backup                                        x      server.Backup
//	POST /members/add?id=&addr=                         x      server.AddMember
//	POST /members/add-observer?id=&addr=                x      server.AddObserver
//	POST /members/promote?id=                           x      server.PromoteObserver
//	POST /members/update?id=&addr=                      x      server.UpdateMember
//	POST /members/remove?id=                            x      server.RemoveMember
//	POST /transfer-leader?to=                           x      server.TransferLeader
//	GET  /members/levels                                x      server.Levels as JSON
//	POST /members/level?to=                             x      server.RaiseLevel
//	POST /members/level/hold                            x      server.HoldLevel
//	POST /reload                                        x      reloads the server's settings: Reloaded as JSON
//	/debug/pprof/                                       x      profiles, which coxswain serve adds with Listener.Handle
//
// A POST returns the new server.Status (200), or {"error": "…"} with status 400 for a bad request,
// 409 if the change is refused, or 503 if it is not complete after 30 seconds. After a 503 the
// change may still happen.
//
// # Invariants
//
//   - Requests over TCP are read-only, except for the console's.
//   - No request header is trusted. The socket's file permissions decide who may make changes.
//
// # Concurrency
//
// A Listener runs one goroutine, besides net/http's per-connection goroutines. Close waits for it.
//
// # Limitations
//
// The package does not authenticate users, so the default address is on loopback. If the data
// directory's path is too long for a unix socket, there is no socket.
package admin
