package zoocfg

import (
	"crypto/tls"
	"errors"
	"io"
	"log"
	"maps"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/jvm"
)

// guide lists the server settings in the ZooKeeper 3.9 Administrator's Guide, by what a take-over
// does with them. Those that are only system properties appear without their "zookeeper." prefix.
// base holds the other keys that a setting needs in order to have an effect.
var guide = []struct{ verdict, base, settings string }{
	{"honoured", "", `clientPort=2182 clientPortAddress=127.0.0.1 dataDir=other dataLogDir=logs tickTime=1000 minSessionTimeout=5000
		maxSessionTimeout=9000 maxCnxns=10 maxClientCnxns=10 4lw.commands.whitelist=ruok readonlymode.enabled=true extendedTypesEnabled=true
		znode.container.checkIntervalMs=5000 znode.container.maxNeverUsedIntervalMs=600000
		DigestAuthenticationProvider.superDigest=super:hash X509AuthenticationProvider.superUser=CN=root superUser=root superUser.1=root
		sessionRequireClientSASLAuth=true kerberos.removeHostFromPrincipal=true kerberos.removeRealmFromPrincipal=true
		java.security.auth.login.config=jaas dynamicConfigFile=dynamic`},
	{"honoured", "enforce.auth.schemes=sasl", "enforce.auth.enabled=true"},
	{"honoured", "enforce.auth.enabled=true enforce.auth.schemes=sasl", "enforce.auth.schemes=digest"},
	{"honoured", stores, "secureClientPort=2281 client.portUnification=true"},
	{"honoured", stores + "secureClientPort=2281", `secureClientPortAddress=127.0.0.1 ssl.keyStore.location=other ssl.keyStore.password=p
		ssl.keyStore.passwordPath=myid ssl.trustStore.location=other ssl.trustStore.password=p ssl.trustStore.passwordPath=myid
		ssl.protocol=TLSv1.3 ssl.enabledProtocols=TLSv1.3 ssl.ciphersuites=TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384 ssl.clientAuth=want ssl.clientAuth=none`},
	{"honoured", "server.2=a:1:2", "server.1=b:1:2 standaloneEnabled=false"},
	{"honoured", quorumTLS, "sslQuorum=true"},
	{"honoured", quorumTLS + "sslQuorum=true", `portUnification=true ssl.quorum.keyStore.location=other ssl.quorum.keyStore.password=p
		ssl.quorum.keyStore.passwordPath=myid ssl.quorum.trustStore.location=other ssl.quorum.trustStore.password=p
		ssl.quorum.trustStore.passwordPath=myid`},

	{"harmless", "", `enforceQuota=true observerMasterPort=2191 globalOutstandingLimit=1 preAllocSize=1 snapCount=2 commitLogCount=1 snapSizeLimitInKb=1
		txnLogSizeLimitInKb=1 fsync.warningthresholdms=1 maxResponseCacheSize=1 maxGetChildrenResponseCacheSize=1 autopurge.snapRetainCount=3
		autopurge.purgeInterval=1 syncEnabled=false observer.syncEnabled=false watchManagerName=W watcherCleanThreadsNum=1 watcherCleanThreshold=1
		watcherCleanIntervalInSeconds=1 maxInProcessingDeadWatchers=1 bitHashCacheSize=1 fastleader.minNotificationInterval=1
		fastleader.maxNotificationInterval=1 connection_throttle_tokens=1 connection_throttle_fill_time=1 connection_throttle_fill_count=1
		connection_throttle_freeze_time=1 connection_throttle_drop_increase=1 connection_throttle_drop_decrease=1 connection_throttle_decrease_ratio=1
		connection_throttle_weight_enabled=true connection_throttle_global_session_weight=1 connection_throttle_local_session_weight=1
		connection_throttle_renew_session_weight=1 clientPortListenBacklog=1 serverCnxnFactory=F flushDelay=1 maxWriteQueuePollTime=1 maxBatchSize=1
		request_throttle_max_requests=1 request_throttle_stall_time=1 request_throttle_drop_stale=false request_stale_latency_check=true
		request_stale_connection_check=false request_throttler.shutdownTimeout=1 netty.advancedFlowControl.enabled=true enableEagerACLCheck=true
		leader.maxConcurrentSnapSyncs=1 leader.maxConcurrentDiffSyncs=1 digest.enabled=false snapshot.compression.method=gz snapshot.trust.empty=true
		largeRequestMaxBytes=1 largeRequestThreshold=1 netty.server.outstandingHandshake.limit=1 netty.server.earlyDropSecureConnectionHandshakes=true
		throttled_op_wait_time=1 learner.closeSocketAsync=true leader.closeSocketAsync=true learner.asyncSending=true
		forward_learner_requests_to_commit_processor_disabled=true serializeLastProcessedZxid.enabled=false
		electionAlg=3 leader.maxTimeToWaitForEpoch=1 initLimit=1 connectToLearnerMasterLimit=1 leaderServes=no syncLimit=1 cnxTimeout=1
		quorumCnxnTimeoutMs=1 reconfigEnabled=true tcpKeepAlive=true clientTcpKeepAlive=true electionPortBindRetry=1 observer.reconnectDelayMs=1
		observer.election.DelayMs=1 localSessionsUpgradingEnabled=true peerType=participant multiAddress.enabled=true
		multiAddress.reachabilityCheckTimeoutMs=1 multiAddress.reachabilityCheckEnabled=false quorumListenOnAllIPs=true
		follower.skipLearnerRequestToNextProcessor=true forceSync=no jute.maxbuffer=0xfffff jute.maxbuffer.extrasize=1
		nio.numSelectorThreads=1 nio.numWorkerThreads=1 commitProcessor.numWorkerThreads=1 commitProcessor.maxReadBatchSize=1
		commitProcessor.maxCommitBatchSize=1 znode.container.maxPerMinute=1 messageTracker.BufferSize=1 messageTracker.Enabled=true
		datadir.autocreate=false db.autocreate=false clientCnxnSocket=S sasl.client.canonicalize.hostname=true
		admin.rateLimiterIntervalInMS=1 admin.snapshot.enabled=true admin.restore.enabled=true admin.portUnification=true admin.enableServer=true
		admin.serverAddress=127.0.0.1 admin.serverPort=8081 admin.idleTimeout=1 admin.commandURL=/c
		metricsProvider.className=P metricsProvider.httpHost=h metricsProvider.httpPort=1 metricsProvider.exportJvmInfo=true
		metricsProvider.numWorkerThreads=1 metricsProvider.maxQueueSize=1 metricsProvider.workerShutdownTimeoutMs=1
		authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider ssl.authProvider=x509 fips-mode=false`},
	{"harmless", stores + "secureClientPort=2281", `ssl.keyStore.type=JKS ssl.trustStore.type=PEM ssl.hostnameVerification=true
		ssl.handshakeDetectionTimeoutMillis=1 ssl.sslProvider=OPENSSL client.certReload=true`},
	// Raft always uses TLS 1.3 and requires certificates on both sides.
	{"harmless", quorumTLS + "sslQuorum=true", `ssl.quorum.keyStore.type=JKS ssl.quorum.trustStore.type=JKS ssl.quorum.protocol=TLSv1.2
		ssl.quorum.enabledProtocols=TLSv1.2 ssl.quorum.ciphersuites=C ssl.quorum.clientAuth=none ssl.quorum.handshakeDetectionTimeoutMillis=1
		sslQuorumReloadCertFiles=true`},

	{"blocking", "", `emulate353TTLNodes=true audit.enable=true audit.impl.class=A group.1=1:2:3 weight.1=2 oraclePath=o
		localSessionsEnabled=true skipACL=yes jute.maxbuffer=8000000 DigestAuthenticationProvider.enabled=false
		DigestAuthenticationProvider.digestAlg=SHA-256 IPAuthenticationProvider.usexforwardedfor=true ensembleAuthName=e authProvider.1=com.example.P
		allowSaslFailedClients=true kerberos.canonicalizeHostNames=true fips-mode=true admin.needClientAuth=true admin.forceHttps=true
		notInTheGuide=1 notInTheGuide=false`},
	{"blocking", stores + "secureClientPort=2281", `ssl.authProvider=custom ssl.context.supplier.class=S ssl.clientHostnameVerification=true
		ssl.allowReverseDnsLookup=true ssl.crl=true ssl.ocsp=true com.sun.net.ssl.checkRevocation=true
		ssl.protocol=TLSv1.1 ssl.enabledProtocols=TLSv1,TLSv1.2 ssl.ciphersuites=TLS_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA`},
	{"blocking", quorumTLS + "sslQuorum=true", `ssl.quorum.context.supplier.class=S ssl.quorum.hostnameVerification=true
		ssl.quorum.clientHostnameVerification=true ssl.quorum.allowReverseDnsLookup=true ssl.quorum.crl=true ssl.quorum.ocsp=true`},
}

const (
	stores    = "ssl.keyStore.location=k ssl.trustStore.location=t "
	quorumTLS = "server.1=a:1:2 server.2=b:1:2 ssl.quorum.keyStore.location=k ssl.quorum.trustStore.location=t ssl.quorum.hostnameVerification=false "
)

// running translates the zoo.cfg in the working directory as a take-over does, for a JVM with the
// given options.
func running(t *testing.T, options map[string]string) *Running {
	translator, err := newTranslator("zoo.cfg", map[string]string{"take-over": "true"}, options)
	if err != nil {
		t.Fatal(err)
	}
	r := new(Running)
	r.translate(translator)
	return r
}

func TestEverySettingInTheGuideIsClassified(t *testing.T) {
	if _, err := load(t, standalone, ""); err != nil {
		t.Fatal(err)
	}
	// outcome returns what a take-over makes of the settings, and whether they block it.
	outcome := func(settings string) (map[string]string, bool) {
		if err := os.WriteFile("zoo.cfg", []byte(standalone+strings.Join(strings.Fields(settings), "\n")), 0o600); err != nil {
			t.Fatal(err)
		}
		r := running(t, nil)
		maps.Copy(r.Settings, r.Passwords)
		if s, err := ReadServer("zoo.cfg", func(string) string { return "" }); err == nil && s.ExtendedTypes {
			r.Settings["TTL nodes"] = "handed back"
		} else if err == nil {
			r.Settings["logs"] = s.LogDir
		}
		return r.Settings, len(r.Blockers)+len(r.Losses) > 0
	}
	counts := map[string]int{}
	for _, group := range guide {
		without, blocked := outcome(group.base)
		if blocked {
			t.Fatalf("%s blocks by itself", group.base)
		}
		for setting := range strings.FieldsSeq(group.settings) {
			got := "harmless"
			if with, blocked := outcome(group.base + " " + setting); blocked {
				got = "blocking"
			} else if !maps.Equal(with, without) {
				got = "honoured"
			}
			if counts[got]++; got != group.verdict {
				t.Errorf("%s is %s, want %s", setting, got, group.verdict)
			}
		}
	}
	t.Log(counts)
}

func TestLossesDoNotKeepAServerFromStarting(t *testing.T) {
	c, err := load(t, standalone+"notInTheGuide=1\nenforceQuota=true", "-Djute.maxbuffer=8000000 -Dcom.sun.net.ssl.checkRevocation=true")
	if err != nil || len(c.Warnings) != 4 || !strings.Contains(c.Warnings[2], "1 MiB") {
		t.Errorf("got %+v, %v", c, err)
	}
}

func TestOptionsThatTheServerLacksAreDifferences(t *testing.T) {
	server, err := load(t, standalone+"secureClientPort=2281\nssl.keyStore.location=k\nssl.trustStore.location=t", "")
	if err != nil {
		t.Fatal(err)
	}
	for option := range strings.FieldsSeq(`sessionRequireClientSASLAuth=true java.security.auth.login.config=jaas sasl.serverconfig=Other
		security.auth_to_local=RULE:[1:$1] kerberos.removeHostFromPrincipal=true kerberos.removeRealmFromPrincipal=true superUser=hunter2
		ssl.clientAuth=want ssl.clientAuth=none ssl.protocol=TLSv1.3 ssl.ciphersuites=A readonlymode.enabled=true maxCnxns=5
		4lw.commands.whitelist=ruok znode.container.checkIntervalMs=1`) {
		key, value, _ := strings.Cut(option, "=")
		r := running(t, map[string]string{key: value})
		if got := r.Differences(&Settings{Translated: server.Settings}); len(got) == 0 || strings.Contains(got[0], "hunter2") {
			t.Errorf("%s: got %q", option, got)
		}
		if got := r.Differences(&Settings{Explicit: r.Settings}); len(got) > 0 {
			t.Errorf("%s, with the equivalent settings: got %q", option, got)
		}
	}
	r := running(t, map[string]string{"sessionRequireClientSASLAuth": "true"})
	if got := r.Differences(&Settings{Explicit: map[string]string{"zookeeper-require-auth": "sasl,ip"}, Translated: server.Settings}); len(got) != 1 {
		t.Errorf("with a weaker explicit setting: got %q", got)
	}
}

func TestStricterTLSIsADifference(t *testing.T) {
	stricter := map[string]string{"zookeeper-tls-min-version": "1.3", "zookeeper-tls-ciphers": "A"}
	for config, want := range map[string]int{"": 0, "secureClientPort=2281\nssl.keyStore.location=k\nssl.trustStore.location=t": 2} {
		server, err := load(t, standalone+config, "")
		if err != nil {
			t.Fatal(err)
		}
		if got := running(t, nil).Differences(&Settings{Explicit: stricter, Translated: server.Settings}); len(got) != want {
			t.Errorf("%q: got %q", config, got)
		}
	}
}

func TestTLSVersionsAreObserved(t *testing.T) {
	for oldest, want := range map[uint16]string{tls.VersionTLS12: "1.2", tls.VersionTLS13: "1.3"} {
		mock := httptest.NewUnstartedServer(nil)
		mock.TLS, mock.Config.ErrorLog = &tls.Config{MinVersion: oldest}, log.New(io.Discard, "", 0)
		mock.StartTLS()
		defer mock.Close()
		_, port, _ := net.SplitHostPort(mock.Listener.Addr().String())
		_, err1 := load(t, "dataDir=.\nssl.keyStore.location=k\nssl.clientAuth=none\nssl.protocol=TLSv1.3\n"+
			"secureClientPortAddress=127.0.0.1\nsecureClientPort="+port, "")
		noEnv := func(string) string { return "" }
		s, err2 := ReadServer("zoo.cfg", noEnv)
		if err := errors.Join(err1, err2); err != nil {
			t.Fatal(err)
		}
		if r, err := s.Observe(nil, noEnv); err != nil || r.Settings["zookeeper-tls-min-version"] != want {
			t.Errorf("got %+v, %v, want version %s", r, err, want)
		}
	}
}

func TestOnlySettingsThatZooKeeperReadsCount(t *testing.T) {
	if _, err := load(t, standalone+"jute.maxbuffer=1000\njava.security.auth.login.config=unused", ""); err != nil {
		t.Fatal(err)
	}
	process := &jvm.Process{Main: mainClasses[0], Args: []string{"zoo.cfg"},
		Properties: map[string]string{maxBufferKey: "8000000", jaasKey: "used", "zookeeper.maxClientCnxns": "5"}}
	r, err := (&Server{file: "zoo.cfg"}).observe(process, nil, nil, map[string]string{})
	if err != nil || r.Losses[maxBufferKey] == "" || r.Settings["zookeeper-jaas-file"] != "used" || r.Settings["max-connections-per-address"] != "60" {
		t.Errorf("got %+v, %v", r, err)
	}
}

func TestUninspectableProcessIsADoubt(t *testing.T) {
	if _, err := load(t, "dataDir=.\nclientPortAddress=127.0.0.1\nclientPort=1", ""); err != nil {
		t.Fatal(err)
	}
	getenv := func(string) string { return "-Dzookeeper.superUser=root" }
	s, err := ReadServer("zoo.cfg", getenv)
	if err != nil {
		t.Fatal(err)
	}
	if r, err := s.Observe(nil, getenv); err != nil || len(r.Doubts) != 1 || !r.Implies("zookeeper-super-users") {
		t.Errorf("got %+v, %v", r, err)
	}
}

func TestKerberosSwitchesAreCaseSensitive(t *testing.T) {
	const name = "zookeeper-kerberos-remove-host"
	if _, err := load(t, standalone+"kerberos.removeHostFromPrincipal=True", ""); err == nil {
		t.Error("a new server accepted True")
	}
	if err := os.MkdirAll("coxswain/log", 0o700); err != nil {
		t.Fatal(err)
	}
	c, err := Load("zoo.cfg", nil, func(string) string { return "" })
	if err != nil || c.Settings[name] != "true" {
		t.Fatalf("an existing server got %+v, %v", c, err)
	}
	if got := running(t, nil).Differences(&Settings{Translated: c.Settings}); len(got) != 1 || !strings.Contains(got[0], name) {
		t.Errorf("got %q", got)
	}
}

func TestDebianDefaultsAreRead(t *testing.T) {
	if _, err := load(t, standalone, "", "defaults", `JAVA_OPTS="-Dzookeeper.extendedTypesEnabled=true -Dzookeeper.superUser=root"`); err != nil {
		t.Fatal(err)
	}
	defer func(config, defaults string) { debianConfig, debianDefaults = config, defaults }(debianConfig, debianDefaults)
	debianConfig, _ = os.Getwd()
	debianDefaults = "defaults"
	noEnv := func(string) string { return "" }
	if s, err := ReadServer("zoo.cfg", noEnv); err != nil || !s.ExtendedTypes {
		t.Errorf("got %+v, %v", s, err)
	}
	for name, accepted := range map[string]bool{"id": false, "take-over": true, "zookeeper-super-users": true} {
		if _, err := Load("zoo.cfg", map[string]string{name: "1"}, noEnv); (err == nil) != accepted {
			t.Errorf("with --%s: got %v", name, err)
		}
	}
	debianDefaults = "." // unreadable
	if _, err := ReadServer("zoo.cfg", noEnv); err != nil {
		t.Error(err)
	}
	debianDefaults = "defaults"
	if err := os.MkdirAll("coxswain/log", 0o700); err != nil {
		t.Fatal(err)
	}
	if c, err := Load("zoo.cfg", nil, noEnv); err != nil || !strings.Contains(strings.Join(c.Warnings, "\n"), "superUser") {
		t.Errorf("an existing server got %+v, %v", c, err)
	}
}

func TestDefaultDataDir(t *testing.T) {
	root := t.TempDir()
	for dataDir, want := range map[string]string{
		"zk": "coxswain-zk", "lib/zookeeper/data": "lib/coxswain-zookeeper-data", "apache-zookeeper-3.9/data": "coxswain-apache-zookeeper-3.9-data",
	} {
		dataDir, want = filepath.Join(root, dataDir), filepath.Join(root, want)
		s, inside := &Server{DataDir: dataDir, LogDir: dataDir}, filepath.Join(dataDir, "coxswain")
		for _, step := range []struct{ create, want string }{{dataDir, want}, {want, want}, {inside, inside}} {
			if err := os.MkdirAll(step.create, 0o700); err != nil {
				t.Fatal(err)
			}
			if got := DefaultDataDir(dataDir); got != step.want {
				t.Errorf("after creating %s: got %s, want %s", step.create, got, step.want)
			}
		}
		if s.Owns(want) || !s.Owns(filepath.Join(inside, "new")) {
			t.Errorf("%s: Owns is wrong", dataDir)
		}
	}
}

func TestZooKeeperOwnsItsConfigurationDirectory(t *testing.T) {
	root := t.TempDir()
	for dir, want := range map[string]bool{"etc/zookeeper/conf": true, "etc": false} {
		dir = filepath.Join(root, dir)
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		s := &Server{DataDir: t.TempDir(), LogDir: t.TempDir(), file: filepath.Join(dir, "zoo.cfg")}
		if s.Owns(filepath.Join(dir, "raft.pem")) != want {
			t.Errorf("%s: want %v", dir, want)
		}
	}
}
