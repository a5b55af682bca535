// Package server runs one member of a coxswain cluster: a replica of the state and its client
// connections.
//
//	client ──▶ reader ──┬── write ──▶ proposer ──▶ log ──▶ Apply, on every replica
//	  ▲                 └── read ───▶ queue ◀── read barrier    │
//	  │                                 │ responses             │ write results, events
//	socket ◀── outbox ◀─────────────────┴───────────────────────┘
//
// # Components
//
// [Server] wires, starts and stops these components. Each owns its state and its lock. A file's
// name begins with its component, as in conn_write.go. docs/reference/code-paths.md lists the
// functions on the main paths, and docs/semantics.md defines numbered rules such as W-9.
//
//   - replica holds the replicated state and applies the log.
//   - connections indexes client connections, and admits them under the rules of package connlimit.
//   - caller is one login: its permissions, memory, write scheduling and rejection reports.
//   - conn orders the requests and responses of one client. Its protocol, native or ZooKeeper,
//     encodes them.
//   - etcdConn and etcdClient serve the etcd port, which has no sessions.
//   - watchTable holds all watches, and backlog the events whose delivery was postponed.
//   - turnScheduler lets lagging watchers fetch their events, one watcher at a time. Each such
//     fetch is called a turn.
//   - proposer batches commands into log entries.
//   - window limits the bytes of large writes in flight to what the network can replicate (package
//     bulk), and an upload sends one such write in parts.
//   - scheduler decides whose write goes next, and tenants accounts for namespace usage.
//   - authenticator verifies and revokes logins; loginPolicy decides when they need a read barrier.
//   - resources tracks disk space and memory, and freshness the staleness of the state.
//   - housekeeper renews the lease and expires sessions; monitor runs the health checks.
//
// # Locks
//
// The lock order is replica.mu (the state lock), then caller.mu, then the lock of one other
// component. Component locks may also nest in these pairs, outer lock first: proposer then lease,
// backlog then watch table, and scheduler then window.
//
// # Writes
//
// The reader decodes a write, checks the limits and adds it to the open batch. Every replica
// applies the committed entry under the exclusive state lock, and in the same step appends events
// and responses to the outboxes. An entry that may have been lost is proposed again. Applying
// it twice is harmless, because each session numbers its writes (see package session).
//
// The scheduler holds a write while its tenant has used its share, or while a large write does not
// fit the window. It then also holds the connection's later writes, but heartbeats are still
// served. A write that exceeds the window is uploaded in parts, between which other writes commit.
// Its own command carries the last part, and is ordered, withdrawn and applied like any other. Each
// part or whole write has a permit from the window, which [waiter.end] ends. A retried write whose
// outcome is already recorded needs no permit, because only its header is proposed.
//
// A write is abandoned when its client stops waiting for it, for example by closing the connection
// or canceling the etcd call. An abandoned write is not sent to a leader (C-4). As an exception, it
// may still be sent once within hangUpGrace of being read, because some programs write
// asynchronously and exit. If the server stalls for longer than [session.StallMS], it reads the
// pending cancellations and hang-ups first when it resumes. The exception does not apply to writes
// that waited during the stall.
//
// # Reads
//
// Reads are served from the local state. A session read waits only for earlier requests on its
// connection. A linearizable read also waits for a read barrier that starts after it arrived; many
// reads share one barrier. A response and its watch are created under the same lock. Requests are
// served only if the server's lease was valid when they arrived.
//
// # Ordering
//
// All output of a connection goes through its outbox (package outbox), under the state lock. Events
// therefore arrive in zxid order, and before any response that reveals their change (W-9).
// Responses are sent in request order (C-3), except for pongs, which overtake other output and
// carry the zxid up to which the connection has been sent all its events.
//
// # Flow control
//
// Apply never waits for a client. It postpones a connection's events once that connection's queued
// output reaches a limit, the event window. After one Apply has delivered promptEventsMax events,
// it postpones the rest for all connections. Postponed events are stored in the backlog, once for
// all watchers of a path. Whenever a connection's writer has drained enough output, the connection
// requests a turn to fetch its postponed events. Its responses wait behind those events. Keeping
// the window small also keeps heartbeats prompt on a slow link.
//
// The backlog is charged to the memory budget. When it is too large, the connections that are
// furthest behind have their events moved to their outboxes or are disconnected; see
// replica.shrinkBacklog. No event is dropped from a connection that stays open.
//
// The reader stops, and so misses heartbeats, while the request queue is full. It also waits before
// proposing a write while too much output is unsent or a watch is being replayed. Once the write is
// proposed, Apply must append its response without waiting for the client or the replay.
//
// # Logins
//
// A server passes a read barrier before it accepts or rejects credentials, which costs one round
// trip per connection or authenticated HTTP request. Credentials for stale reads and status
// requests are checked against the local state, without a barrier, in two cases: the state was
// recently up to date, or the server is partitioned and has replayed its own log.
//
// # Memory
//
// The data, the clients, the history and the unapplied log entries share one memory limit. Package
// memlimit decides when the data has used up its share of that limit. The server then reports the
// shortage through the log, in its lease renewals, so that all servers reject the same writes. A
// brief spike in memory other than the data does not stop writes. Memory freed by watches stays
// reserved for a while if their clients are likely to restore them.
//
// Each connection reports its watches, queue and output to the memory budget (package budget),
// which delays its large requests and responses, rejects its watches or evicts it. The server only
// classifies work by priority; the rules are in that package. Large values are spliced into the
// output by reference.
//
// If a reconnecting ZooKeeper client's watches do not fit, its reads fail with ConnectionLoss. Its
// writes are served briefly, so that it can release its locks. The connection then closes, and the
// client tries again.
//
// Before installing a snapshot, a server disconnects its clients and frees its old tree.
//
// # Time
//
// Each server times its own sessions. Server leases, detached sessions, TTLs, idempotency keys and
// tombstones expire on the cluster clock, which the leader advances through the log. Package
// timekeeper chooses how far each advance goes, so that the clock keeps up with real time even when
// commits are slow, but stops during an outage.
//
// The leader deletes expired nodes fast enough that they do not pile up as the write rate grows.
// Expired nodes in one namespace do not delay deletions in another, and deleting containers does
// not delay deleting TTL nodes.
//
// The cluster clock also pauses for a limited time when many sessions have lost their server, as
// long as clients keep reconnecting. The remaining clients can then reconnect before their sessions
// expire (package clockpause).
//
// # Overload
//
// At a limit, the server rejects new work before it endangers a session or a lock. Sessions that
// reconnect to the same server can exceed a connection limit slightly, and lock and lease holders
// can exceed it further. If there are too few file descriptors for the extra connections, a session
// that holds a lock evicts the newest connection whose session holds no lock (package connlimit).
//
// At the in-flight limits, a namespace that causes little of the load can still write. Sessions
// expire in deadline order at a bounded rate, so that a mass expiry does not block Apply.
//
// # Snapshots
//
// Package consensus starts a snapshot when the log has grown enough to justify its cost. Snapshots
// are throttled to protect request latency, but the throttle is relaxed as the log grows.
//
// # History
//
// A bounded history records recent changes. Resumed persistent watches replay it as fast as the
// client reads, and later requests on that connection wait until the watches have caught up. Paged
// lists use the history to serve every page as of the first page's zxid.
//
// The history shrinks as memory fills. A namespace sees a gap only if its own changes were evicted.
//
// # Adding a setting
//
// Use --slow-log as an example:
//
//  1. Add the field and its default to [Config] in config.go.
//  2. Add a fixed, reloadable or boolean entry to the table in cmd/coxswain/settings.go. It defines
//     the flag, environment variable and YAML key. Parsers are in cmd/coxswain/values.go.
//  3. If it is reloadable, add it to the limits struct and Config.limits in config_limits.go and to
//     the comment of [Server.SetLimits], and read it with limits.Load. Otherwise read it from config.
//  4. Replace deploy/coxswain.yaml from "# All settings" onward with the output of "go run
//     ./cmd/coxswain config".
//  5. Regenerate docs/settings.md with "go test ./cmd/coxswain -run TestSettingsReference -update".
package server
