// Package takeover replaces a running ZooKeeper ensemble with a coxswain cluster (a take-over), and
// can return the data to ZooKeeper (a hand-back). A coxswain server runs next to each ZooKeeper
// member. One member, the source, is copied continuously. Each member is then retired, which means
// that its myid file is rewritten so that it cannot restart, and stopped. Package migration defines
// the protocol and its safety rules.
//
//	coxswain zookeeper …            coxswain serve --take-over         ZooKeeper
//	      Operator ── admin socket ──▶ Agent ── srvr, bind ──────────▶ client ports
//	         └──────────────────────────────────────────────────────▶ myid, version-2
//
// [Check] and the follow and retire commands compare the running ZooKeeper with the server that is
// to replace it; see [Audit].
//
// An [Agent] runs in each server and never writes to ZooKeeper's files. An [Operator] runs one
// command. It keeps no state of its own, so any command can be killed and run again.
//
// Without --data-dir, a server stores its data next to ZooKeeper's directory, if that is
// writable and on the same file system. An existing dataDir/coxswain stays in use. The commands
// look for the server in both places and in /var/lib/coxswain.
//
// # Checks
//
// JVM options are read from the process that listens on ZooKeeper's client port: its command line,
// argument files, JAVA_TOOL_OPTIONS, JDK_JAVA_OPTIONS and _JAVA_OPTIONS. They are unverifiable if
// zoo.cfg, the JAAS file or an argument file has changed since it started. ZooKeeper settings that
// coxswain has no equivalent for include allowSaslFailedClients, a jute.maxbuffer
// above 1 MiB, TLS 1.1, and a list of only CBC cipher suites. Anonymous access is tested with a
// real session. A native or HTTP port that admits clients whom ZooKeeper would reject blocks the
// take-over, unless it is on loopback, which is only a warning.
//
// The follow command repeats these checks, except for the estimates of the client pause and of
// resource usage. The retire command compares the settings of its own member. Once a member is
// retired, unverifiable options, unsupported settings and mismatched credential files no longer
// block the take-over. They never keep a server from restarting.
//
// Options are also unverifiable if the process is not visible or embeds ZooKeeper. A take-over is
// blocked if only one side serves anonymous clients, if the files do not match ZooKeeper's node
// count, or if an ACL uses sasl or x509 and the server lacks ZooKeeper's JAAS file or trust store.
//
// # Switching
//
// Once the source is retired, a server holds each connecting client for an eighth of its session
// timeout, at most 2 seconds, so that the client resumes as soon as the switch completes. A
// hand-back installs its snapshots only when every member has one on disk.
//
// Once hand-back runs on every machine, the commands freeze the cluster, install the snapshots and
// restore myid.
package takeover
