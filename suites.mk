# Long fault suites and benchmarks, included by the Makefile. See docs/testing.md.
ROUNDS ?= 50
SECONDS ?= 60
WATCHES ?= 100000
SCHEDULES ?= 1000
RECONNECTS ?= 10000
CHILDREN ?= 1000000
NODES ?= 1000000
ELECTIONS ?= 200
LOCKS ?= 200
JOBS ?= 10000
PEER_ROUNDS ?= 5
PEER_ROWS ?=
AGAINST ?= coxswain
SUITES ?=
RUNS ?= 1000
TWICE ?= 20
TESTS ?= .*
FLAGS ?=
SEED ?= 0
FOR ?= 10m
FSYNC ?= 0
HOURS ?= 1
DISKS ?= 50
CASES ?= 500
POINTS ?= 4500
OPERATIONS ?= 10000000
COUNT ?= 1
SCENARIO ?=
SIZES ?= 100,1000
LOAD ?= 10s
REQUESTS ?= 100000
ACQUISITIONS ?= 1000000

# In this build the Go scheduler follows the seed. Its first use recompiles the standard library.
DETERMINISTIC = -tags deterministic -overlay "$$($(GO) run ./internal/test/overlay/make deterministic)"

.PHONY: simulate chaos chaos-mixed chaos-memory memory-upgrade soak kills watches schedules reconnects children imports locks
.PHONY: etcd bench-etcd pool bench-clients elections dns disks storms power corrupt determinism planted planted-patch fuzz zookeeper-suites zookeeper-apps bench bench-peers bench-neighbour stability reach scale microbench

##@ Fault suites

simulate: ## simulate RUNS=1000 seeds from SEED=n (0: random), TWICE=20 of them twice; TESTS=TestLog selects
	$(TEST) $(DETERMINISTIC) ./internal/test/simulation -run '^($(TESTS))$$' -count=1 -timeout 0 -v \
		-args -simulation.runs $(RUNS) -simulation.seed $(SEED) -simulation.twice $(TWICE) $(FLAGS)

chaos: ## run servers in namespaces under random faults, FOR=10m; SEED=n repeats a run (root)
	$(GO) test ./internal/test/chaos -run 'TestChaos$$' -v -timeout 0 -args -chaos.for $(FOR) -chaos.seed $(SEED) -chaos.fsync $(FSYNC)

chaos-mixed: ## the same on a secured cluster, with every protocol and membership changes
	$(GO) test ./internal/test/chaos -run 'TestMixedProtocols$$' -v -timeout 0 -args -chaos.for $(FOR) -chaos.seed $(SEED) -chaos.fsync $(FSYNC)

chaos-memory: ## the same on servers at their memory limit, with Java sessions (needs Java and libzookeeper-java)
	$(GO) test ./internal/test/chaos -run 'AtMemoryLimit$$' -v -timeout 0 -args -chaos.for $(FOR) -chaos.seed $(SEED)

memory-upgrade: ## compare 10 workloads at the memory limit with an earlier release (needs the git history)
	$(GO) test ./internal/test/upgrade -run TestMemoryServes -count=1 -v -timeout 0 -args -upgrade.required -upgrade.memory-seeds 10

soak: ## run chaos for HOURS=1
	@$(MAKE) --no-print-directory chaos FOR=$(HOURS)h

kills: ## kill the leader ROUNDS=50 times under load
	$(GO) test ./server/process -run TestKillLeader -v -timeout 30m -args -kill.rounds $(ROUNDS)

watches: ## check WATCHES=100000 watches while leaders are killed and connections cut
	$(GO) test ./server/process -run 'TestWatch|TestGap' -v -timeout 30m -args -watches.count $(WATCHES)

schedules: ## run SCHEDULES=1000 random fault schedules
	$(GO) test ./internal/test/workload -run 'TestSchedules$$' -v -timeout 60m -args -schedules $(SCHEDULES)

reconnects: ## reconnect one client RECONNECTS=10000 times and check for leaks
	$(GO) test ./server/servertest -run 'TestReconnects$$' -v -timeout 60m -args -reconnects $(RECONNECTS)

children: ## page through a node with CHILDREN=1000000 children
	$(GO) test ./server/servertest -run TestLargeParent -v -timeout 30m -args -children $(CHILDREN)

imports: ## import NODES=1000000 nodes from a ZooKeeper under load
	$(GO) test ./cmd/coxswain -run TestMoveOfAServiceInUse -v -timeout 60m -args -import.nodes $(NODES)

locks: ## pause a lock holder past its timeout LOCKS=200 times and check the fences
	$(GO) test ./recipes -run 'TestLockCheck$$' -v -timeout 60m -args -locks.cycles $(LOCKS) -locks.waits 1000

pool: ## run JOBS=10000 jobs on Python, Node and Go workers through kills and freezes
	$(GO) test -vet=off -tags interop ./internal/test/clients -run TestInteropPool -count=1 -v -timeout 60m -args -pool.jobs $(JOBS)

.PHONY: test-tooz test-clients-long test-clients-load
TOOZ = 'tooz[etcd3gw,ipc,memcached,redis]==9.2.0' testtools==2.9.2 fixtures==4.3.2
bin/_tooz/installed:
	python3 -m venv $(@D) && $(@D)/bin/pip install --quiet $(TOOZ) && touch $@

test-tooz: binaries bin/_tooz/installed ## run tooz's lock tests on the Python client
	PYTHONPATH=client/python COXSWAIN_BINARY=bin/coxswain bin/_tooz/bin/python internal/test/clients/testdata/tooz_locks.py

test-clients-long: test-tooz ## run test-tooz, and test-clients with every call interrupted at every step
	EVERY_CALL=1 $(MAKE) --no-print-directory test-clients

test-clients-load: ## run 2,000 watches and 500 waiters on a tenth of a core, silence name servers, and freeze servers behind balancers (needs root, nginx and haproxy)
	PATH="$$PATH:/usr/sbin" $(GO) test -vet=off -tags interop ./internal/test/clients -run 'TestCrowd|TestBalancer' -count=1 -v -timeout 30m

elections: ## check ELECTIONS=200 leader changes of the election recipe under faults
	$(GO) test ./recipes -run 'TestElections$$' -v -timeout 30m -args -elections $(ELECTIONS)

.PHONY: mirror-kills mirror-lag
mirror-kills: ## check the mirror model, then kill mirrors and both leaders under load, FOR=10m; SEED=n repeats the faults
	$(GO) test ./server/internal/native -run TestMirrorModel -timeout 0 -args -mirror.seeds 200
	$(GO) test ./internal/mirror -run TestKillsOfProcesses -count=1 -v -timeout 0 -args -mirror.for $(FOR) -mirror.seed $(SEED)

mirror-lag: ## measure a mirror's lag at 80 ms RTT and 5,000 writes per second for SECONDS=60
	$(GO) test ./internal/mirror -run TestLag -count=1 -v -timeout 0 -args -mirror.for $(SECONDS)s

dns: ## check 10,000 DNS queries per second for SECONDS=60 beside 64 writers
	$(GO) test ./gateway/nameserver -run 'TestLoad$$' -v -args -dns.rate 10000 -dns.for $(SECONDS)s

disks: ## fill, fail or slow the leader's disk DISKS=50 times
	$(GO) test ./internal/test/chaos -run 'TestDisk$$' -v -timeout 2h -args -disk.rounds $(DISKS)

storms: ## flood a server with connections, watches and garbage; use an idle machine
	$(GO) test ./internal/test/storms -count=1 -v -timeout 60m -args -storms.full

power: ## simulate power loss at POINTS=4500 moments, and fail each fsync once
	$(GO) test ./server/consensus -run 'TestPowerLoss|TestAFailedSync' -v -timeout 2h -args -power.points $(POINTS) -sync.failures 200

corrupt: ## damage a data file CASES=500 times
	$(GO) test ./internal/test/storage -v -timeout 2h -args -corrupt.cases $(CASES)

determinism: ## compare replicas over OPERATIONS=10000000 commands
	$(GO) test ./server/state -run TestReplicasStayEqual -v -timeout 2h -args -determinism.operations $(OPERATIONS)

planted: ## plant known bugs and require a suite to catch each within five minutes
	$(GO) test -tags planted ./internal/test/planted -run TestEveryBugIsCaught -v -timeout 2h

planted-patch: ## require CI's simulation seeds to catch the bug in the diff PATCH=file
	$(GO) test -tags planted ./internal/test/planted -run TestPatchIsCaught -count=1 -v -timeout 2h -args -planted.patch $(abspath $(PATCH))

fuzz: ## run every fuzz target for SECONDS=60
	@for p in $$($(GO) list ./...); do for f in $$($(GO) test -list '^Fuzz' $$p | grep '^Fuzz'); do \
		echo "== $$p $$f"; $(GO) test $$p -run '^$$' -fuzz "^$$f$$" -fuzztime $(SECONDS)s || exit 1; done; done

etcd: ## compare REQUESTS=100000 requests from SEED=n and the effects of faults with etcd, and run etcdctl
	$(GO) test -tags interop ./internal/test/etcdpeer -run 'TestInterop|TestFaults' -count 1 -v -timeout 0 -args -etcd.requests $(REQUESTS) -etcd.seed $(SEED)

.PHONY: etcd-idle-watchers
etcd-idle-watchers: ## resume Go, Java and Python watchers after ACQUISITIONS=1000000 locks and a restart (needs Maven and python3)
	$(GO) test -vet=off -tags interop ./internal/test/etcdpeer -run TestIdleWatchers -count 1 -v -timeout 60m -args -etcd.acquisitions $(ACQUISITIONS)

zookeeper-suites: build ## run ZooKeeper clients' own suites, AGAINST=coxswain or zookeeper; SUITES=kazoo selects
	@cd bench/peers && $(GO) test -c -o ../../bin/go-zookeeper.test github.com/go-zookeeper/zk && $(GO) build -o ../../bin/coxsuites ./suites
	@bin/coxsuites --against $(AGAINST) $(SUITES)

zookeeper-apps: ## run Kafka, Solr and HBase through a leader kill and a rolling restart (needs Maven and a KDC)
	$(GO) test -vet=off -tags interop -count=1 -timeout 30m -v -run TestApp ./internal/test/dropin

.PHONY: migration-demo migration-test migration-bench
migration-demo: ## replace three ZooKeepers under running clients and hand back (needs zookeeper, libcurator-recipes-java, python3-kazoo, a JDK)
	@$(GO) test -vet=off -tags interop -count=1 -v -run TestInteropMigration ./internal/test/dropin

migration-test: ## run the migration model, 20 switches, kills in every phase, chaos and Kafka (needs root and Maven)
	$(GO) test -vet=off -count=1 -v ./internal/migration -run TestModel -schedules 100000
	$(GO) test -vet=off -tags interop -count=1 -timeout 60m -v -run TestMigration ./internal/test/dropin

.PHONY: test-engines
test-engines: ## run the image, the chart and the Debian package on real engines, and Kubernetes on coxswain; TESTS=TestDocker selects (root)
	$(TEST) -tags engines -count=1 -timeout 2h -v -run '^($(TESTS))$$' ./internal/test/engines $(FLAGS)

# make lint leaves this module out, because Kubernetes takes minutes to compile.
.PHONY: test-apiserver
test-apiserver: ## run the Kubernetes API server's storage tests on the etcd port, and lint their module; TESTS=List selects
	cd internal/test/apiserver && $(TEST) -count=1 -timeout 20m -v -run 'TestStorage/^($(TESTS))$$' . $(FLAGS)
	GOBIN=$(CURDIR)/bin $(GO) install $(STATICCHECK)
	cd internal/test/apiserver && $(GO) vet . && $(CURDIR)/bin/staticcheck .

##@ Benchmarks

migration-bench: ## measure a switch and a hand-back of 1,000,000 nodes beside a ZooKeeper election
	$(GO) test -vet=off -tags interop -timeout 30m -run '^$$' -bench Migration -benchtime 3x ./internal/test/dropin

bench: build ## measure three servers on loopback
	@bin/coxbench --local 3

bench-peers: build ## compare with ZooKeeper and etcd over PEER_ROUNDS=5; PEER_ROWS=set-64,mix selects rows
	@cd bench/peers/etcd && $(GO) build -trimpath -o ../../../bin/peers-etcd .
	@cd bench/peers && $(GO) build -trimpath -o ../../bin/coxpeers .
	@bin/coxpeers --rounds $(PEER_ROUNDS) $(if $(PEER_ROWS),--only "$(PEER_ROWS)" --out bin/peers.md --json bin/peers-some.jsonl)

bench-etcd: ## compare the etcd port with etcd, using etcd's client
	$(GO) test -tags interop ./internal/test/etcdpeer -run '^$$' -bench . -benchtime 1x

stability: binaries ## measure slow disks and links, COUNT=1 times each; SCENARIO=failover selects (root)
	$(GO) test ./internal/test/chaos -run '^$$' -bench 'Stability/$(SCENARIO)' -benchtime 1x -count $(COUNT) -timeout 0

reach: binaries ## measure cox and lock holders with a silent server or name server; SCENARIO=locks selects (root)
	$(GO) test ./internal/test/chaos -exec 'unshare --net --mount' -run '^$$' -bench 'Reach/$(SCENARIO)' -benchtime 1x -count $(COUNT) -timeout 0

scale: ## report each cost with SIZES=100,1000 participants; SCENARIO=Queue selects, LOAD=10s times the runs on processes
	@cd internal/test/scale && $(GO) test -run 'TestReport/$(SCENARIO)' -timeout 0 -scale.sizes $(SIZES) -scale.for $(LOAD)

bench-clients: ## compare the Python client with kazoo on ZooKeeper (needs zookeeper and python3-kazoo)
	$(GO) test -vet=off -tags interop ./internal/test/clients -run '^$$' -bench Kazoo -benchtime 5x

bench-neighbour: ## measure a team's write latency beside a neighbour with 2,000 writes in flight
	$(GO) test ./server/process -run '^$$' -bench NoisyNeighbour -benchtime 5x

microbench: ## run the Go benchmarks of the core
	$(GO) test ./znode ./session ./wire ./server/state ./server/watch -run '^$$' -bench . -benchtime 0.3s -benchmem
