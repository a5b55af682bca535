package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Code is a machine-readable problem type, for use in alert rules and scripts. The meaning of a
// code never changes.
type Code string

// Problem codes.
const (
	NoQuorum           Code = "no-quorum"           // the server knows no leader, and refuses reads and writes
	DiskFull           Code = "disk-full"           // the server has less free disk than --disk-watermark
	MemoryFull         Code = "memory-full"         // data exceeds two thirds of --memory-limit
	WritesRefused      Code = "writes-refused"      // writes that add data fail because another server is full
	DiskSlow           Code = "disk-slow"           // log syncs are slow
	MemberSilent       Code = "member-silent"       // a member does not respond
	MemberBehind       Code = "member-behind"       // a member responds, but persistently lags the leader
	CertificateExpires Code = "certificate-expires" // a server certificate expires soon, or has expired
	TokenExpires       Code = "token-expires"       // a token in use expires soon, or has expired
	AuditLogFailing    Code = "audit-log-failing"   // the audit log cannot be written
	BackupFailing      Code = "backup-failing"      // the newest periodic backup has failed or hangs
	ConnectionsFull    Code = "connections-full"    // the server is close to its connection limit
	HTTPFull           Code = "http-full"           // the HTTP port rejects requests at one of its limits
	LimitReached       Code = "limit-reached"       // the server rejects clients or requests at one of its limits
	QuotaReached       Code = "quota-reached"       // the server rejects requests at a quota or a namespace limit
	AllowanceExceeded  Code = "allowance-exceeded"  // a quota's paths, ACLs or sessions exceed their allowance
	SettingsDiffer     Code = "settings-differ"     // the servers differ in a setting that they should share
	UnsafeLockMix      Code = "unsafe-lock-mix"     // a ZooKeeper library was rejected at a lock with native holders

	NotReady             Code = "not-ready"              // the server responds but does not serve clients
	DataDamaged          Code = "data-damaged"           // a stored snapshot or the log failed its checksum
	DiskStalled          Code = "disk-stalled"           // a log sync hangs; the server sends its clients elsewhere
	CommitsStalled       Code = "commits-stalled"        // the server knows a leader, but its requests do not complete
	LeaderUnstable       Code = "leader-unstable"        // elections are frequent
	RemovedMemberRunning Code = "removed-member-running" // a server that was left out of a recovery still runs
	ClusterSplit         Code = "cluster-split"          // a single-server cluster also belongs to another cluster
	MigrationLostWrites  Code = "migration-lost-writes"  // a client saw ZooKeeper writes that were not migrated
	MigrationSplit       Code = "migration-split"        // ZooKeeper serves clients after the take-over
	MigrationPaused      Code = "migration-paused"       // neither ZooKeeper nor this cluster serves clients
	ImportPending        Code = "import-pending"         // ZooKeeper clients are rejected until their data is imported

	ClientCertificateExpires Code = "client-certificate-expires" // a certificate that clients use expires soon, or has expired

	LinkBroken           Code = "link-broken"           // two running servers cannot reach each other
	DescriptorsExhausted Code = "descriptors-exhausted" // the server cannot open files or connections
	TaskFailing          Code = "task-failing"          // background work on the server's files fails or hangs

	MemoryLow      Code = "memory-low"       // the server will soon reject new watches, connections or writes
	ShareLow       Code = "share-low"        // a namespace has nearly used its share of the server's memory
	FailoverAtRisk Code = "failover-at-risk" // the other servers lack the memory for this one's clients

	MirrorStalled       Code = "mirror-stalled"       // a standby lags, or its mirror has failed or stopped
	MirrorIncomplete    Code = "mirror-incomplete"    // a standby is not a consistent copy of its source
	PromotionUnfinished Code = "promotion-unfinished" // a standby accepts neither batches nor writes
	SwitchUnfinished    Code = "switch-unfinished"    // a source is read-only until its switch-over is finished or undone
	SourceSuperseded    Code = "source-superseded"    // a source is read-only, and not yet a standby of its successor
	MirrorSplit         Code = "mirror-split"         // a promoted standby and its source both accept writes
	FailoverUnconfirmed Code = "failover-unconfirmed" // the source of a failover may still accept writes
	RevocationPending   Code = "revocation-pending"   // access was revoked in a standby, but not in its source
)

// Codes lists the problem codes, with causes before their effects and otherwise the most severe
// first. It omits the notices [QuotaReached], [AllowanceExceeded] and [ShareLow], and also
// [FailoverAtRisk] and [SettingsDiffer], which no single server can detect. Those have no series in
// coxswain_problem.
var Codes = []Code{
	DataDamaged, DiskStalled, DescriptorsExhausted, LinkBroken, NoQuorum, DiskFull, MemoryFull, WritesRefused,
	MigrationPaused, MigrationSplit, MigrationLostWrites, ImportPending, ClusterSplit, RemovedMemberRunning,
	DiskSlow, MemberSilent, CommitsStalled, TaskFailing, MemberBehind, LeaderUnstable, NotReady,
	CertificateExpires, ClientCertificateExpires, TokenExpires,
	AuditLogFailing, BackupFailing, MemoryLow, ConnectionsFull, HTTPFull, LimitReached, UnsafeLockMix,
	MirrorSplit, FailoverUnconfirmed, SwitchUnfinished, SourceSuperseded, PromotionUnfinished, MirrorStalled, MirrorIncomplete, RevocationPending,
}

// Critical reports whether the problem needs immediate attention because client requests are
// failing or records of them may be lost.
func (c Code) Critical() bool {
	return slices.Contains([]Code{NoQuorum, DiskStalled, CommitsStalled, DiskFull, MemoryFull, WritesRefused, MigrationPaused, MigrationSplit, MigrationLostWrites, ImportPending, AuditLogFailing}, c)
}

// Problem is something that is wrong with a server.
type Problem struct {
	Code   Code      `json:"code"`   // the problem code
	Server uint64    `json:"server"` // ID of the affected server
	Since  time.Time `json:"since"`  // when the problem began
	What   string    `json:"what"`   // the symptom, in one sentence without a full stop
	Do     string    `json:"do"`     // the suggested remedy
}

// String formats the problem on one line, including its duration as of now.
func (p *Problem) String(now time.Time) string {
	return fmt.Sprintf("%s, for %s: %s (%s)", p.What, Lasted(now.Sub(p.Since)), p.Do, p.Code)
}

// Attributed returns What, prefixed with the affected server unless it already begins with it.
func (p *Problem) Attributed() string {
	for _, kind := range []string{"server", "observer"} {
		if strings.HasPrefix(p.What, fmt.Sprintf("%s %d ", kind, p.Server)) {
			return p.What
		}
	}
	return fmt.Sprintf("server %d: %s", p.Server, p.What)
}

// Lasted formats a duration with one or two units: 41s, 3m20s, 5h10m, 12d.
func Lasted(d time.Duration) string {
	d = max(d, 0)
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%ds", d/time.Second)
	case d < time.Hour:
		return fmt.Sprintf("%dm%02ds", d/time.Minute, d%time.Minute/time.Second)
	case d < 48*time.Hour:
		return fmt.Sprintf("%dh%02dm", d/time.Hour, d%time.Hour/time.Minute)
	}
	return fmt.Sprintf("%dd", d/(24*time.Hour))
}

// Sort sorts problems in the order of [Codes], then by server.
func Sort(all []Problem) {
	slices.SortStableFunc(all, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(rank(a.Code), rank(b.Code)), cmp.Compare(a.Server, b.Server))
	})
}

// rank returns the index of c in Codes. Unknown codes, such as those of later releases, sort last.
func rank(c Code) int {
	if i := slices.Index(Codes, c); i >= 0 {
		return i
	}
	return len(Codes)
}
