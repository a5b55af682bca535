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
PEER_DURATION ?= 5s
PEER_ROWS ?=
AGAINST ?= coxswain
SUITES ?=
RUNS ?= 1000
TWICE ?= 20
TESTS ?= .*
FLAGS ?=
SEED ?= 0
SEEDS ?= 1-72
TOOLCHAIN ?= go1.27.3
FOR ?= 10m
FSYNC ?= 0
RTT ?= 0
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

.PHONY: suite simulate soak fuzz zookeeper-suites
.PHONY: bench-etcd bench-clients bench bench-peers bench-neighbour stability reach scale microbench

##@ Fault suites

# Each suite has a description, which make suite prints, and the arguments of go test.

## run servers in namespaces under random faults, FOR=10m; SEED=n repeats a run (root)
suite.chaos = ./internal/test/chaos -run 'TestChaos$$' -timeout 0 -args -chaos.for $(FOR) -chaos.seed $(SEED) -chaos.fsync $(FSYNC) -chaos.rtt $(RTT)
## raise the feature level of upgraded clusters under chaos, FOR=10m (needs root and the git history)
suite.chaos-raise = ./internal/test/chaos -run 'TestRaise$$' -timeout 0 -args -upgrade.required -chaos.for $(FOR) -chaos.seed $(SEED)
## run chaos on a secured cluster, with every protocol and membership changes
suite.chaos-mixed = ./internal/test/chaos -run 'TestMixedProtocols$$' -timeout 0 -args -chaos.for $(FOR) -chaos.seed $(SEED) -chaos.fsync $(FSYNC) -chaos.rtt $(RTT)
## run chaos on servers at their memory limit, with Java sessions (needs Java and libzookeeper-java)
suite.chaos-memory = ./internal/test/chaos -run 'AtMemoryLimit$$' -timeout 0 -args -chaos.for $(FOR) -chaos.seed $(SEED)
## compare 10 workloads at the memory limit with the latest release (needs the git history)
suite.memory-upgrade = ./internal/test/upgrade -run TestMemoryServes -timeout 0 -args -upgrade.required -upgrade.memory-seeds 0-9
## compare applications in SEEDS=1-72 with the latest release (needs root, haproxy, python3, npm and the git history)
suite.releases = ./internal/test/upgrade -run TestServesWhatReleasesServed -timeout 0 -args -upgrade.required -upgrade.seeds $(SEEDS)
## upgrade a loaded cluster and its standby, hold the level for HOURS=1, roll back, upgrade and raise (needs the git history)
suite.upgrade-hold = ./internal/test/upgrade -run TestUpgradeHoldRollbackRaise -timeout 0 -args -upgrade.required -upgrade.hold $(HOURS)h
## compare the digests of servers built by this Go and by TOOLCHAIN=go1.27.3, under every protocol
suite.toolchains = ./internal/test/upgrade -run TestToolchainsAgree -timeout 60m -args -upgrade.toolchain '$(TOOLCHAIN)'
## kill the leader ROUNDS=50 times under load
suite.kills = ./internal/test/process -run TestKillLeader -timeout 30m -args -kill.rounds $(ROUNDS)
## check WATCHES=100000 watches while leaders are killed and connections cut
suite.watches = ./internal/test/process -run 'TestWatch|TestGap' -timeout 30m -args -watches.count $(WATCHES)
## run SCHEDULES=1000 random fault schedules
suite.schedules = ./internal/test/checker/workload -run 'TestSchedules$$' -timeout 60m -args -schedules $(SCHEDULES)
## reconnect one client RECONNECTS=10000 times and check for leaks
suite.reconnects = ./server/servertest -run 'TestReconnects$$' -timeout 60m -args -reconnects $(RECONNECTS)
## page through a node with CHILDREN=1000000 children
suite.children = ./server/servertest -run TestLargeParent -timeout 30m -args -children $(CHILDREN)
## import NODES=1000000 nodes from a ZooKeeper under load
suite.imports = ./cmd/coxswain -run TestMoveOfAServiceInUse -timeout 60m -args -import.nodes $(NODES)
## pause a lock holder past its timeout LOCKS=200 times and check the fences
suite.locks = ./recipes -run 'TestLockCheck$$' -timeout 60m -args -locks.cycles $(LOCKS) -locks.waits 1000
## run JOBS=10000 jobs on Python, Node and Go workers through kills and freezes
suite.pool = -tags interop ./internal/test/clients -run TestInteropPool -timeout 60m -args -pool.jobs $(JOBS)
## run the Python and TypeScript clients FOR=10m under mixed faults, on dual-stack names at 80 ms RTT (root)
suite.chaos-clients = -tags interop ./internal/test/clients -run TestMixedChaos -timeout 0 -args -mixed.for $(FOR) -mixed.seed $(SEED)
## check ELECTIONS=200 leader changes of the election recipe under faults
suite.elections = ./recipes -run 'TestElections$$' -timeout 30m -args -elections $(ELECTIONS)
## measure a mirror's lag at 80 ms RTT and 5,000 writes per second for SECONDS=60
suite.mirror-lag = ./internal/standby/mirror -run TestLag -timeout 0 -args -mirror.for $(SECONDS)s
## switch over SWITCHES=20 times under load from every protocol, and as often with the command killed
suite.switch-overs = ./internal/standby/mirror -run TestSwitchesOfProcesses -timeout 0 -args -mirror.switches $(or $(SWITCHES),20) -mirror.seed $(SEED)
## check 10,000 DNS queries per second for SECONDS=60 beside 64 writers
suite.dns = ./internal/ports/nameserver -run 'TestLoad$$' -args -dns.rate 10000 -dns.for $(SECONDS)s
## fill, fail or slow the leader's disk DISKS=50 times (needs root and strace)
suite.disks = ./internal/test/chaos -run 'TestDisk$$' -timeout 2h -args -disk.rounds $(DISKS)
## flood a server with connections, watches and garbage; use an idle machine
suite.storms = ./internal/test/storms -timeout 60m -args -storms.full
## delete 40,000 keys under 150 watchers of all protocols on slow links, in DELETIONS=1 transactions (root)
suite.slow-links = -tags interop -exec 'unshare --net' ./internal/test/storms -run TestSlowLinks -args -storms.full -slowlinks.deletions $(or $(DELETIONS),1)
## simulate power loss at POINTS=4500 moments, and fail each fsync once
suite.power = ./internal/consensus -run 'TestPowerLoss|TestAFailedSync' -timeout 2h -args -power.points $(POINTS) -sync.failures 200
## damage a data file CASES=500 times
suite.corrupt = ./internal/test/storage -timeout 2h -args -corrupt.cases $(CASES)
## compare replicas over OPERATIONS=10000000 commands
suite.determinism = ./internal/core/state -run TestReplicasStayEqual -timeout 2h -args -determinism.operations $(OPERATIONS)
## plant known bugs and require a suite to catch each within five minutes
suite.planted = -tags planted ./internal/test/planted -run TestEveryBugIsCaught -timeout 5h
## require CI's simulation seeds to catch the bug in the diff PATCH=file
suite.planted-patch = -tags planted ./internal/test/planted -run TestPatchIsCaught -timeout 2h -args -planted.patch $(abspath $(PATCH))
## compare REQUESTS=100000 requests from SEED=n and the effects of faults with etcd, and run etcdctl
suite.etcd = -tags interop ./internal/test/etcdpeer -run 'TestInterop|TestFaults' -timeout 0 -args -etcd.requests $(REQUESTS) -etcd.seed $(SEED)
## resume Go, Java and Python watchers after ACQUISITIONS=1000000 locks and a restart (needs Maven and python3)
suite.etcd-idle-watchers = -tags interop ./internal/test/etcdpeer -run TestIdleWatchers -timeout 60m -args -etcd.acquisitions $(ACQUISITIONS)
## run Kafka, Solr, HBase, Storm and Spring through a leader kill and a rolling restart (needs Maven and a KDC)
suite.zookeeper-apps = -tags interop -timeout 30m -run TestApp ./internal/test/dropin

SUITE_NAMES := $(patsubst suite.%,%,$(filter suite.%,$(.VARIABLES)))

suite: $(filter $(SUITE_NAMES),$(NAME)) ## run one long test, such as NAME=chaos; without NAME, list them
ifeq ($(NAME),)
	@awk '/^## / { text = substr($$0, 4) } /^suite\./ { printf "  %-19s %s\n", substr($$1, 7), text }' suites.mk
else ifneq ($(filter-out $(SUITE_NAMES),$(NAME)),)
	@echo 'unknown suite "$(NAME)"; make suite lists the names' >&2; exit 2
endif

# A suite's name is also a target, so make chaos is make suite NAME=chaos.
.PHONY: $(SUITE_NAMES)
$(SUITE_NAMES):
	$(GO) test -vet=off -count=1 -v $(suite.$@)

# In this build the Go scheduler follows the seed. Its first use recompiles the standard library.
simulate: ## simulate RUNS=1000 seeds from SEED=n (0: random), TWICE=20 of them twice; TESTS=TestLog selects
	overlay=$$($(GO) run ./internal/test/support/overlay/make deterministic) && \
	$(TEST) -tags deterministic -overlay "$$overlay" ./internal/test/simulation -run '^($(TESTS))$$' -count=1 -timeout 0 -v \
		-args -simulation.runs $(RUNS) -simulation.seed $(SEED) -simulation.twice $(TWICE) $(FLAGS)

soak: ## run chaos for HOURS=1
	@$(MAKE) --no-print-directory suite NAME=chaos FOR=$(HOURS)h

.PHONY: test-tooz test-clients-long test-clients-load
TOOZ = 'tooz[etcd3gw,ipc,memcached,redis]==9.2.0' testtools==2.9.2 fixtures==4.3.2
bin/_tooz/installed: client/python/pyproject.toml
	python3 -m venv $(@D) && $(@D)/bin/pip install --quiet $(TOOZ) $(PYTHON_DEPENDENCIES) && touch $@

test-tooz: binaries bin/_tooz/installed ## run tooz's lock tests on the Python client
	PYTHONPATH=client/python COXSWAIN_BINARY=bin/coxswain bin/_tooz/bin/python internal/test/clients/testdata/tooz_locks.py

test-clients-long: test-tooz ## run test-tooz, and test-clients with every call interrupted at every step
	EVERY_CALL=1 $(MAKE) --no-print-directory test-clients

test-clients-load: ## run 2,000 watches and 500 waiters on a tenth of a core, silence name servers, and freeze servers behind balancers (needs root, nginx and haproxy)
	PATH="$$PATH:/usr/sbin" $(GO) test -vet=off -tags interop ./internal/test/clients -run 'TestCrowd|TestBalancer' -count=1 -v -timeout 30m

.PHONY: drills
drills: ## run random sequences of the mirror, restore and membership commands, SEEDS=1-72
	$(TEST) ./internal/test/drills -count=1 -timeout 0 $(FLAGS) -args -drills.seeds $(SEEDS)

.PHONY: mirror-kills
mirror-kills: ## check the mirror model, then kill mirrors and both leaders under load, FOR=10m; SEED=n repeats the faults
	$(GO) test ./internal/ports/native -run TestMirrorModel -timeout 0 -args -mirror.seeds 200
	$(GO) test ./internal/standby/mirror -run TestKillsOfProcesses -count=1 -v -timeout 0 -args -mirror.for $(FOR) -mirror.seed $(SEED)

fuzz: ## run every fuzz target for SECONDS=60
	@for p in $$($(GO) list ./...); do for f in $$($(GO) test -list '^Fuzz' $$p | grep '^Fuzz'); do \
		echo "== $$p $$f"; $(GO) test $$p -run '^$$' -fuzz "^$$f$$" -fuzztime $(SECONDS)s || failed="$$failed $$f"; done; done; \
		[ -z "$$failed" ] || { echo "failed:$$failed"; exit 1; }

zookeeper-suites: build ## run ZooKeeper clients' own suites, AGAINST=coxswain or zookeeper; SUITES=kazoo selects
	@cd bench/peers && $(GO) test -c -o ../../bin/go-zookeeper.test github.com/go-zookeeper/zk && $(GO) build -o ../../bin/coxsuites ./suites
	@bin/coxsuites --against $(AGAINST) $(SUITES)

.PHONY: migration-demo migration-test migration-bench
migration-demo: ## replace three ZooKeepers under running clients and hand back (needs zookeeper, libcurator-recipes-java, python3-kazoo, a JDK)
	@$(GO) test -vet=off -tags interop -count=1 -v -run TestInteropMigration ./internal/test/dropin

migration-test: ## run the migration model, 20 switches, kills in every phase, chaos and Kafka (needs root and Maven)
	$(GO) test -vet=off -count=1 -v ./internal/core/migration -run TestModel -schedules 100000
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

bench-peers: build ## compare with ZooKeeper and etcd in PEER_ROUNDS=5 of PEER_DURATION=5s; PEER_ROWS=set-64,mix selects rows
	@cd bench/peers/etcd && $(GO) build -trimpath -o ../../../bin/peers-etcd tool
	@cd bench/peers && $(GO) build -trimpath -o ../../bin/coxpeers .
	@bin/coxpeers --rounds $(PEER_ROUNDS) --duration $(PEER_DURATION) $(if $(PEER_ROWS),--only "$(PEER_ROWS)" --out bin/peers.md --json bin/peers-some.jsonl)

bench-etcd: ## measure the etcd port's memory with many leases and large puts, and the import from etcd
	$(GO) test -tags interop ./internal/test/etcdpeer -run '^$$' -bench . -benchtime 1x -timeout 0

stability: binaries ## measure slow disks and links, COUNT=1 times each; SCENARIO=failover selects (root)
	$(GO) test ./internal/test/chaos -run '^$$' -bench 'Stability/$(SCENARIO)' -benchtime 1x -count $(COUNT) -timeout 0

reach: binaries ## measure cox and lock holders with a silent server or name server; SCENARIO=locks selects (root)
	$(GO) test ./internal/test/chaos -exec 'unshare --net --mount' -run '^$$' -bench 'Reach/$(SCENARIO)' -benchtime 1x -count $(COUNT) -timeout 0

scale: ## report each cost with SIZES=100,1000 participants; SCENARIO=Queue selects, LOAD=10s times the runs on processes
	@cd internal/test/scale && $(GO) test -run 'TestReport/$(SCENARIO)' -timeout 0 -scale.sizes $(SIZES) -scale.for $(LOAD)

bench-clients: ## compare the Python client with kazoo on ZooKeeper (needs zookeeper and python3-kazoo)
	$(GO) test -vet=off -tags interop ./internal/test/clients -run '^$$' -bench Kazoo -benchtime 5x

.PHONY: bench-jobs
BULLMQ = bullmq@6.9.14 ioredis@6.2.0
bench-jobs: binaries clients ## compare the workers' CPU time per job with BullMQ's (needs redis-server); JOBS_FLAGS=--help lists the options
	mkdir -p bin/_bench-jobs && cp bench/jobs/workers/* bin/_bench-jobs
	npm install --silent --no-audit --no-save --prefix bin/_bench-jobs $(BULLMQ) ./bin/_clients/*.tgz
	$(BUILD) -o bin/coxjobs ./bench/jobs
	bin/coxjobs $(JOBS_FLAGS)

.PHONY: bench-workers
bench-workers: ## compare each language's queue worker with a hand-written pool
	$(GO) test -vet=off -tags interop ./internal/test/clients -run '^$$' -bench WorkerAgainstPool -benchtime 5x -timeout 30m

bench-neighbour: ## measure a team's write latency beside a neighbour with many small or large writes in flight
	$(GO) test ./internal/test/process -run '^$$' -bench NoisyNeighbour -benchtime 5x

microbench: ## run the Go benchmarks of the core
	$(GO) test ./znode ./session ./wire ./internal/core/state ./internal/core/watch -run '^$$' -bench . -benchtime 0.3s -benchmem
