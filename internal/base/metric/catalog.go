package metric

// Requests.
var (
	Requests                = declare("counter", "coxswain_requests_total", "Completed requests by kind and result code, excluding heartbeats")
	RequestDurationSeconds  = declare("histogram", "coxswain_request_duration_seconds", "Request latency in the server, by kind")
	StageDurationSeconds    = declare("histogram", "coxswain_stage_duration_seconds", "Latency of each request stage")
	RequestsInFlight        = declare("gauge", "coxswain_requests_in_flight", "Requests received but not yet completed")
	BytesInFlight           = declare("gauge", "coxswain_bytes_in_flight", "Size of the requests in flight")
	LargeWriteBytesInFlight = declare("gauge", "coxswain_large_write_bytes_in_flight", "Size of the writes over 8 KiB that are admitted to the log but not yet applied")
	EntriesApplied          = counter("coxswain_entries_applied_total", "Log entries that this server has applied")
	CommandsApplied         = counter("coxswain_commands_applied_total", "Commands applied from log entries")
)

// Cluster.
var (
	Ready                  = declare("gauge", "coxswain_ready", "1 while the server serves clients")
	Problem                = declare("gauge", "coxswain_problem", "Active problems by code; 0 if inactive")
	IsLeader               = declare("gauge", "coxswain_is_leader", "1 on the leader")
	Elections              = declare("counter", "coxswain_elections_total", "Elections that this server has seen, including those without a winner")
	ElectionTimeoutSeconds = declare("gauge", "coxswain_election_timeout_seconds", "Election timeout in force")
	FsyncSeconds           = declare("gauge", "coxswain_fsync_seconds", "Median of the last five log syncs with their writes, or the age of the running one if longer")
	PeerRTTSeconds         = declare("gauge", "coxswain_peer_rtt_seconds", "Round-trip time to another member; absent while it does not respond")
	FollowerLagEntries     = declare("gauge", "coxswain_follower_lag_entries", "Log entries not yet acknowledged by each member; leader only")
	FollowerSilentSeconds  = declare("gauge", "coxswain_follower_silent_seconds", "Time since the last message from each member; leader only")
	Zxid                   = declare("gauge", "coxswain_zxid", "Last applied zxid")
	ClusterClockSeconds    = declare("gauge", "coxswain_cluster_clock_seconds", "Replicated clock for session and TTL expiry; advances while any exist")
	BuildInfo              = declare("gauge", "coxswain_build_info", "Always 1; labels identify the release")
)

// Namespaces.
var (
	Namespaces                      = declare("gauge", "coxswain_namespaces", "Namespaces in the cluster")
	NamespaceRequestDurationSeconds = declare("histogram", "coxswain_namespace_request_duration_seconds", "Request latency in the server, by the user's namespace")
	NamespaceRefused                = declare("counter", "coxswain_namespace_refused_total", "Requests rejected by a namespace limit")
	NamespaceUsed                   = declare("gauge", "coxswain_namespace_used", "Nodes, bytes, sessions and watches of a namespace")
	NamespaceUsedRatio              = declare("gauge", "coxswain_namespace_used_ratio", "Usage of a namespace as a fraction of its limit; 0 if unlimited")
	WritesHeld                      = counter("coxswain_writes_held_total", "Writes delayed by fair scheduling or because they are large")
)

// Limits and refused clients.
var (
	Limit     = declare("gauge", "coxswain_limit", "Configured limits")
	LimitUsed = declare("gauge", "coxswain_limit_used", "Usage of each limit; the highest usage for per-address and per-user limits")
	Refused   = counterVec("coxswain_refused_total", "Connections, sessions, watches and writes rejected by a limit",
		"limit", "connections", "connections_per_address", "connections_per_user", "sessions_per_user", "watches", "requests",
		"memory", "sessions", "watches_per_connection", "quota", "space", "idempotency_keys", "allowance")
	SessionsExpired               = counter("coxswain_sessions_expired_total", "Sessions in the cluster that expired or were killed")
	QuotaWarnings                 = counter("coxswain_quota_warnings_total", "Soft quota violations")
	Logins                        = counterVec("coxswain_logins_total", "Login attempts by result: ok, failed or busy", "result", "ok", "failed", "busy")
	TLSHandshakesFailed           = counter("coxswain_tls_handshakes_failed_total", "Failed client TLS handshakes")
	TokenNotAfterSeconds          = declare("gauge", "coxswain_token_not_after_seconds", "Earliest expiry among the tokens in use, as Unix time; 0 if there is none")
	TLSCertificateNotAfterSeconds = declare("gauge", "coxswain_tls_certificate_not_after_seconds", "Earliest expiry in each port's certificate chain, as Unix time")
	AuditLogFailing               = declare("gauge", "coxswain_audit_log_failing", "1 while the audit log cannot be written")
	HandshakesOusted              = counter("coxswain_handshakes_ousted_total", "Connections evicted before completing a handshake")
	SlowClientsEvicted            = counter("coxswain_slow_clients_evicted_total", "Connections closed to free the memory of unread output or unfinished requests")
	ConnectionPanics              = counter("coxswain_connection_panics_total", "Connections closed by a panic in the server")
)

// Data and clients.
var (
	Connections           = declare("gauge", "coxswain_connections", "Open client connections")
	ConnectionsPerAddress = declare("gauge", "coxswain_connections_per_address", "Highest connection count of any non-loopback address")
	ConnectionsPerUser    = declare("gauge", "coxswain_connections_per_user", "Highest connection count of any user")
	Sessions              = declare("gauge", "coxswain_sessions", "Sessions in the cluster")
	SessionsPerUser       = declare("gauge", "coxswain_sessions_per_user", "Highest session count of any user")
	Znodes                = declare("gauge", "coxswain_znodes", "Nodes")
	DataBytes             = declare("gauge", "coxswain_data_bytes", "Total size of node data")
	Watches               = declare("gauge", "coxswain_watches", "Watches registered on this server")
	WatchEvents           = counter("coxswain_watch_events_total", "Watch events sent")
	WatchReplayedEvents   = counter("coxswain_watch_replayed_events_total", "Watch events replayed from the history")
	WatchGaps             = counter("coxswain_watch_gaps_total", "Watches that could not resume from the history")
	HistoryFromZxid       = declare("gauge", "coxswain_history_from_zxid", "Zxid after which the change history is complete")
	HistoryChanges        = declare("gauge", "coxswain_history_changes", "Changes in the history")
	HistoryBytes          = declare("gauge", "coxswain_history_bytes", "Size of the history")
	ZooKeeperConnections  = declare("gauge", "coxswain_zookeeper_connections", "Open ZooKeeper client connections")
	ZooKeeperRequests     = declare("counter", "coxswain_zookeeper_requests_total", "ZooKeeper requests received")
	ZooKeeperReplies      = declare("counter", "coxswain_zookeeper_replies_total", "ZooKeeper responses and events sent")
	HTTPAnswers           = declare("counter", "coxswain_http_answers_total", "HTTP responses by status class, counting streams on close; only with --http-addr")
	HTTPConnections       = declare("gauge", "coxswain_http_connections", "Open connections to the HTTP port; only with --http-addr")
	HTTPConnectionsLimit  = declare("gauge", "coxswain_http_connections_limit", "Connection limit of the HTTP port; only with --http-addr")
	HTTPRejected          = declare("counter", "coxswain_http_rejected_total", "HTTP requests rejected at the connections, streams or bodies limit; only with --http-addr")
	DNSAnswers            = declare("counter", "coxswain_dns_answers_total", "DNS responses by code; only with --dns-addr")
	DNSCurrent            = declare("gauge", "coxswain_dns_current", "1 while DNS data is current, 0 while it may be stale; only with --dns-addr")
)

// Standbys.
var (
	Mirrors          = declare("gauge", "coxswain_mirrors", "Mirrored subtrees in this cluster, by state")
	MirrorLagSeconds = declare("gauge", "coxswain_mirror_lag_seconds", "Highest lag of a standby in this cluster; 0 until a first copy is complete")
)

// Memory, disk, log and backups.
var (
	MemoryUsedBytes                   = declare("gauge", "coxswain_memory_used_bytes", "Memory counted against the limit; 0 if there is no limit")
	MemoryLimitBytes                  = declare("gauge", "coxswain_memory_limit_bytes", "Memory limit; 0 if there is none")
	LowMemory                         = declare("gauge", "coxswain_low_memory", "1 while this server has no memory for more data")
	FreeDiskBytes                     = declare("gauge", "coxswain_free_disk_bytes", "Free disk space for the data directory")
	DiskWatermarkBytes                = declare("gauge", "coxswain_disk_watermark_bytes", "Free disk space below which the cluster rejects writes that add data")
	LowDisk                           = declare("gauge", "coxswain_low_disk", "1 while free disk space is below the watermark")
	LogAppliedIndex                   = declare("gauge", "coxswain_log_applied_index", "Index of the last applied log entry")
	LogBoot                           = declare("gauge", "coxswain_log_boot", "Boot number, which increases with every start")
	LogIsLeader                       = declare("gauge", "coxswain_log_is_leader", "The same as coxswain_is_leader")
	LogSubmits                        = declare("counter", "coxswain_log_submits_total", "Log entries submitted by this server")
	LogProposals                      = declare("counter", "coxswain_log_proposals_total", "Proposals, including retries")
	LogBarrierWaiters                 = declare("counter", "coxswain_log_barrier_waiters_total", "Waits for a read barrier")
	LogBarrierQuestions               = declare("counter", "coxswain_log_barrier_questions_total", "Read barriers confirmed directly by peers")
	LogBarrierRounds                  = declare("counter", "coxswain_log_barrier_rounds_total", "Read barriers that fell back to Raft ReadIndex")
	LogSnapshotsCreated               = declare("counter", "coxswain_log_snapshots_created_total", "Snapshots that this server has written")
	LogSnapshotsRecovered             = declare("counter", "coxswain_log_snapshots_recovered_total", "Snapshots loaded at startup or received from the leader")
	LogSnapshotsFailed                = declare("counter", "coxswain_log_snapshots_failed_total", "Snapshots that could not be written")
	LogConnectionsRefused             = declare("counter", "coxswain_log_connections_refused_total", "Raft connections rejected at the limit of 256")
	LogFramesRefused                  = declare("counter", "coxswain_log_frames_refused_total", "Raft connections closed for invalid frames")
	LogMessagesRefused                = declare("counter", "coxswain_log_messages_refused_total", "Invalid Raft messages dropped")
	BackupLastSuccessTimestampSeconds = declare("gauge", "coxswain_backup_last_success_timestamp_seconds", "Time of the last successful backup, as Unix time")
	BackupLastSizeBytes               = declare("gauge", "coxswain_backup_last_size_bytes", "Size of the newest backup")
	BackupsFailed                     = declare("counter", "coxswain_backups_failed_total", "Failed backups")
)
