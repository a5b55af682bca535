// Package zoocfg translates a ZooKeeper server's configuration into settings of coxswain serve. It
// reads zoo.cfg, myid, the dynamic configuration, and system properties from the environment
// variables that ZooKeeper's and Kafka's start scripts use.
//
// Every key is translated, reported as ignored, or rejected. A key that appears to concern security
// is rejected unless ignoring it is known to be safe.
//
// A take-over is stricter. [Server.Observe] reads the options of the running JVM, and lists every
// key that is neither translated nor known to be unneeded.
//
// # Translation
//
// System properties come from SERVER_JVMFLAGS, JVMFLAGS, KAFKA_OPTS, EXTRA_ARGS, JAVA_OPTS and the
// JVM's own variables. Without a take-over:
//
//   - Servers that share a host use their election port as the native port.
//   - The admin port changes only if an admin.* key is set.
//   - jute.maxbuffer is ignored, because node data is limited to 1 MiB. So are metricsProvider.*,
//     because the admin port serves /metrics, and requireClientAuthScheme, as in ZooKeeper.
//
// # Rejected settings
//
//   - Unknown security keys, CRL or OCSP checks, and custom authentication providers.
//   - Quorum SASL without Raft TLS.
//   - sslQuorum, unless --raft-ca is set or quorum host name verification is off.
//   - audit.enable without --audit-log.
//   - Security properties that are set only in a script, such as java.env or, for a new server,
//     /etc/default/zookeeper.
//   - For a new server, kerberos.removeHostFromPrincipal or kerberos.removeRealmFromPrincipal set
//     to True, which ZooKeeper reads as false.
//   - A server.N address of 0.0.0.0.
package zoocfg
