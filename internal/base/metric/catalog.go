package metric

// The groups are the tables in docs/metrics.md.
const (
	requests   group = "requests"
	cluster    group = "cluster"
	namespaces group = "namespaces"
	limits     group = "limits"
	clients    group = "clients"
	standbys   group = "standbys"
	storage    group = "storage"
	raft       group = "raft"
	process    group = "process"
	cgroup     group = "cgroup" // only on Linux systems that report these
	goRuntime  group = "runtime"
)

// Requests.
var (
	Requests                = requests.declare("counter", "coxswain_requests_total", "Completed requests by kind and result code, excluding heartbeats", "increasing for code NoLease, NoSpace or Throttled")
	RequestDurationSeconds  = requests.declare("histogram", "coxswain_request_duration_seconds", "Request latency in the server, by kind", "p99 above your latency budget for 5 minutes")
	StageDurationSeconds    = requests.declare("histogram", "coxswain_stage_duration_seconds", "Latency of each request stage", "")
	RequestsInFlight        = requests.declare("gauge", "coxswain_requests_in_flight", "Requests received but not yet completed", "")
	BytesInFlight           = requests.declare("gauge", "coxswain_bytes_in_flight", "Size of the requests in flight", "")
	LargeWriteBytesInFlight = requests.declare("gauge", "coxswain_large_write_bytes_in_flight", "Size of the writes over 8 KiB that are admitted to the log but not yet applied", "")
	EntriesApplied          = requests.counter("coxswain_entries_applied_total", "Log entries that this server has applied", "")
	CommandsApplied         = requests.counter("coxswain_commands_applied_total", "Commands applied from log entries", "")
)

// Cluster.
var (
	Ready                  = cluster.declare("gauge", "coxswain_ready", "1 while the server serves clients", "0 for more than 10 seconds")
	Problem                = cluster.declare("gauge", "coxswain_problem", "Active problems by code; 0 if inactive", "nonzero; see [problems](monitoring.md#problems)")
	IsLeader               = cluster.declare("gauge", "coxswain_is_leader", "1 on the leader", "sum across servers is not 1 for 10 s")
	Elections              = cluster.declare("counter", "coxswain_elections_total", "Elections that this server has seen, including those without a winner", "")
	ElectionTimeoutSeconds = cluster.declare("gauge", "coxswain_election_timeout_seconds", "Election timeout in force", "")
	FsyncSeconds           = cluster.declare("gauge", "coxswain_fsync_seconds", "Median of the last five log syncs with their writes, or the age of the running one if longer", "")
	PeerRTTSeconds         = cluster.declare("gauge", "coxswain_peer_rtt_seconds", "Round-trip time to another member; absent while it does not respond", "")
	FollowerLagEntries     = cluster.declare("gauge", "coxswain_follower_lag_entries", "Log entries not yet acknowledged by each member; leader only", "above 10,000 for a minute")
	FollowerSilentSeconds  = cluster.declare("gauge", "coxswain_follower_silent_seconds", "Time since the last message from each member; leader only", "above 10")
	Zxid                   = cluster.declare("gauge", "coxswain_zxid", "Last applied zxid", "one server persistently lags")
	ClusterClockSeconds    = cluster.declare("gauge", "coxswain_cluster_clock_seconds", "Replicated clock for session and TTL expiry; advances while any exist", "")
	BuildInfo              = cluster.declare("gauge", "coxswain_build_info", "Always 1; labels identify the release", "versions differ outside an upgrade")
)

// Namespaces.
var (
	Namespaces                      = namespaces.declare("gauge", "coxswain_namespaces", "Namespaces in the cluster", "")
	NamespaceRequestDurationSeconds = namespaces.declare("histogram", "coxswain_namespace_request_duration_seconds", "Request latency in the server, by the user's namespace", "")
	NamespaceRefused                = namespaces.declare("counter", "coxswain_namespace_refused_total", "Requests rejected by a namespace limit", "")
	NamespaceUsed                   = namespaces.declare("gauge", "coxswain_namespace_used", "Nodes, bytes, sessions and watches of a namespace", "")
	NamespaceUsedRatio              = namespaces.declare("gauge", "coxswain_namespace_used_ratio", "Usage of a namespace as a fraction of its limit; 0 if unlimited", "above 0.9")
	WritesHeld                      = namespaces.counter("coxswain_writes_held_total", "Writes delayed by fair scheduling or because they are large", "")
)

// Limits and refused clients.
var (
	Limit     = limits.declare("gauge", "coxswain_limit", "Configured limits", "")
	LimitUsed = limits.declare("gauge", "coxswain_limit_used", "Usage of each limit; the highest usage for per-address and per-user limits", "above 80% of coxswain_limit")
	Refused   = limits.counterVec("coxswain_refused_total", "Connections, sessions, watches and writes rejected by a limit", "increasing",
		"limit", "connections", "connections_per_address", "connections_per_user", "sessions_per_user", "watches", "requests",
		"memory", "sessions", "watches_per_connection", "quota", "space", "idempotency_keys", "allowance")
	QuotaWarnings                 = limits.counter("coxswain_quota_warnings_total", "Soft quota violations", "increasing")
	Logins                        = limits.counterVec("coxswain_logins_total", "Login attempts by result: ok, failed or busy", "failures spike", "result", "ok", "failed", "busy")
	TLSHandshakesFailed           = limits.counter("coxswain_tls_handshakes_failed_total", "Failed client TLS handshakes", "increasing: missing or invalid certificates")
	TokenNotAfterSeconds          = limits.declare("gauge", "coxswain_token_not_after_seconds", "Earliest expiry among the tokens in use, as Unix time; 0 if there is none", "less than 14 days ahead")
	TLSCertificateNotAfterSeconds = limits.declare("gauge", "coxswain_tls_certificate_not_after_seconds", "Earliest expiry in each port's certificate chain, as Unix time", "less than 14 days ahead")
	AuditLogFailing               = limits.declare("gauge", "coxswain_audit_log_failing", "1 while the audit log cannot be written", "1")
	HandshakesOusted              = limits.counter("coxswain_handshakes_ousted_total", "Connections evicted before completing a handshake", "increasing: silent clients")
	SlowClientsEvicted            = limits.counter("coxswain_slow_clients_evicted_total", "Connections closed to free the memory of unread output or unfinished requests", "increasing")
	ConnectionPanics              = limits.counter("coxswain_connection_panics_total", "Connections closed by a panic in the server", "increasing: report a bug with the log")
)

// Data and clients.
var (
	Connections           = clients.declare("gauge", "coxswain_connections", "Open client connections", "")
	ConnectionsPerAddress = clients.declare("gauge", "coxswain_connections_per_address", "Highest connection count of any non-loopback address", "")
	ConnectionsPerUser    = clients.declare("gauge", "coxswain_connections_per_user", "Highest connection count of any user", "")
	Sessions              = clients.declare("gauge", "coxswain_sessions", "Sessions in the cluster", "unexplained growth")
	SessionsExpired       = clients.counter("coxswain_sessions_expired_total", "Sessions in the cluster that expired or were killed", "a sudden rise")
	SessionsPerUser       = clients.declare("gauge", "coxswain_sessions_per_user", "Highest session count of any user", "")
	Znodes                = clients.declare("gauge", "coxswain_znodes", "Nodes", "unexplained growth")
	DataBytes             = clients.declare("gauge", "coxswain_data_bytes", "Total size of node data", "unexplained growth")
	Watches               = clients.declare("gauge", "coxswain_watches", "Watches registered on this server", "")
	WatchEvents           = clients.counter("coxswain_watch_events_total", "Watch events sent", "")
	WatchReplayedEvents   = clients.counter("coxswain_watch_replayed_events_total", "Watch events replayed from the history", "")
	WatchGaps             = clients.counter("coxswain_watch_gaps_total", "Watches that could not resume from the history", "increasing: clients are disconnected too long")
	HistoryFromZxid       = clients.declare("gauge", "coxswain_history_from_zxid", "Zxid after which the change history is complete", "")
	HistoryChanges        = clients.declare("gauge", "coxswain_history_changes", "Changes in the history", "")
	HistoryBytes          = clients.declare("gauge", "coxswain_history_bytes", "Size of the history", "")
	ZooKeeperConnections  = clients.declare("gauge", "coxswain_zookeeper_connections", "Open ZooKeeper client connections", "")
	ZooKeeperRequests     = clients.declare("counter", "coxswain_zookeeper_requests_total", "ZooKeeper requests received", "")
	ZooKeeperReplies      = clients.declare("counter", "coxswain_zookeeper_replies_total", "ZooKeeper responses and events sent", "")
	HTTPAnswers           = clients.declare("counter", "coxswain_http_answers_total", "HTTP responses by status class, counting streams on close; only if the HTTP port is open", `status="5xx" grows`)
	HTTPConnections       = clients.declare("gauge", "coxswain_http_connections", "Open connections to the HTTP port; only if it is open", "")
	HTTPConnectionsLimit  = clients.declare("gauge", "coxswain_http_connections_limit", "Connection limit of the HTTP port; only if it is open", "")
	HTTPRejected          = clients.declare("counter", "coxswain_http_rejected_total", "HTTP requests rejected at the connections, streams or bodies limit; only if the HTTP port is open", "increasing")
	DNSAnswers            = clients.declare("counter", "coxswain_dns_answers_total", "DNS responses by code; only with --dns-addr", `code="SERVFAIL" grows`)
	DNSCurrent            = clients.declare("gauge", "coxswain_dns_current", "1 while DNS data is current, 0 while it may be stale; only with --dns-addr", "0 for a minute")
)

// Standbys.
var (
	Mirrors          = standbys.declare("gauge", "coxswain_mirrors", "Mirrored subtrees in this cluster, by state", `state="following" is below the number you expect`)
	MirrorLagSeconds = standbys.declare("gauge", "coxswain_mirror_lag_seconds", "Highest lag of a standby in this cluster; 0 until a first copy is complete", "above the data loss you can accept")
)

// Memory, disk, log and backups.
var (
	MemoryUsedBytes                   = storage.declare("gauge", "coxswain_memory_used_bytes", "Memory counted against the limit; 0 if there is no limit", "above half of coxswain_memory_limit_bytes")
	MemoryLimitBytes                  = storage.declare("gauge", "coxswain_memory_limit_bytes", "Memory limit; 0 if there is none", "")
	LowMemory                         = storage.declare("gauge", "coxswain_low_memory", "1 while this server has no memory for more data", "1")
	FreeDiskBytes                     = storage.declare("gauge", "coxswain_free_disk_bytes", "Free disk space for the data directory", "below twice coxswain_disk_watermark_bytes")
	DiskWatermarkBytes                = storage.declare("gauge", "coxswain_disk_watermark_bytes", "Free disk space below which the cluster rejects writes that add data", "")
	LowDisk                           = storage.declare("gauge", "coxswain_low_disk", "1 while free disk space is below the watermark", "1")
	LogAppliedIndex                   = storage.declare("gauge", "coxswain_log_applied_index", "Index of the last applied log entry", "")
	LogBoot                           = storage.declare("gauge", "coxswain_log_boot", "Boot number, which increases with every start", "changes unexpectedly")
	LogIsLeader                       = storage.declare("gauge", "coxswain_log_is_leader", "The same as coxswain_is_leader", "")
	LogSubmits                        = storage.declare("counter", "coxswain_log_submits_total", "Log entries submitted by this server", "")
	LogProposals                      = storage.declare("counter", "coxswain_log_proposals_total", "Proposals, including retries", "far outpaces coxswain_log_submits_total")
	LogBarrierWaiters                 = storage.declare("counter", "coxswain_log_barrier_waiters_total", "Waits for a read barrier", "")
	LogBarrierQuestions               = storage.declare("counter", "coxswain_log_barrier_questions_total", "Read barriers confirmed directly by peers", "")
	LogBarrierRounds                  = storage.declare("counter", "coxswain_log_barrier_rounds_total", "Read barriers that fell back to Raft ReadIndex", "")
	LogSnapshotsCreated               = storage.declare("counter", "coxswain_log_snapshots_created_total", "Snapshots that this server has written", "")
	LogSnapshotsRecovered             = storage.declare("counter", "coxswain_log_snapshots_recovered_total", "Snapshots loaded at startup or received from the leader", "increasing on a running server")
	LogSnapshotsFailed                = storage.declare("counter", "coxswain_log_snapshots_failed_total", "Snapshots that could not be written", "increasing: the log cannot be compacted")
	LogConnectionsRefused             = storage.declare("counter", "coxswain_log_connections_refused_total", "Raft connections rejected at the limit of 256", "increasing: foreign traffic")
	LogFramesRefused                  = storage.declare("counter", "coxswain_log_frames_refused_total", "Raft connections closed for invalid frames", "increasing: foreign traffic")
	LogMessagesRefused                = storage.declare("counter", "coxswain_log_messages_refused_total", "Invalid Raft messages dropped", "increasing")
	BackupLastSuccessTimestampSeconds = storage.declare("gauge", "coxswain_backup_last_success_timestamp_seconds", "Time of the last successful backup, as Unix time", "older than two intervals of --backup-every")
	BackupLastSizeBytes               = storage.declare("gauge", "coxswain_backup_last_size_bytes", "Size of the newest backup", "")
	BackupsFailed                     = storage.declare("counter", "coxswain_backups_failed_total", "Failed backups", "increasing")
)
