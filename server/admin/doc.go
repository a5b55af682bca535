// Package admin serves the state of one server over HTTP, for probes, Prometheus and people. On a unix socket in the data directory it
// also changes the members and the leader of the cluster.
//
//	                              TCP, loopback    admin.sock in the data directory, mode 0600
//	GET  /                             x                x      a list of these paths
//	GET  /livez, /healthz              x                x      200 while the process runs
//	GET  /readyz                       x                x      200 while the server serves clients, otherwise 503 and the reason
//	GET  /metrics                      x                x      Prometheus text: the server's, the log's and the process's metrics
//	GET  /status                       x                x      server.Status as JSON
//	GET  /cluster                      x                x      server.Cluster as JSON
//	/console/, /v1/                    x                       the console, given to Listener.StartedWith; see package console
//	GET  /backup                                        x      server.Backup
//	POST /members/add?id=&addr=                         x      server.AddMember
//	POST /members/add-observer?id=&addr=                x      server.AddObserver
//	POST /members/promote?id=                           x      server.PromoteObserver
//	POST /members/update?id=&addr=                      x      server.UpdateMember
//	POST /members/remove?id=                            x      server.RemoveMember
//	POST /transfer-leader?to=                           x      server.TransferLeader
//	GET  /members/levels                                x      server.Levels as JSON
//	POST /members/level?to=                             x      server.RaiseLevel
//	POST /reload                                        x      the server reads its settings again: Reloaded as JSON
//	/debug/pprof/                                       x      profiles, which coxswain serve adds with Listener.Handle
//
// A POST is answered with the new server.Status (200), or with {"error": "…"}: 400 for a bad request, 409 if the change is refused,
// 503 if it was not complete after half a minute; it may still happen then.
//
// # Invariants
//
//   - Requests over TCP change nothing, but for those of the console.
//   - No request header is trusted. The permissions of the socket decide who may change something.
//
// # Concurrency
//
// A Listener has one goroutine, besides those that net/http has for the connections. Close waits for it.
//
// # What it does not do
//
// It does not authenticate, so the default address is on loopback. If the path of the data directory is too
// long for a unix socket, there is no socket.
package admin
