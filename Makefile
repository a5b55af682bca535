# "make help" lists the everyday targets. Most of the others are steps of .ci/run.
GO ?= go
# The two test tiers. Each lists its slowest packages first, so that no core idles at the end.
E2E = $(addprefix ./,internal/test/process internal/test/upgrade internal/test/contract \
	internal/test/chaos internal/test/drills deploy internal/test/storms docs internal/test/storage internal/test/golden)
# Its thirty processes race against real expiry dates, so it runs alone, after the rest of E2E.
RENEWAL = ./internal/test/renewal
SLOW = $(addprefix ./,cmd/cox recipes internal/consensus server/servertest client server)
ALL = $(patsubst $(shell $(GO) list -m)%,.%,$(shell $(GO) list -e -find ./...))
IN_PROCESS = $(SLOW) $(filter-out $(SLOW) $(E2E) $(RENEWAL),$(ALL))
# Linking a test that contains the server takes seconds, so make test leaves out what is not shipped.
TOOLS = $(filter-out ./internal/test/support/binaries,$(filter ./bench% ./examples/% ./internal/test/%,$(IN_PROCESS)))
# Binaries and tests share these flags, so that each package is compiled once. Linking without
# symbols saves seconds for each server that a test builds, and makes debug information useless.
SHARED_FLAGS = -trimpath -ldflags=-s -gcflags=all=-dwarf=false
export CGO_ENABLED = 0
export GOFLAGS := $(strip $(SHARED_FLAGS) $(filter-out $(SHARED_FLAGS),$(shell $(GO) env GOFLAGS)))

# Tools are pinned, so that a new release cannot break an old commit.
STATICCHECK = honnef.co/go/tools/cmd/staticcheck@v0.8.2
APIDIFF = golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f
NFPM = github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.2
ACTIONLINT = github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
GOVULNCHECK = golang.org/x/vuln/cmd/govulncheck@v1.11.0
AXE = axe-core@4.14.2
RUFF = ruff==0.17.9
MYPY = mypy==2.5.0
PYTEST = pytest==9.2.0
# TypeDoc needs the JavaScript compiler API of TypeScript 6, which TypeScript 7 replaced.
SITE_TOOLS = minisearch@7.3.1 stemmer@2.0.1 typedoc@0.28.20 typedoc-plugin-markdown@4.14.2 typescript@6.0.3
GEVENT = gevent==26.9.0
FASTAPI = fastapi==0.173.0 uvicorn==1.0.0
# typescript-eslint also needs that API. Type checks use the tsc of client/typescript.
JS_TOOLS = eslint@10.18.0 @eslint/js@10.0.1 typescript-eslint@8.80.0 typescript@6.0.3

# The compiler is about 15% faster with fewer garbage collections. -toolexec keeps the setting from
# the tests and, unlike -exec, leaves the test cache on.
TOOLEXEC = -toolexec='env GOGC=400'
BUILD = $(GO) build $(TOOLEXEC) -ldflags='-s -w'
TEST = $(GO) test $(TOOLEXEC) -vet=off
BINDIR = $(if $(PREFIX),$(DESTDIR)$(PREFIX)/bin,$(or $(shell $(GO) env GOBIN),$(shell $(GO) env GOPATH)/bin))

.PHONY: help run demo test build binaries install clean ci ci-full download lint vulnerabilities cross lint-scripts test-core test-long
.PHONY: test-model race race-short race-some upgrade-latest test-guarantees test-interfaces
.PHONY: clients test-clients test-tooz test-clients-long test-e2e test-system test-peers test-deploy-files interop console-test compatible
.PHONY: precompile precompile-releases precompile-etcd precompile-race kubernetes release version tag

help:
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-9s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

run: binaries ## start a server on loopback and open the shell (make run < FILE runs a script)
	@bin/coxdemo run

demo: binaries ## tour a three-server cluster, kill its leader under load, and keep it up until Ctrl-C
	@bin/coxdemo tour

test: ## run the short unit and in-process tests, or those of PACKAGES=./znode
	@echo "one line per package; the first build takes a few minutes" >&2
	@$(TEST) -short -p 4 $(or $(PACKAGES),$(filter-out $(TOOLS),$(IN_PROCESS)))

test-e2e: ## run the tests that drive the binaries; some need root or the git history
	$(TEST) -p 3 -timeout 20m $(or $(PACKAGES),$(E2E))
	$(if $(PACKAGES),,$(TEST) $(RENEWAL))

build: binaries ## build all binaries into bin/
	@$(BUILD) -o bin/coxbench ./bench

binaries:
	@[ -x bin/coxdemo ] || echo "building the server and the shell; the first build takes a few minutes" >&2
	@$(BUILD) -v -o bin/ ./cmd/coxswain ./cmd/cox ./cmd/coxdemo

install: binaries ## install coxswain and cox where go install would, or under PREFIX=/usr/local
	@mkdir -p "$(BINDIR)" && install bin/coxswain bin/cox "$(BINDIR)" && echo "installed coxswain and cox in $(BINDIR)"

clean: ## remove bin/ and dist/
	rm -rf bin dist

ci: ## run the checks that every change must pass, installing what they need
	.ci/run

ci-full: ## run those and all slower checks
	.ci/run full

# Directories with a go.mod and Go code of their own.
MODULES = bench/peers internal/ports/console/browser deploy/validate

# Fetches what CI's offline steps need, and compiles no Go code.
download: bin/_js/installed bin/python/bin/pytest client/typescript/node_modules clients
	for module in . $(MODULES); do $(GO) -C $$module mod download || exit 1; done
	for tool in $(STATICCHECK) $(ACTIONLINT); do \
		$(GO) install -n $$tool 2>bin/download.log || { cat bin/download.log; exit 1; }; done

TAGS = interop,spin,planted,deterministic,engines,reference,site

lint: ## gofmt, go vet and staticcheck
	@test -z "$$(gofmt -l .)" || { gofmt -l .; echo "not gofmt-ed"; exit 1; }
	GOBIN=$(CURDIR)/bin $(GO) install $(STATICCHECK)
	for module in . $(MODULES); do \
		(cd $$module && $(GO) vet -tags $(TAGS) ./... && $(CURDIR)/bin/staticcheck -tags $(TAGS) ./...) || exit 1; done

# Reports known vulnerabilities in code that the programs call (needs a module proxy).
vulnerabilities:
	@GOVULNCHECK=$(GOVULNCHECK) deploy/vulnerabilities

# Builds the client and the shell for other systems.
cross:
	for target in linux/386 windows/amd64; do \
		GOOS=$${target%/*} GOARCH=$${target#*/} $(GO) build -gcflags='all=-N -l' ./cmd/cox ./client ./client/admin || exit 1; done

PYTHON_SOURCES = $$(git ls-files '*/interop/*.py' 'bench/*.py' 'deploy/*.py' 'docs/site/*.py' 'examples/*.py' 'internal/ports/console/*.py' 'internal/test/clients/*.py' 'internal/test/contract/*.py' 'internal/test/engines/*.py' 'internal/test/renewal/*.py')
# JavaScript files opt in with a @ts-check comment.
JS_SOURCES = $$(git grep -l '^// @ts-check' -- '*.js' '*.mjs') $$(git ls-files 'examples/*.mts')

PYTHON_DEPENDENCIES = h2==4.4.1 aiohappyeyeballs==2.7.1
bin/python/bin/pytest: client/python/pyproject.toml Makefile
	python3 -m venv bin/python && bin/python/bin/pip install --quiet $(RUFF) $(MYPY) $(PYTEST) $(GEVENT) $(FASTAPI) $(PYTHON_DEPENDENCIES) && touch $@
client/typescript/node_modules: client/typescript/package.json
	cd $(@D) && npm install --silent --ignore-scripts --no-audit --no-package-lock && touch node_modules
bin/_js/installed: Makefile
	npm install --silent --ignore-scripts --no-audit --prefix $(@D) $(JS_TOOLS) && touch $@

# Lints and type-checks workflows and shell, Java, Python, JavaScript and TypeScript sources.
lint-scripts: clients bin/python/bin/pytest bin/_js/installed client/typescript/node_modules
	$(GO) run $(ACTIONLINT) .github/workflows/*.yml
	shellcheck .ci/run deploy/clients deploy/licenses deploy/manual deploy/release deploy/vulnerabilities deploy/debian/p* internal/test/contract/programs/*.sh internal/test/engines/*.sh internal/test/engines/testdata/*.sh
	javac -Xlint:all,-path -Werror -d bin/java -cp /usr/share/java/curator-recipes.jar:/usr/share/java/zookeeper.jar $$(git ls-files '*/interop/*.java')
	bin/python/bin/ruff check --no-cache $(PYTHON_SOURCES) client/python
	MYPYPATH=client/python bin/python/bin/mypy --cache-dir /dev/null --strict --ignore-missing-imports $(PYTHON_SOURCES)
	cd client/python && ../../bin/python/bin/mypy --cache-dir /dev/null coxswain tests
	NODE_PATH=bin/_js/node_modules bin/_js/node_modules/.bin/eslint $(JS_SOURCES) client/typescript/src client/typescript/test
	@# Scripts are checked against the installed package. make test-clients type-checks its own sources.
	echo '{"compilerOptions": {"paths": {"coxswain": ["./node_modules/coxswain/dist/index.d.ts"]}},' \
		"\"files\": [$$(printf '"../../%s",' $(JS_SOURCES))]}" >bin/_clients/tsconfig.json
	client/typescript/node_modules/.bin/tsc -p bin/_clients --noEmit --allowJs --strict --skipLibCheck --target es2025 --module preserve \
		--typeRoots client/typescript/node_modules/@types --types node

# Builds the Python and TypeScript packages, and installs them under bin/ (needs python3 and npm).
clients: bin/_clients/installed
bin/_clients/installed: deploy/clients $(wildcard client/python/*.* client/python/coxswain/*.* client/typescript/*.* client/typescript/src/*)
	rm -rf $(@D) && mkdir -p $(@D) && deploy/clients $(@D)
	python3 -m venv $(@D)/python && $(@D)/python/bin/pip install --quiet --disable-pip-version-check $(@D)/*.whl
	npm install --silent --no-audit --prefix $(@D) ./$(@D)/*.tgz
	touch $@

test-clients: export PATH := $(CURDIR)/bin:$(PATH)
# Runs the Python and TypeScript packages' own tests.
test-clients: binaries bin/python/bin/pytest client/typescript/node_modules
	cd client/python && ../../bin/python/bin/pytest --quiet -p no:cacheprovider
	cd client/typescript && npm test --silent
	$(GO) test -vet=off -tags interop ./internal/test/clients -run TestEnvironment

TOOZ = 'tooz[etcd3gw,ipc,memcached,redis]==9.2.0' testtools==2.9.2 fixtures==4.3.2
bin/_tooz/installed: client/python/pyproject.toml
	python3 -m venv $(@D) && $(@D)/bin/pip install --quiet $(TOOZ) $(PYTHON_DEPENDENCIES) && touch $@

# Runs tooz's lock tests on the Python client.
test-tooz: binaries bin/_tooz/installed
	PYTHONPATH=client/python COXSWAIN_BINARY=bin/coxswain bin/_tooz/bin/python internal/test/clients/testdata/tooz_locks.py

# Also runs test-clients with every call interrupted at every step.
test-clients-long: test-tooz
	EVERY_CALL=1 $(MAKE) --no-print-directory test-clients

# These packages have single-threaded models that take ten times as long under the race detector.
CORE = $(addprefix ./,znode session wire internal/core/state internal/core/watch client/internal/session)
# gcc is faster without optimization. Password hashing takes three times as long if its primitives
# are instrumented. Without instrumentation they would use size-specialized allocators, which hide
# allocations from the race detector and so cause false reports.
RACE_GO = CGO_ENABLED=1 CGO_CFLAGS=-O0 GOEXPERIMENT=nosizespecializedmalloc $(GO)
RACE = $(TOOLEXEC) -race -gcflags='crypto/internal/fips140/...=-dwarf=false -race=false' \
	-gcflags='golang.org/x/crypto/argon2=-dwarf=false -race=false'
# A race-enabled process otherwise sleeps for a second before it exits.
RACE_TEST = GORACE=atexit_sleep_ms=0 $(RACE_GO) test $(RACE) -vet=off

# Runs the full in-process tests and the contract suite's servers under the race detector (needs
# gcc).
race:
	@# The parallel tests of recipes use every core, so other packages would only eat into its timeout.
	$(RACE_TEST) -timeout 40m ./recipes
	@# The shell's tests have real deadlines, and their servers share one process.
	$(RACE_TEST) -timeout 40m ./cmd/cox
	@$(RACE_TEST) -p 4 -timeout 40m $(filter-out $(CORE) ./recipes ./cmd/cox,$(IN_PROCESS))
	SLOW=1 $(RACE_TEST) -p 3 -short $(CORE)
	$(RACE_GO) build $(RACE) -o bin/race/ ./cmd/coxswain
	$(BUILD) -o bin/race/ ./cmd/cox
	@# The suite kills its servers, so their exit status cannot report a race.
	rm -f bin/race/report.*
	GORACE=log_path=$(CURDIR)/bin/race/report $(TEST) -short -skip TestClients ./internal/test/contract -args -contract.bin $(CURDIR)/bin/race
	@! grep -rh --include='report.*' '' bin/race

# The packages in which goroutines share the most state. make race covers all others.
CONCURRENT = $(addprefix ./,internal/consensus server client internal/consensus/transport \
	server/internal/proposer server/internal/tenant server/internal/lease server/internal/treeloader internal/service/budget)

# Runs the short tests of the concurrent packages under the race detector.
race-short:
	$(RACE_TEST) -p 4 -short $(CONCURRENT)

# Runs the tests of PACKAGES that match RUN under the race detector.
race-some:
	$(RACE_TEST) -p 4 -timeout 40m -run '$(RUN)' $(FLAGS) $(PACKAGES)

# Runs the full tests of both tiers, or of PACKAGES, without the race detector.
test-long:
	$(TEST) -timeout 20m $(or $(PACKAGES),./...)

# Runs the short contract suite, with the scenarios of every client, and a few simulation seeds.
test-guarantees: clients
	$(TEST) -short ./internal/test/contract
	@$(MAKE) --no-print-directory simulate TESTS='Test(Log|Histories|CatchUp|Standby|Expiry|HalfFailures|LargeWrites)' RUNS=6 SEED=1 TWICE=0

# Runs the contract suite, the recorded interfaces of the releases and the shell's full tests.
test-interfaces:
	$(TEST) -p 3 ./internal/test/contract ./cmd/cox ./internal/test/golden

# Runs the full models of the deterministic core, and the other tests that make race shortens.
test-core:
	@$(MAKE) --no-print-directory test-long PACKAGES='$(CORE)'
	$(TEST) -run 'TestEveryCall(HonoursItsContext|IsFlat)' ./recipes

# Checks the Spin models of offers and uploads, and that they need each rule (needs spin and gcc).
test-model:
	$(TEST) -tags spin -timeout 30m -v -run '^TestModel(IsSafe|NeedsEachRule)$$' ./internal/consensus/internal/offers ./internal/core/state

# Runs test-e2e with the tests and their Go clients under the race detector (needs gcc).
test-system:
	$(RACE_TEST) -exec 'env -u GOEXPERIMENT CGO_ENABLED=0' -p 3 -timeout 20m $(or $(PACKAGES),$(E2E))
	$(if $(PACKAGES),,$(RACE_TEST) -exec 'env -u GOEXPERIMENT CGO_ENABLED=0' $(RENEWAL))

# Runs the short tests of bench/peers.
test-peers:
	cd bench/peers && $(TEST) -short ./...

# Validates deploy/ with the code of Docker, Kubernetes and Prometheus (needs helm).
test-deploy-files:
	cd deploy/validate && $(TEST) ./...

# Tests on the wall clock must not compete with a compiler, so the full tier builds for them first.
COMPILE = -export -deps -f '{{""}}'
precompile: precompile-releases precompile-etcd precompile-race

precompile-etcd:
	cd bench/peers/etcd && $(GO) list $(TOOLEXEC) $(COMPILE) tool

precompile-race:
	@$(RACE_GO) list $(RACE) $(COMPILE) -test $(E2E)

# On a new machine, building the releases would use about half of the upgrade tests' deadline.
precompile-releases:
	$(TEST) ./internal/test/upgrade -count=1 -timeout 0 -run TestReleasesBuild

# Tests against other projects' programs; .ci/run lists the Debian packages.
interop: clients bin/python/bin/pytest
	$(TEST) -p 4 -timeout 20m -tags interop -run TestInterop $$(git grep -l '^//go:build interop' -- '*_test.go' | sed 's|^|./|; s|/[^/]*$$||' | sort -u)

# Tests the console in a browser (needs chromium, libnss3-tools, openssl, python3 and npm).
console-test: clients
	@mkdir -p bin && { [ -f bin/axe.min.js ] || { npm pack --silent --pack-destination bin $(AXE) >/dev/null && tar -xzf bin/axe-core-*.tgz -C bin --strip-components 1 package/axe.min.js; }; }
	cd internal/ports/console/browser && AXE=$(CURDIR)/bin/axe.min.js $(TEST) -parallel 4 .

bin/_site/installed: docs/site/requirements.txt Makefile
	python3 -m venv $(@D)/python && $(@D)/python/bin/pip install --quiet --disable-pip-version-check --requirement $<
	npm install --silent --ignore-scripts --no-audit --prefix $(@D) $(SITE_TOOLS) && touch $@

.PHONY: site site-test
site: bin/_site/installed client/typescript/node_modules ## build the manual and the references as a static site in bin/site (needs python3 and npm)
	GO=$(GO) bin/_site/python/bin/python docs/site/build.py

# Tests the site's links, layout and search in a browser (needs chromium).
site-test: site
	cd internal/ports/console/browser && $(TEST) -tags site -count=1 -run TestSite .

# Runs only the rolling upgrade from the latest release, and checks that the version has risen.
upgrade-latest:
	$(TEST) ./internal/test/upgrade -run 'TestChangedPackages|TestRollingUpgrade$$' -args -upgrade.required

compatible: ## check the packages for applications against the latest release, and list their new names (needs the git history)
	$(TEST) ./internal/test/compatible -count=1 -v -timeout 30m -args -apidiff $(APIDIFF) -upgrade.required

# Generates deploy/kubernetes.yaml from deploy/chart (needs helm).
kubernetes:
	@manifest=$$(helm template coxswain deploy/chart) && \
		printf '# Generated from deploy/chart by make kubernetes. See docs/kubernetes.md#without-helm.\n%s\n' "$$manifest" >deploy/kubernetes.yaml

release: ## build archives, Debian packages, wheels, npm packages and SHA256SUMS into dist/
	@NFPM=$(NFPM) GOVULNCHECK=$(GOVULNCHECK) deploy/release

VERSION_FILE = internal/base/buildinfo/version.txt
# pip, npm and Helm install straight from the repository, so their manifests need a copy.
MANIFESTS = client/python/pyproject.toml client/typescript/package.json deploy/chart/Chart.yaml
# Sets the version of the binaries, packages and chart to VERSION=v1.2.3.
version:
	@echo "$(VERSION)" | grep -Eq '^v[0-9]+\.[0-9]+\.[0-9]+' || { echo "want VERSION=v1.2.3"; exit 2; }
	@echo $(VERSION:v%=%) >$(VERSION_FILE)
	@sed -i -E 's/^(version = "|  "version": "|version: )[^"]*/\1$(VERSION:v%=%)/' $(MANIFESTS)

# Commits and tags VERSION=v1.2.3. Then run git push --follow-tags.
tag: version
	git commit --quiet --allow-empty --message "Release $(VERSION)" $(VERSION_FILE) $(MANIFESTS)
	git tag --annotate --message "coxswain $(VERSION)" $(VERSION)

include suites.mk
