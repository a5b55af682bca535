# The long fault suites and benchmarks. make suite lists them, and each name is also a target.
#
# A suite is a description, followed by the arguments of go test or by a rule. FLAGS comes last, so
# it overrides any size: make kills FLAGS=-kill.rounds=200.
FLAGS ?=
FOR ?= 10m
SEED ?= 0
SEEDS ?= 1-72
TESTS ?= .*

##@ Faults

## simulate RUNS=1000 seeds from SEED=n (0: random), TWICE=20 of them twice; TESTS=TestLog selects
simulate:
	@# In this build the Go scheduler follows the seed. Its first use recompiles the standard library.
	overlay=$$($(GO) run ./internal/test/support/overlay/make deterministic) && \
	$(TEST) -tags deterministic -overlay "$$overlay" ./internal/test/simulation -run '^($(TESTS))$$' -count=1 -timeout 0 -v \
		-simulation.runs=$(or $(RUNS),1000) -simulation.seed=$(SEED) -simulation.twice=$(or $(TWICE),20) $(FLAGS)
## run servers in namespaces under random faults, FOR=10m; SEED=n repeats a run (root)
suite.chaos = ./internal/test/chaos -run 'TestChaos$$' -timeout 0 -chaos.for=$(FOR) -chaos.seed=$(SEED)
## raise the feature level of upgraded clusters under chaos, FOR=10m (needs root and the git history)
suite.chaos-raise = ./internal/test/chaos -run 'TestRaise$$' -timeout 0 -upgrade.required -chaos.for=$(FOR) -chaos.seed=$(SEED)
## run chaos on a secured cluster, with every protocol and membership changes
suite.chaos-mixed = ./internal/test/chaos -run 'TestMixedProtocols$$' -timeout 0 -chaos.for=$(FOR) -chaos.seed=$(SEED)
## run chaos on servers at their memory limit, with Java sessions (needs Java and libzookeeper-java)
suite.chaos-memory = ./internal/test/chaos -run 'AtMemoryLimit$$' -timeout 0 -chaos.for=$(FOR) -chaos.seed=$(SEED)
## kill the leader 50 times under load
suite.kills = ./internal/test/process -run TestKillLeader -timeout 30m -kill.rounds=50
## check 100,000 watches while leaders are killed and connections cut
suite.watches = ./internal/test/process -run 'TestWatch|TestGap' -timeout 30m -watches.count=100000
## run 1,000 random fault schedules
suite.schedules = ./internal/test/checker/workload -run 'TestSchedules$$' -timeout 60m -schedules=1000
## reconnect one client 10,000 times and check for leaks
suite.reconnects = ./server/servertest -run 'TestReconnects$$' -timeout 60m -reconnects=10000
## page through a node with 1,000,000 children
suite.children = ./server/servertest -run TestLargeParent -timeout 30m -children=1000000
## pause a lock holder past its timeout 200 times and check the fences
suite.locks = ./recipes -run 'TestLockCheck$$' -timeout 60m -locks.cycles=200 -locks.waits=1000
## check 200 leader changes of the election recipe under faults
suite.elections = ./recipes -run 'TestElections$$' -timeout 30m -elections=200
## check 10,000 DNS queries per second for a minute beside 64 writers
suite.dns = ./internal/ports/nameserver -run 'TestLoad$$' -dns.rate=10000 -dns.for=60s
## fill, fail or slow the leader's disk 50 times (needs root and strace)
suite.disks = ./internal/test/chaos -run 'TestDisk$$' -timeout 2h -disk.rounds=50
## flood a server with connections, watches and garbage; use an idle machine
suite.storms = ./internal/test/storms -timeout 60m -storms.full
## delete 40,000 keys under 150 watchers of all protocols on slow links (root)
suite.slow-links = -tags interop -exec 'unshare --net' ./internal/test/storms -run TestSlowLinks -storms.full -slowlinks.deletions=1
## simulate power loss at 4,500 moments, and fail each fsync once
suite.power = ./internal/consensus -run 'TestPowerLoss|TestAFailedSync' -timeout 2h -power.points=4500 -sync.failures=200
## damage a data file 500 times
suite.corrupt = ./internal/test/storage -timeout 2h -corrupt.cases=500
## compare replicas over 10,000,000 commands
suite.determinism = ./internal/core/state -run TestReplicasStayEqual -timeout 2h -determinism.operations=10000000

##@ Upgrades and recovery

## open the data of each release, and roll the latest one forward and back (needs the git history)
suite.upgrade = ./internal/test/upgrade -timeout 20m -upgrade.required
## compare 10 workloads at the memory limit with the latest release (needs the git history)
suite.memory-upgrade = ./internal/test/upgrade -run TestMemoryServes -timeout 0 -upgrade.required -upgrade.memory-seeds=0-9
## compare applications in SEEDS=1-72 with the latest release (needs root, haproxy, python3, npm and the git history)
suite.releases = ./internal/test/upgrade -run TestServesWhatReleasesServed -timeout 0 -upgrade.required -upgrade.seeds=$(SEEDS)
## run the fixed workloads that earlier changes have broken (needs an idle machine)
suite.workloads = ./internal/test/upgrade -run TestWorkload -timeout 20m -upgrade.workloads
## upgrade a loaded cluster and its standby, hold the level for an hour, roll back, upgrade and raise (needs the git history)
suite.upgrade-hold = ./internal/test/upgrade -run TestUpgradeHoldRollbackRaise -timeout 0 -upgrade.required -upgrade.hold=1h
## compare the digests of servers built by this Go and by TOOLCHAIN=go1.27.3, under every protocol
suite.toolchains = ./internal/test/upgrade -run TestToolchainsAgree -timeout 60m -upgrade.toolchain='$(or $(TOOLCHAIN),go1.27.3)'
## run random sequences of the mirror, restore and membership commands, SEEDS=1-72
suite.drills = ./internal/test/drills -timeout 0 -drills.seeds=$(SEEDS)
## check 200 seeds of the mirror's model
suite.mirror-model = ./internal/ports/native -run TestMirrorModel -timeout 0 -mirror.seeds=200
## kill mirrors and both leaders under load, FOR=10m; SEED=n repeats the faults
suite.mirror-kills = ./internal/standby/mirror -run TestKillsOfProcesses -timeout 0 -mirror.for=$(FOR) -mirror.seed=$(SEED)
## switch over 20 times under load from every protocol, and as often with the command killed
suite.switch-overs = ./internal/standby/mirror -run TestSwitchesOfProcesses -timeout 0 -mirror.switches=20 -mirror.seed=$(SEED)

##@ Python and TypeScript

## run 10,000 jobs on Python, Node and Go workers through kills and freezes
suite.pool = -tags interop ./internal/test/clients -run TestInteropPool -timeout 60m -pool.jobs=10000
## run the clients FOR=10m under mixed faults, on dual-stack names at 80 ms RTT (root)
suite.chaos-clients = -tags interop ./internal/test/clients -run TestMixedChaos -timeout 0 -mixed.for=$(FOR) -mixed.seed=$(SEED)
## run 2,000 watches on a tenth of a core, silence name servers, and freeze servers behind balancers (needs root, nginx and haproxy)
suite.clients-load = -tags interop ./internal/test/clients -run 'TestCrowd|TestBalancer' -timeout 30m

##@ Other projects

## compare 100,000 requests from SEED=n and the effects of faults with etcd, and run etcdctl
suite.etcd = -tags interop ./internal/test/etcdpeer -run 'TestInterop|TestFaults' -timeout 0 -etcd.requests=100000 -etcd.seed=$(SEED)
## resume Go, Java and Python watchers after 1,000,000 etcd locks and a restart (needs Maven and python3)
suite.etcd-idle-watchers = -tags interop ./internal/test/etcdpeer -run TestIdleWatchers -timeout 60m -etcd.acquisitions=1000000
## import 1,000,000 nodes from a ZooKeeper under load
suite.imports = ./cmd/coxswain -run TestMoveOfAServiceInUse -timeout 60m -import.nodes=1000000
## run Kafka, Solr, HBase, Storm and Spring through a leader kill and a rolling restart (needs Maven and a KDC)
suite.zookeeper-apps = -tags interop ./internal/test/dropin -run TestApp -timeout 30m
## run ZooKeeper clients' own suites, AGAINST=coxswain or zookeeper; SUITES=kazoo selects
zookeeper-suites: build
	@cd bench/peers && $(GO) test -c -o ../../bin/go-zookeeper.test github.com/go-zookeeper/zk && $(GO) build -o ../../bin/coxsuites ./suites
	@bin/coxsuites --against $(or $(AGAINST),coxswain) $(SUITES)
## replace three ZooKeepers under running clients and hand back (needs zookeeper, libcurator-recipes-java, python3-kazoo, a JDK)
suite.migration-demo = -tags interop ./internal/test/dropin -run TestInteropMigration
## check 100,000 schedules of the migration's model
suite.migration-model = ./internal/core/migration -run TestModel -schedules=100000
## migrate with 20 switches, kills in every phase, chaos and Kafka (needs root and Maven)
suite.migration = -tags interop ./internal/test/dropin -run TestMigration -timeout 60m
## fire each queue alert in Prometheus, on the manual's secured cluster; takes 8 minutes (needs root and prometheus)
alerts: binaries
	unshare --net bash deploy/testdata/alerts.sh
## run the image, the chart and the Debian package on real engines, and Kubernetes on coxswain; TESTS=TestDocker selects (root)
suite.test-engines = -tags engines ./internal/test/engines -run '^($(TESTS))$$' -timeout 2h
## run the Kubernetes API server's storage tests on the etcd port, and lint their module; TESTS=List selects
test-apiserver:
	cd internal/test/apiserver && $(TEST) -count=1 -timeout 20m -v -run 'TestStorage/^($(TESTS))$$' . $(FLAGS)
	@# make lint leaves this module out, because Kubernetes takes minutes to compile.
	GOBIN=$(CURDIR)/bin $(GO) install $(STATICCHECK)
	cd internal/test/apiserver && $(GO) vet . && $(CURDIR)/bin/staticcheck .

##@ Tests of the tests

## run make test RUNS=10 times without the test cache, to find flaky tests
repeat:
	for run in $$(seq $(or $(RUNS),10)); do GOFLAGS="$$GOFLAGS -count=1" $(MAKE) --no-print-directory test || exit 1; done
## run every fuzz target for SECONDS=60
fuzz:
	@for p in $$($(GO) list ./...); do for f in $$($(GO) test -list '^Fuzz' $$p | grep '^Fuzz'); do \
		echo "== $$p $$f"; $(GO) test $$p -run '^$$' -fuzz "^$$f$$" -fuzztime $(or $(SECONDS),60)s || failed="$$failed $$f"; done; done; \
		[ -z "$$failed" ] || { echo "failed:$$failed"; exit 1; }
## plant known bugs and require a suite to catch each within five minutes
suite.planted = -tags planted ./internal/test/planted -run TestEveryBugIsCaught -timeout 5h
## require CI's simulation seeds to catch the bug in the diff PATCH=file
suite.planted-patch = -tags planted ./internal/test/planted -run TestPatchIsCaught -timeout 2h -planted.patch=$(abspath $(PATCH))

##@ Benchmarks

## measure three servers on loopback
bench: build
	@bin/coxbench --local 3 $(FLAGS)
## compare with ZooKeeper and etcd in PEER_ROUNDS=5 of PEER_DURATION=3s; PEER_ROWS=set-64,mix selects rows
bench-peers: build peer-binaries
	@bin/coxpeers --rounds $(or $(PEER_ROUNDS),5) --duration $(or $(PEER_DURATION),3s) \
		$(if $(PEER_ROWS),--only "$(PEER_ROWS)" --out bin/peers.md --json bin/peers-some.jsonl)
BULLMQ = bullmq@6.9.14 ioredis@6.2.0
## compare each client with its peer's own; CELLS='asyncio/get,*/add' selects (needs zookeeper, redis-server and etcd-client)
bench-grid: binaries clients peer-binaries bin/_bench-grid/installed
	@bin/coxpeers grid --only '$(CELLS)' $(FLAGS)
## compare the workers' CPU time per job with BullMQ's (needs redis-server); FLAGS=--help lists the options
bench-jobs: binaries clients
	mkdir -p bin/_bench-jobs && cp bench/jobs/workers/* bin/_bench-jobs
	npm install --silent --no-audit --no-save --prefix bin/_bench-jobs $(BULLMQ) ./bin/_clients/*.tgz
	$(BUILD) -o bin/coxjobs ./bench/jobs
	bin/coxjobs $(FLAGS)
## measure the etcd port's memory with many leases and large puts, and the import from etcd
suite.bench-etcd = -tags interop ./internal/test/etcdpeer -run '^$$' -bench . -benchtime 1x -timeout 0
## compare each language's queue worker with a hand-written pool
suite.bench-workers = -tags interop ./internal/test/clients -run '^$$' -bench WorkerAgainstPool -benchtime 5x -timeout 30m
## measure a team's write latency beside a neighbour with many small or large writes in flight
suite.bench-neighbour = ./internal/test/process -run '^$$' -bench NoisyNeighbour -benchtime 5x
## measure a switch and a hand-back of 1,000,000 nodes beside a ZooKeeper election
suite.migration-bench = -tags interop ./internal/test/dropin -run '^$$' -bench Migration -benchtime 3x -timeout 30m
## measure a mirror's lag at 80 ms RTT and 5,000 writes per second for a minute
suite.mirror-lag = ./internal/standby/mirror -run TestLag -timeout 0 -mirror.for=60s
## measure slow disks and links; TESTS=failover selects (root)
suite.stability = ./internal/test/chaos -run '^$$' -bench 'Stability/$(TESTS)' -benchtime 1x -timeout 0
## measure cox and lock holders with a silent server or name server; TESTS=locks selects (root)
suite.reach = -exec 'unshare --net --mount' ./internal/test/chaos -run '^$$' -bench 'Reach/$(TESTS)' -benchtime 1x -timeout 0
## report each recipe's costs with 100 and 1,000 participants; TESTS=Queue selects
suite.scale = ./internal/test/scale -run 'TestReport/$(TESTS)' -timeout 0 -scale.sizes=100,1000
## run the Go benchmarks of the core
suite.microbench = ./znode ./session ./wire ./internal/core/state ./internal/core/watch -run '^$$' -bench . -benchtime 0.3s -benchmem

peer-binaries:
	@cd bench/peers/etcd && $(BUILD) -o ../../../bin/peers-etcd tool
	@cd bench/peers && $(BUILD) -o ../../bin/coxpeers .
bin/_bench-grid/installed: suites.mk
	@python3 -m venv $(@D)/python && $(@D)/python/bin/pip install --quiet --disable-pip-version-check kazoo==2.11.0
	@npm install --silent --ignore-scripts --no-audit --prefix $(@D) $(BULLMQ) etcd3@1.1.2 && touch $@

upgrade: precompile-releases
stability reach: binaries
clients-load: export PATH := $(PATH):/usr/sbin

GO_SUITES := $(patsubst suite.%,%,$(filter suite.%,$(.VARIABLES)))
ALL_SUITES = $(GO_SUITES) simulate alerts zookeeper-suites test-apiserver repeat fuzz bench bench-peers bench-grid bench-jobs
.PHONY: suite peer-binaries $(ALL_SUITES)

$(GO_SUITES):
	$(GO) test -vet=off -count=1 -v $(suite.$@) $(FLAGS)

suite: $(filter $(ALL_SUITES),$(NAME)) ## run a long test or a benchmark, such as NAME=chaos; without NAME, list them
ifeq ($(NAME),)
	@awk '/^##@/ { printf "\n%s\n", substr($$0, 5) } text { gsub(/^suite\.|:$$/, "", $$1); printf "  %-19s %s\n", $$1, text } \
		{ text = /^## / ? substr($$0, 4) : "" }' suites.mk
else ifneq ($(filter-out $(ALL_SUITES),$(NAME)),)
	@echo 'unknown suite "$(NAME)"; make suite lists the names' >&2; exit 2
endif
