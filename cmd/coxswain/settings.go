package main

import (
	"fmt"
	"maps"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/ports/gateway"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/healthcheck"
	"github.com/coxswain-io/coxswain/internal/ports/nameserver"
	"github.com/coxswain-io/coxswain/server"
)

// options holds the parsed settings of coxswain serve.
type options struct {
	server.Config

	configFile    string
	zooCfgFile    string
	statefulSet   string
	storePassword string
	adminAddr     string
	httpAddr      string
	httpOptional  bool // httpAddr is the default, which the server can do without
	checkNetworks healthcheck.Networks
	dns           nameserver.Config
	logLevel      zerolog.Level
	logStyle      logStyle

	texts      map[string]string // unparsed values by setting name
	sources    zoocfg.Settings   // explicit and translated settings, if there is a zoo.cfg
	overridden []string          // a warning for each file key that is overridden or ignored
}

// settings declares every setting and binds it to a field of o. Flags, environment variables,
// configuration keys, help, the sample configuration, docs/settings.md and reloading all derive from
// this table.
func (o *options) settings() []setting {
	return grouped(append([]setting{
		heading("Server"),
		fixed("config", &o.configFile, verbatim, "",
			"read settings from a YAML `FILE`; flags and environment variables take precedence"),
		fixed("data-dir", &o.DataDir, dataDir, dataDirDefault,
			"store the server's data in `DIR`"),
		fixed("id", &o.ID, serverID, "1",
			"server ID, a positive `NUMBER`; fixed after the first start"),

		heading("Ports"),
		fixed("client-addr", &o.ClientAddr, verbatim, "127.0.0.1:7181",
			"listen for native clients on `HOST:PORT`"),
		fixed("zookeeper-addr", &o.ZooKeeperAddr, verbatim, "",
			"listen for ZooKeeper clients on `HOST:PORT`, such as :2181; off by default"),
		fixed("zookeeper-words", &o.ZooKeeperWords, words, "srvr,ruok,isro,mntr",
			"four-letter `WORDS` to enable on the ZooKeeper port, or * for all"),
		fixed("etcd-addr", &o.EtcdAddr, verbatim, "",
			"listen for etcd clients on `HOST:PORT`, such as 127.0.0.1:2379; off by default"),
		fixed("advertise-etcd-addr", &o.AdvertiseEtcdAddr, advertisedToClients, "",
			"`HOST:PORT` that etcd clients discover, if different from --etcd-addr; required with NAT"),
		fixed("raft-addr", &o.RaftAddr, verbatim, "127.0.0.1:7182",
			"listen for Raft peers on `HOST:PORT`"),
		fixed("advertise-raft-addr", &o.AdvertiseRaftAddr, advertised, "",
			"`HOST:PORT` that peers dial, if different from --raft-addr; required with 0.0.0.0 or NAT"),
		fixed("admin-addr", &o.adminAddr, addrOrOff, "127.0.0.1:7183",
			"serve the console, health checks, status and metrics on `HOST:PORT`, or off; a non-loopback address uses HTTPS if --tls-cert is set"),
		fixed("http-addr", &o.httpAddr, addrOrOff, "",
			"serve the HTTP API on `HOST:PORT`, or off; uses HTTPS if --tls-cert is set; by default "+httpAddrDefault+" if no other address is set, and otherwise off"),
		fixed("check-networks", &o.checkNetworks, healthcheck.ParseNetworks, "",
			"`NETWORKS` that service health checks may connect to, such as 10.0.0.0/8,10.1.0.7:7181; none by default"),
		fixed("dns-addr", &o.dns.Addr, verbatim, "",
			"serve DNS service discovery over UDP and TCP on `HOST:PORT`, such as 127.0.0.1:7153; off by default"),
		fixed("dns-domain", &o.dns.Domain, nameserver.ParseDomain, "coxswain",
			"DNS `DOMAIN` for services, such as svc.example.org"),
		fixed("dns-udp-size", &o.dns.UDPSize, dnsUDPSize, "8192",
			"maximum UDP response size in `BYTES`, for DNS clients that support it"),

		heading("Membership"),
		fixed("members", &o.Members, parseMembers, "",
			"initial Raft addresses as `1=HOST:PORT,2=…`, identical on every server; read only on first start; omit for a single-server cluster"),
		boolean("join", &o.Join,
			"on first start, wait to be added to an existing cluster with coxswain members add"),
		fixed("stateful-set", &o.statefulSet, verbatim, "",
			"make the membership follow the replica count of the Kubernetes StatefulSet `NAME`; set by the Helm chart"),

		heading("Client security"),
		fixed("tls-cert", &o.ClientTLS.Cert, path, "",
			"server certificate `FILE` (PEM); enables TLS for clients"),
		fixed("tls-key", &o.ClientTLS.Key, path, "",
			"private key `FILE` (PEM) for --tls-cert"),
		fixed("tls-client-ca", &o.ClientTLS.CA, path, "",
			"CA `FILE` (PEM) for verifying client certificates; if unset, clients need no certificate"),
		fixed("tls-client-auth", &o.ClientCertOptional, certificateOptional, "required",
			"whether client certificates are required or optional when --tls-client-ca is set"),
		boolean("tls-allow-plaintext", &o.ClientPlaintext,
			"also accept plaintext clients, while migrating to TLS"),
		fixed("super-user-file", &o.SuperUserFile, path, "",
			"`FILE` containing NAME:PASSWORD for an administrator login on this server; must be readable only by its owner; a new cluster then requires logins"),
		fixed("initial-admin", &o.InitialAdmin, verbatim, "",
			"in a new cluster, require logins and create the administrator `NAME`, who logs in with a client certificate"),
		boolean("allow-anonymous", &o.AllowAnonymous,
			"serve a cluster that does not require logins beyond loopback, and start a new cluster open; any client can then modify all data without an ACL"),
		fixed("audit-log", &o.AuditLog, path, "",
			"log every login and client write to `FILE`, omitting data and secrets"),
		fixed("audit-log-size", &o.AuditLogSize, usertext.Size, "100MiB",
			"rotate the audit log at `SIZE`, keeping five old files"),
		negated("audit-required", &o.AuditOptional,
			"reject clients while the audit log is not writable; false may lose records instead"),

		heading("Peer security"),
		fixed("raft-ca", &o.TLS.CA, path, "",
			"CA `FILE` (PEM) for verifying peers; required for a non-loopback Raft address"),
		fixed("raft-cert", &o.TLS.Cert, path, "",
			"peer certificate `FILE` (PEM), valid for this server's advertised Raft host"),
		fixed("raft-key", &o.TLS.Key, path, "",
			"private key `FILE` (PEM) for --raft-cert"),
		boolean("raft-allow-plaintext", &o.RaftPlaintext,
			"also accept plaintext peers, while migrating to TLS"),
		boolean("insecure-raft", &o.InsecureRaft,
			"allow a non-loopback Raft address without TLS; anyone who can reach it can modify all data"),

		heading("Limits"),
		reloadable("max-connections", &o.ConnectionsMax, integer, "20000",
			"maximum `NUMBER` of client connections"),
		reloadable("max-connections-per-address", &o.ConnectionsPerAddressMax, integer, "0",
			"maximum `NUMBER` of connections per non-loopback address; 0 means unlimited"),
		reloadable("max-connections-per-user", &o.ConnectionsPerUserMax, integer, "0",
			"maximum `NUMBER` of connections per user; 0 means unlimited"),
		reloadable("max-sessions-per-user", &o.SessionsPerUserMax, integer, "0",
			"maximum `NUMBER` of sessions per user across the cluster; 0 means unlimited"),
		reloadable("max-watches", &o.WatchesMax, integer, "5000000",
			"maximum `NUMBER` of watches across all clients"),
		reloadable("max-watches-per-connection", &o.WatchesPerConnectionMax, integer, "100000",
			"maximum `NUMBER` of watches per connection"),
		reloadable("max-requests-in-flight", &o.RequestsInFlightMax, usertext.Int, "500000",
			"maximum `NUMBER` of in-flight requests across all clients"),
		reloadable("max-bytes-in-flight", &o.BytesInFlightMax, signedSize, "1GiB",
			"maximum total `SIZE` of in-flight requests"),
		reloadable("disk-watermark", &o.DiskWatermark, usertext.Size, "512MiB",
			"reject writes that add data when free disk space is below `SIZE`"),
		reloadable("memory-limit", &o.MemoryLimit, memoryLimit, "auto",
			"memory limit: a `SIZE`, off, or auto for 90% of the container limit or else 75% of the machine; writes that add data are rejected above two thirds of it"),
		fixed("history-size", &o.HistorySize, signedSize, "64MiB",
			"`SIZE` of the changes kept for resumed watches and old revisions; at most an eighth of --memory-limit is used"),
		fixed("history-age", &o.HistoryAge, usertext.Duration, "0s",
			"`TIME` for which those changes are kept; 0s means ten minutes, but no limit for etcd keys if --etcd-addr is set"),
		fixed("etcd-max-txn-ops", &o.EtcdTxnOpsMax, integer, "128",
			"maximum `NUMBER` of operations per branch of an etcd transaction, up to 20000"),

		heading("Backups"),
		fixed("backup-dir", &o.BackupDir, path, "",
			"write periodic backups to `DIR`, which servers may share; off by default"),
		fixed("backup-every", &o.BackupEvery, backupInterval, "1h",
			"`TIME` between backups"),
		fixed("backup-keep", &o.BackupKeep, backupNumber, "24",
			"`NUMBER` of the cluster's backups to retain in the directory"),

		heading("Elections"),
		fixed("election-timeout", &o.ElectionTimeout, electionTimeout, "200ms",
			"minimum `TIME` to wait for an unresponsive leader; increases automatically on slow disks and links"),
		reloadable("preferred-leaders", &o.PreferredLeaders, serverIDs, "",
			"`IDS` of the servers that should lead, best first, such as 1,2; set the same list on all servers"),
		boolean("no-offers", &o.NoOffers,
			"as the leader, never let distant followers commit writes after one round trip; reads then wait for no fsync"),
		fixed("offers-min-rtt", &o.OffersMinRTT, offersMinRTT, "5ms",
			"as the leader, let followers commit writes after one round trip if the round trip to each takes at least `TIME`"),

		heading("Logging"),
		reloadable("slow-log", &o.SlowLog, slowLog, "1s",
			"log the path, session and stage timings of requests that take at least `TIME`; 0 disables"),
		reloadable("log-level", &o.logLevel, levelOf, "info",
			"debug, info, warn or error"),
		fixed("log-format", &o.logStyle, styleOf, "auto",
			"text, json, or auto (text on a terminal, otherwise json)"),
	}, o.zooKeeperSettings()...))
}

type setting struct {
	name, defaultText, usage string
	group                    string
	isSwitch, reloadable     bool
	set                      func(text string) error
}

// heading starts a group of settings.
func heading(group string) setting { return setting{group: group} }

// grouped returns the settings in table without the headings, and sets each one's group to the
// heading that precedes it.
func grouped(table []setting) (settings []setting) {
	group := ""
	for _, s := range table {
		if s.name == "" {
			group = s.group
			continue
		}
		s.group = group
		settings = append(settings, s)
	}
	return settings
}

// fixed declares a setting that requires a restart to change.
func fixed[T any](name string, field *T, parse func(string) (T, error), defaultText, usage string) setting {
	return setting{name: name, defaultText: defaultText, usage: usage, set: func(text string) (err error) {
		*field, err = parse(text)
		return err
	}}
}

// reloadable declares a setting that [reloader.reload] applies to a running server.
func reloadable[T any](name string, field *T, parse func(string) (T, error), defaultText, usage string) setting {
	s := fixed(name, field, parse, defaultText, usage)
	s.reloadable = true
	return s
}

// boolean declares a fixed setting that defaults to false and whose flag needs no value.
func boolean(name string, field *bool, usage string) setting {
	s := fixed(name, field, usertext.Bool, "false", usage)
	s.isSwitch = true
	return s
}

// negated is like boolean for a setting that defaults to true, and whose field holds its opposite.
func negated(name string, field *bool, usage string) setting {
	s := fixed(name, field, func(text string) (bool, error) {
		on, err := usertext.Bool(text)
		return !on, err
	}, "true", usage)
	s.isSwitch = true
	return s
}

// loadOptions combines the given flags and variables, the configuration file, zoo.cfg and the
// defaults, in that order. On error, only the texts read so far are valid.
func loadOptions(given map[string]string) (*options, error) {
	o := &options{texts: maps.Clone(given)}
	if err := o.readConfigFile(given["config"]); err != nil {
		return o, err
	}
	passwords, err := o.readZooCfg()
	if err != nil {
		return o, err
	}
	o.httpOptional = !o.hasOwnAddress()
	for _, s := range o.settings() {
		if _, ok := o.texts[s.name]; !ok {
			o.texts[s.name] = s.defaultText
		}
		if err := s.set(o.texts[s.name]); err != nil {
			return o, fmt.Errorf("--%s: %w", s.name, err)
		}
	}
	if o.httpOptional {
		o.httpAddr = httpAddrDefault
	}
	o.setStorePasswords(passwords)
	o.addressImport()
	o.OtherFiles = gateway.FilesPerConnection * httpConnections(o)
	return o, o.checkTakeOver()
}
