package zoocfg

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/znode"
)

// unneeded lists the keys whose absence no client can observe, except in performance. They tune
// ZooKeeper's storage, replication, threads and logging, or configure its client library. A name
// that ends in a dot or an underscore is a prefix.
var unneeded = strings.Fields(`
	dataLogDir preAllocSize snapCount snapSizeLimitInKb txnLogSizeLimitInKb commitLogCount autopurge.snapRetainCount autopurge.purgeInterval
	fsync.warningthresholdms forceSync flushDelay maxWriteQueuePollTime maxBatchSize syncEnabled digest.enabled snapshot.compression.method
	snapshot.trust.empty serializeLastProcessedZxid.enabled datadir.autocreate db.autocreate extendedTypesEnabled

	initLimit syncLimit electionAlg electionPortBindRetry cnxTimeout quorumCnxnTimeoutMs connectToLearnerMasterLimit leaderServes peerType
	standaloneEnabled observerMasterPort quorumListenOnAllIPs tcpKeepAlive portUnification version localSessionsUpgradingEnabled
	quorum.cnxn.threads.size forward_learner_requests_to_commit_processor_disabled leaderConnectDelayDuringRetryMs
	fastleader. leader. learner. follower. observer. observerMaster. multiAddress.

	globalOutstandingLimit maxResponseCacheSize maxGetChildrenResponseCacheSize largeRequestMaxBytes largeRequestThreshold
	throttled_op_wait_time enableEagerACLCheck jute.maxbuffer.extrasize znode.container.maxPerMinute
	watchManagerName watcherCleanThreadsNum watcherCleanThreshold watcherCleanIntervalInSeconds maxInProcessingDeadWatchers bitHashCacheSize
	serverCnxnFactory clientPortListenBacklog clientTcpKeepAlive client.certReload jaasLoginRenew
	connection_throttle_ request_throttle_ request_throttler. request_stale_ nio. netty. commitProcessor.

	log. root.logger console.threshold tracelog. jmx.log4j.disable messageTracker. jvm.pause. pathStats.
	admin.rateLimiterIntervalInMS admin.snapshot.enabled admin.restore.enabled admin.portUnification admin.idleTimeout admin.commandURL admin.httpVersion

	clientCnxnSocket request.timeout disableAutoWatchReset server.principal server.realm`)

func isUnneeded(key string) bool {
	return slices.ContainsFunc(unneeded, func(name string) bool {
		return key == name || strings.TrimRight(name, "._") != name && strings.HasPrefix(key, name)
	})
}

// effect describes what changes if an untranslated ZooKeeper key is ignored, and reports whether
// clients may lose something that they rely on. Unknown keys count as a loss.
func effect(key, value string) (note string, loss bool) {
	off := value == "" || strings.EqualFold(value, "false") || value == "no"
	switch {
	case key == maxBufferKey:
		size, err := strconv.ParseInt(value, 0, 32)
		return "node data is limited to a fixed 1 MiB", err != nil || size > znode.MaxDataBytes
	case strings.HasPrefix(key, "metricsProvider."):
		return "ZooKeeper's Prometheus port is not served; scrape /metrics on --admin-addr, which has other metric names", false
	case key == "reconfigEnabled":
		return "reconfig is not supported; use coxswain members", false
	case key == "enforceQuota":
		return "hard quota limits are always enforced", false
	case key == "allowSaslFailedClients", key == "maintain_connection_despite_sasl_failure":
		return "clients whose SASL login fails are disconnected", !off
	case key == "letAnySaslUserDoX":
		return "SASL users get only the permissions in ACLs", !off
	case slices.Contains(jdkSecurityKeys, key):
		return "Java's TLS restrictions do not apply", !off
	case key == "localSessionsEnabled", key == "skipACL", key == "emulate353TTLNodes":
		return "not supported", !off
	case protects(key, value) && !inactive.MatchString(key):
		return "not supported, and ignoring it could weaken security", true
	case isUnneeded(key), securityKey.MatchString(key):
		return "", false
	}
	return "coxswain does not know this setting", true
}

var (
	securityKey = regexp.MustCompile(`(?i)auth|ssl|tls|sasl|secur|kerberos|jaas|x509|https|audit|fips|super|portAddress`)

	// harmless matches security settings, written as KEY=VALUE, that are safe to ignore because
	// doing so admits no client that ZooKeeper would reject.
	harmless = regexp.MustCompile(`^(?:` + strings.Join([]string{
		`(?:jaasLoginRenew|allowSaslFailedClients|maintain_connection_despite_sasl_failure|letAnySaslUserDoX)=`,
		`(?:sslQuorumReloadCertFiles|ssl\.(?:quorum\.)?(?:handshakeDetectionTimeoutMillis|sslProvider))=`,
		`netty\.server\.earlyDropSecureConnectionHandshakes=`,
		`sasl\.client|client\.secure=|ssl\.hostnameVerification=`, // these configure clients
		`ssl\.authProvider=x509$`,
		`DigestAuthenticationProvider\.(?:enabled=true|digestAlg=SHA-?1)$`,
	}, "|") + `)`)

	// inactive matches security keys that the translation normally consumes. If one is left over,
	// the feature that it configures is disabled or superseded, so ignoring it is safe.
	inactive = regexp.MustCompile(`^(?:sslQuorum$|quorum\.auth\.|enforce\.auth\.(?:enabled|schemes)$|ssl\.(?:quorum\.)?` +
		`(?:keyStore\.|trustStore\.|(?:clientAuth|protocol|enabledProtocols|ciphersuites|hostnameVerification)$))`)
)

// protects reports whether ignoring one of ZooKeeper's keys might weaken security.
func protects(key, value string) bool {
	off := strings.EqualFold(value, "false") && key != "DigestAuthenticationProvider.enabled"
	return securityKey.MatchString(key) && !off && !harmless.MatchString(key+"="+value) && !slices.Contains(jdkSecurityKeys, key)
}

// leftovers reports the keys that were not translated, without their values, which may be
// passwords. For an ordinary start, only a security key is an error, and the others are warnings.
// When inspecting a running ZooKeeper, keys that affect clients are recorded as losses, which block
// a take-over until its first member is retired.
func (t *translator) leftovers() {
	for _, key := range t.keys("") {
		note, loss := effect(key, t.values[key])
		switch {
		case loss && t.running != nil:
			t.running.Losses[key] = note
		case protects(key, t.values[key]) && !inactive.MatchString(key):
			t.fail(key, "%s; remove it to start without it", note)
		default:
			t.warn("%s", strings.TrimSuffix(fmt.Sprintf("ignored key %q: %s", key, note), ": "))
		}
	}
}
