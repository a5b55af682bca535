# Settings of this server. Without any it is a cluster of its own, and listens on loopback only. After a change run "systemctl reload coxswain",
# and "systemctl status coxswain" says which settings need a restart. "coxswain check" looks for mistakes.

# One of three servers. Set this before the first start: members are read only then.
#id: 1
#client-addr: a.example.org:7181
#zookeeper-addr: a.example.org:2181 # for programs that use ZooKeeper
#raft-addr: a.example.org:7182
#advertise-raft-addr: a.example.org:7182 # if raft-addr is 0.0.0.0:7182
#members:
#  1: a.example.org:7182
#  2: b.example.org:7182
#  3: c.example.org:7182

# "coxswain tls init" creates these files, which the user coxswain must be able to read.
# For clients, which then need certificates too:
#tls-cert: /etc/coxswain/server-1.pem
#tls-key: /etc/coxswain/server-1.key
#tls-client-ca: /etc/coxswain/ca.pem
# For the other servers; required beyond loopback:
#raft-cert: /etc/coxswain/raft-1.pem
#raft-key: /etc/coxswain/raft-1.key
#raft-ca: /etc/coxswain/raft-ca.pem

# The first administrator: one line NAME:PASSWORD, readable only by the user coxswain. A new cluster
# then requires logins. To admit anonymous clients beyond loopback instead, see allow-anonymous below.
#super-user-file: /etc/coxswain/super-user

# All settings of coxswain serve with their defaults, as "coxswain config" prints them.

# store the server's data in DIR
#data-dir: ./coxswain-data

# server ID, a positive NUMBER; fixed after the first start
#id: 1

# listen for native clients on HOST:PORT
#client-addr: 127.0.0.1:7181

# listen for ZooKeeper clients on HOST:PORT, such as :2181; off by default
#zookeeper-addr: ""

# four-letter WORDS to enable on the ZooKeeper port, or * for all
#zookeeper-words: srvr,ruok,isro,mntr

# listen for etcd clients on HOST:PORT, such as 127.0.0.1:2379; off by default
#etcd-addr: ""

# HOST:PORT that etcd clients discover, if different from --etcd-addr; required
# with NAT
#advertise-etcd-addr: ""

# listen for Raft peers on HOST:PORT
#raft-addr: 127.0.0.1:7182

# HOST:PORT that peers dial, if different from --raft-addr; required with
# 0.0.0.0 or NAT
#advertise-raft-addr: ""

# serve the console, health checks, status and metrics on HOST:PORT, or off; a
# non-loopback address uses HTTPS if --tls-cert is set
#admin-addr: 127.0.0.1:7183

# serve the HTTP API on HOST:PORT, or off; uses HTTPS if --tls-cert is set; by
# default 127.0.0.1:7184 if no other address is set, and otherwise off
#http-addr: ""

# NETWORKS that service health checks may connect to, such as
# 10.0.0.0/8,10.1.0.7:7181; none by default
#check-networks: ""

# serve DNS service discovery over UDP and TCP on HOST:PORT, such as
# 127.0.0.1:7153; off by default
#dns-addr: ""

# DNS DOMAIN for services, such as svc.example.org
#dns-domain: coxswain

# maximum UDP response size in BYTES, for DNS clients that support it
#dns-udp-size: 8192

# initial Raft addresses as 1=HOST:PORT,2=…, identical on every server; read
# only on first start; omit for a single-server cluster
#members: ""

# on first start, wait to be added to an existing cluster with coxswain members
# add
#join: false

# make the membership follow the replica count of the Kubernetes StatefulSet
# NAME; set by the Helm chart
#stateful-set: ""

# server certificate FILE (PEM); enables TLS for clients
#tls-cert: ""

# private key FILE (PEM) for --tls-cert
#tls-key: ""

# CA FILE (PEM) for verifying client certificates; if unset, clients need no
# certificate
#tls-client-ca: ""

# whether client certificates are required or optional when --tls-client-ca is
# set
#tls-client-auth: required

# also accept plaintext clients, while migrating to TLS
#tls-allow-plaintext: false

# FILE containing NAME:PASSWORD for an administrator login on this server; must
# be readable only by its owner; a new cluster then requires logins
#super-user-file: ""

# in a new cluster, require logins and create the administrator NAME, who logs
# in with a client certificate
#initial-admin: ""

# serve a cluster that does not require logins beyond loopback, and start a new
# cluster open; any client can then modify all data without an ACL
#allow-anonymous: false

# log every login and client write to FILE, omitting data and secrets
#audit-log: ""

# rotate the audit log at SIZE, keeping five old files
#audit-log-size: 100MiB

# reject clients while the audit log is not writable; false may lose records
# instead
#audit-required: true

# CA FILE (PEM) for verifying peers; required for a non-loopback Raft address
#raft-ca: ""

# peer certificate FILE (PEM), valid for this server's advertised Raft host
#raft-cert: ""

# private key FILE (PEM) for --raft-cert
#raft-key: ""

# also accept plaintext peers, while migrating to TLS
#raft-allow-plaintext: false

# allow a non-loopback Raft address without TLS; anyone who can reach it can
# modify all data
#insecure-raft: false

# maximum NUMBER of client connections
#max-connections: 20000

# maximum NUMBER of connections per non-loopback address; 0 means unlimited
#max-connections-per-address: 0

# maximum NUMBER of connections per user; 0 means unlimited
#max-connections-per-user: 0

# maximum NUMBER of sessions per user across the cluster; 0 means unlimited
#max-sessions-per-user: 0

# maximum NUMBER of watches across all clients
#max-watches: 5000000

# maximum NUMBER of watches per connection
#max-watches-per-connection: 100000

# maximum NUMBER of in-flight requests across all clients
#max-requests-in-flight: 500000

# maximum total SIZE of in-flight requests
#max-bytes-in-flight: 1GiB

# reject writes that add data when free disk space is below SIZE
#disk-watermark: 512MiB

# memory limit: a SIZE, off, or auto for 90% of the container limit or else 75%
# of the machine; writes that add data are rejected above two thirds of it
#memory-limit: auto

# SIZE of the changes kept for resumed watches and old revisions; at most an
# eighth of --memory-limit is used
#history-size: 64MiB

# TIME for which those changes are kept; 0s means ten minutes, but no limit for
# etcd keys if --etcd-addr is set
#history-age: 0s

# maximum NUMBER of operations per branch of an etcd transaction, up to 20000
#etcd-max-txn-ops: 128

# write periodic backups to DIR, which servers may share; off by default
#backup-dir: ""

# TIME between backups
#backup-every: 1h

# NUMBER of the cluster's backups to retain in the directory
#backup-keep: 24

# minimum TIME to wait for an unresponsive leader; increases automatically on
# slow disks and links
#election-timeout: 200ms

# IDS of the servers that should lead, best first, such as 1,2; set the same
# list on all servers
#preferred-leaders: ""

# as the leader, never let distant followers commit writes after one round trip;
# reads then wait for no fsync
#no-offers: false

# as the leader, let followers commit writes after one round trip if the round
# trip to each takes at least TIME
#offers-min-rtt: 5ms

# log the path, session and stage timings of requests that take at least TIME; 0
# disables
#slow-log: 1s

# debug, info, warn or error
#log-level: info

# text, json, or auto (text on a terminal, otherwise json)
#log-format: auto

# read settings from a zoo.cfg FILE, myid and SERVER_JVMFLAGS; all other
# settings take precedence
#zookeeper-config: ""

# run beside the ZooKeeper of --zookeeper-config and replace it without losing
# sessions; see coxswain help zookeeper
#take-over: false

# give new ZooKeeper sessions the predictable passwords that ZooKeeper uses, so
# that they survive a hand-back
#keep-way-back: false

# shortest session timeout for ZooKeeper clients, a TIME of at least 1s
#zookeeper-min-session-timeout: 4s

# longest session timeout for ZooKeeper clients, a TIME of at most 10m
#zookeeper-max-session-timeout: 10m

# keep the containers of ZooKeeper clients for this TIME after their last child
# is deleted
#zookeeper-container-grace: 1m

# delete ZooKeeper clients' containers that get no child within this TIME, at
# least 5m; 0s keeps them
#zookeeper-container-unused: 0s

# without a quorum, serve stale reads to ZooKeeper clients that request
# read-only mode
#zookeeper-read-only: false

# listen for ZooKeeper TLS clients on HOST:PORT; --zookeeper-addr then accepts
# plaintext
#zookeeper-secure-addr: ""

# accept both plaintext and TLS on --zookeeper-addr
#zookeeper-allow-plaintext: false

# certificate or key store FILE (PEM, PKCS #12 or JKS) for the ZooKeeper ports;
# if unset, they use the --tls-* settings
#zookeeper-tls-cert: ""

# private key FILE (PEM), unless --zookeeper-tls-cert contains the key
#zookeeper-tls-key: ""

# CA or trust store FILE for verifying ZooKeeper clients; requires
# --zookeeper-tls-cert
#zookeeper-tls-client-ca: ""

# whether client certificates are required or optional when
# --zookeeper-tls-client-ca is set
#zookeeper-tls-client-auth: required

# oldest TLS VERSION on the ZooKeeper ports, 1.2 or 1.3
#zookeeper-tls-min-version: 1.2

# restrict TLS 1.2 to these cipher SUITES; only ECDHE with AES-GCM or ChaCha20
# is ever used
#zookeeper-tls-ciphers: ""

# FILE containing the password of PKCS #12 and JKS stores
#keystore-password-file: ""

# enable SASL with the DIGEST-MD5 users or Kerberos keytab in a JAAS FILE
#zookeeper-jaas-file: ""

# NAME of the server's section in the JAAS file
#zookeeper-jaas-section: Server

# auth_to_local RULES that map Kerberos principals to names
#zookeeper-kerberos-rules: DEFAULT

# remove the host from mapped Kerberos principals
#zookeeper-kerberos-remove-host: false

# remove the realm from mapped Kerberos principals
#zookeeper-kerberos-remove-realm: false

# disconnect ZooKeeper clients that have not authenticated with one of these
# SCHEMES, such as sasl,x509
#zookeeper-require-auth: ""

# administrators on the ZooKeeper ports: IDS such as sasl:NAME, x509:SUBJECT or
# digest:USER:HASH, separated by semicolons
#zookeeper-super-users: ""
