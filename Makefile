# Chronik: build, run, test. `make help` lists the first targets that a contributor needs, and CONTRIBUTING.md the others.
GO      ?= go
BIN     := bin/chronik
VERSION := $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
LDFLAGS := -s -w -X main.version=$(VERSION)
FUZZTIME ?= 10s
VARIANTS ?= 30000
FAILOVERS ?= 100
OTHER_FAULTS ?= $(FAILOVERS)
CYCLES  ?= 1000
CLUSTERS ?= 1
SEEDS   ?= 10000
PREVIOUS ?= $(CURDIR)/.cache/48af009f/chronik

# Every build but the race detector's has the same flags, so that build, lint, the tests and dist share one cache. The linker
# drops the debug information anyway, and generating it takes a sixth of the compile time.
FLAGS := -trimpath -gcflags=all=-dwarf=false
export CGO_ENABLED := 0
export GOFLAGS := $(filter-out $(FLAGS),$(shell $(GO) env GOFLAGS)) $(FLAGS)

# Vetting is left to lint, which does it once. .ci/run sets RECORD, to find the tests that were only skipped.
TEST = $(RECORD) $(GO) test -vet=off
# SUITE runs tests of real nodes, with the binary that build has made. They share the cores, so one package at a time.
SUITE = CHRONIK_BIN=$${CHRONIK_BIN:-$(CURDIR)/$(BIN)} $(TEST) -count=1 -p 1 -timeout 25m
UNITS = $$($(GO) list ./... | grep -v -e /integration -e /bench)

# The race detector makes tests several times as long. It skips the SEQUENTIAL packages, which have no goroutines (lint
# checks that), and the LONG tests, whose shorter siblings it runs. test-long runs those without it. The one shared
# table in those packages, index/mapping/intern.go, is covered by the tests of the packages that index.
# repocheck tests no product code, so the race detector skips it too.
SEQUENTIAL := index/dsl index/exec index/mapping partition/core partition/txn/sim
RACED = $$($(GO) list ./... | grep -v -e /integration -e /bench -e /repocheck $(SEQUENTIAL:%=-e %$$))
LONG := TestVirtual(Random|Retention|Restarts|Stall|Blackout|Return|Ready|RecoveryByHand|PowerModeOS|IdleCluster|Uptime)
LONG := $(LONG)|TestCleaner(Crash|AgainstModel)|TestCrashOfTheJournal|TestBombsStayInTheirCap|TestWorstRequestsStayWithinTheBudget
LONG := $(LONG)|TestEveryBitOfASegmentFlipped|TestLargestNumbersAnywhereInASegment
LONG := $(LONG)|TestLargestObjectsSurviveASnapshot|TestSnapshotWithAGroupOfOver256MiBOpens|TestWorstHTTPRequests
LONG := $(LONG)|TestVirtualDeletionRemovesTheBytes|TestMirrorStaysBounded|TestCompatible.*SchemasReadTheData
# `make test` leaves the LONG tests to test-long, and these to test-race.
SLOW := TestVirtual(ClientsLeaveAPartitionedBroker|LookupsAroundAPartition|InterruptedBootstrap|PartLost|SharedQuota)
SLOW := $(SLOW)|TestATenantCannotFillTheDiskWithMetadata

AREAS := test-replication test-clients test-search test-console test-deploy test-bench
# What CI leaves out, apart from the benchmarks. The first group has larger sizes of tests that CI runs.
RELEASE := sim virtual week corruption chaos exactly-once security-matrix examples schema-test mirror-test queue-test
RELEASE += fuzz drills differential shippers bucket-test store-upgrade-test compose-test testcontainers dist-test kube-test
RELEASE += upgrade-test scale-test
# CHRONIK_FULL turns on the tests and sizes that are too slow for CI.
FULL := chaos exactly-once security-matrix examples schema-test mirror-test queue-test drills differential shippers bucket-test scale-test
$(FULL) bench-console bench-tier bench-stalls bench-alerts: export CHRONIK_FULL = 1

# The same random numbers every time, so that only a change turns a run red. For others: make test CHRONIK_SEED=$RANDOM
test test-all test-race $(AREAS): export CHRONIK_SEED ?= 1
test test-all test-race $(AREAS): export RAPID_SEED = $(CHRONIK_SEED)

.PHONY: help build run cluster demo compose-test lint integration benchmarks clients sim mutants fuzz fuzz-seeded chaos drills exactly-once security-matrix virtual bench bench-quick bench-security failover-bench bench-search image tools clean
.PHONY: test test-short test-all test-race test-long test-background test-modules lint-scripts $(AREAS)

help: # List the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  %-17s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)
	@echo 'CONTRIBUTING.md lists the targets for each area.'

# Fewer garbage collections save the compiler a seventh of its time.
build: ## Build bin/chronik, static
	GOGC=400 GOMEMLIMIT=1GiB $(GO) build -ldflags '$(LDFLAGS)' -o $(BIN) ./cmd/chronik

.PHONY: operator
operator: # Build bin/chronik-operator, static
	$(GO) build -C deploy/operator -ldflags '$(LDFLAGS)' -o $(CURDIR)/bin/chronik-operator .

run: build ## Run a broker on 127.0.0.1:9092, data in ./data, notification targets in ./targets
	mkdir -p targets
	$(BIN) serve --notify-targets targets

cluster: build ## Run three nodes on loopback that form a cluster, data in ./data/cluster, until Ctrl-C
	./deploy/cluster.sh

.PHONY: console console-pictures bench-console
console: ## Type-check the web console and bundle it into internal/api/console/dist, which is committed (needs Node.js)
	./internal/api/console/web/build.sh

console-pictures: clients # Take a picture of each screen of the console, light and dark, wide and narrow, into .cache/pictures
	CHRONIK_PICTURES=$(CURDIR)/.cache/pictures $(TEST) -count=1 -run '^TestPictures$$' ./integration/console

bench-console: clients # Time the console in Chromium on 1 million records and 10,000 topics
	$(TEST) -count=1 -v -timeout 20m -run '^TestTimings' ./integration/console

demo: build # Start a broker, produce and consume with stock clients, show it
	./docs/demo.sh

test: TEST = $(or $(RECORD),$(GO) run ./internal/testkit/testlog run) $(GO) test -vet=off
test: tools build ## Unit tests, and Go clients against real nodes; needs only Go
	$(TEST) -short -p 4 -parallel 3 -timeout 20m -skip '^($(LONG)|$(SLOW))$$' $(UNITS)
	$(SUITE) -short -p 3 -run '^Test(ClientsOnThreeNodes|TransactionsOnThreeNodes|Crash|SearchSurvives|DisasterRecovery)$$' \
		./integration ./integration/search ./integration/backup

test-short: lint test # The linters and `make test`

test-all: ## All that CI runs: `make test`, the linters, the race detector and every area; an hour (needs root)
	./.ci/run

.PHONY: test-release list-jobs vulncheck
test-release: ## That and all other tests, with a new seed; many hours (needs root)
	export CHRONIK_SEED=$${CHRONIK_SEED:-$$(od -An -N4 -tu4 /dev/urandom | tr -d ' ')}; echo "CHRONIK_SEED=$$CHRONIK_SEED"; \
	$(MAKE) -k test-all $(RELEASE) || { echo "to repeat a target: make TARGET CHRONIK_SEED=$$CHRONIK_SEED"; exit 1; }

list-jobs: # for the GitHub workflow
	@echo lint test test-race test-portable vulncheck $(AREAS) $(if $(ALL),$(RELEASE))

vulncheck: # Look up the dependencies in Go's vulnerability database
	for module in . deploy/operator; do (cd $$module && $(GO) run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...) || exit 1; done

test-replication: build test-long # Replication and storage: simulators, seeded bugs, crashes, chaos, backups (needs root)
	$(MAKE) sim mutants SEEDS=2000
	./integration/setup.sh textlogs
	$(SUITE) ./integration/chaos ./integration/backup ./integration/rolling ./integration/fleet ./integration/startup

test-clients: build fuzz-seeded # The protocol: stock clients, Apache Kafka beside Chronik, the manual's commands (needs root)
	./integration/setup.sh clients schemas
	$(SUITE) ./integration ./integration/parity ./integration/schemas ./integration/mirror ./integration/queues

test-search: build # Search and ingest under faults, against scans and the requests of log shippers
	./integration/setup.sh search
	$(SUITE) ./integration/search ./integration/differential ./integration/shippers ./integration/corpus

test-console: build # The web console in Chromium
	./integration/setup.sh console
	$(SUITE) ./integration/console
	$(MAKE) lint-scripts

test-deploy: build test-modules # The operator, the packages, notifications, and the alerts in Prometheus
	./integration/setup.sh monitoring
	$(SUITE) ./integration/drills ./integration/alerts

test-bench: build benchmarks # Run the benchmarks briefly, so that they keep working
	./integration/setup.sh search
	$(SUITE) -p 2 ./bench/...

test-race: ## The unit tests with the race detector (needs a C compiler)
	CGO_ENABLED=1 $(TEST) -race -parallel 2 -timeout 30m -skip '^($(LONG))$$' $(RACED)

test-long: # the LONG tests, and those that the race detector runs with smaller inputs
	$(TEST) -timeout 30m -run '^($(LONG)|TestCrashAtEveryOperation|TestCrashWhileForming|TestTurnsInAnyOrder)$$' \
		./partition/log ./wire/record ./cluster ./broker ./index/segment ./raftmeta ./wire/serde

test-modules: # the operator's decisions have no goroutines for the race detector to watch
	cd deploy/release && $(TEST) .
	cd deploy/operator && $(TEST) ./...

.PHONY: test-portable
test-portable: # Type-check the macOS build and vet its system calls, and test its fallbacks on Linux
	$(TEST) -count=1 -run '^TestProgramTypeChecksForMacOS$$' ./internal/testkit/repocheck
	GOOS=darwin GOARCH=arm64 $(GO) vet ./internal/base/platform ./internal/base/vfs
	$(TEST) -short -tags portable ./internal/base/platform ./internal/base/vfs ./internal/testkit/memfs ./internal/base/localsocket ./wire

test-background: # work that no delay disturbs, in the CPU time that the integration tests leave
	$$(chrt --idle 0 echo chrt --idle 0 || echo nice -n 19) $(MAKE) \
		lint test-modules test-portable fuzz-seeded test-long sim mutants benchmarks SEEDS=2000

lint: ## gofmt, style, vet, staticcheck, and apidiff against the last release
	@test -z "$$(gofmt -l $$(git ls-files '*.go'))" || { gofmt -l $$(git ls-files '*.go'); echo 'run gofmt'; exit 1; }
	@! git grep -nE '^\s*go \w|\.Go\b|"sync' -- $(SEQUENTIAL:%='%/*.go') ':!index/mapping/intern.go' || { echo 'these packages are tested without the race detector: see SEQUENTIAL'; exit 1; }
	@! git grep -n 'f\.Fuzz(' -- '*_test.go' || { echo 'call testutil.Fuzz, or fuzz-seeded runs only the corpus'; exit 1; }
	$(TEST) -count=1 -run '^TestHeadersHaveNoSideEffects$$' ./internal/testkit/repocheck
	$(GO) vet ./...
	$(GO) tool staticcheck ./...
	./internal/testkit/repocheck/apidiff.sh 48af009f
	$(GO) vet -tags deployed ./integration/deployed/... && $(GO) tool staticcheck -tags deployed ./integration/deployed
	staticcheck=$$($(GO) tool -n staticcheck) && cd deploy/release && $(GO) vet . && "$$staticcheck" .
	staticcheck=$$($(GO) tool -n staticcheck) && cd deploy/operator && $(GO) vet ./... && "$$staticcheck" ./...

lint-scripts: # the Python, JavaScript and TypeScript files, and whether the console's bundle is current
	./integration/setup.sh scripts
	./internal/testkit/repocheck/scripts.sh
	./internal/api/console/web/build.sh --check

# With -j 2, the suites that mostly wait for nodes, those of bench too, run beside those that keep a JVM, a browser or the chaos
# test busy.
BUSY := ./integration $(addprefix ./integration/,chaos console mirror parity queues schemas)
.PHONY: integration-busy integration-waiting
integration: integration-busy integration-waiting
integration-busy: build clients
	$(SUITE) $(BUSY)
integration-waiting: build clients
	$(SUITE) $$($(GO) list ./integration/... ./bench/... | grep -vxF "$$($(GO) list $(BUSY))")

benchmarks: # each once, so that they keep working
	$(TEST) -count=1 -short -run '^$$' -bench . -benchtime 1x $$(grep -rl --include='*_test.go' '^func Benchmark' . | xargs -n1 dirname | sort -u) >/dev/null

clients: # that the integration tests use
	./integration/setup.sh

sim: # Play SEEDS seeds of the replication simulator, and a tenth as many of transactions, and fewer of backups, tiered storage and share groups
	CHRONIK_SIM_SEEDS=$(SEEDS) $(TEST) -count=1 -timeout 0 -v -run TestSeeds ./partition/sim ./partition/txn/sim ./internal/service/backup ./partition/tier ./groups/share

mutants: # Let the simulators and the laws of search catch every seeded bug
	$(TEST) -count=1 -tags mutant -run TestMutants ./partition/sim ./partition/txn/sim ./internal/service/backup ./partition/tier ./groups/share
	cd deploy/operator && $(TEST) -count=1 -tags mutant -run TestMutants ./internal/plan
	for m in text-only-without-field:Local backslash-dropped:Copy color-code-is-text:Sees run-is-whole-value:Wider \
		empty-phrase-dropped:Equal zone-ignored:Times line-has-no-field:Shown type-unchecked:Fails; do \
		CHRONIK_MUTANT="$${m%:*}" $(GO) test -vet=off -tags mutant -count=1 ./index/exec -run "^TestLaw.*$${m#*:}" \
			-rapid.seed=1 -rapid.nofailfile -rapid.shrinktime=1ms | grep '^--- FAIL' || { echo "not caught: $$m"; exit 1; }; \
	done

fuzz: # Run every fuzz target for FUZZTIME, guided by coverage
	FUZZTIME=$(FUZZTIME) ./internal/testkit/repocheck/fuzz.sh

fuzz-seeded: # Run every fuzz target on mutations of its corpus that depend only on CHRONIK_SEED
	CHRONIK_VARIANTS=$(VARIANTS) $(TEST) -count=1 -run '^Fuzz' $$(git grep -l '^func Fuzz.*F) {' -- '*_test.go' | xargs -n1 dirname | sort -u | sed 's,^,./,')

chaos: # Break three nodes CYCLES times under load (needs root), on CLUSTERS at once; CHRONIK_SEED replays
	CHRONIK_CHAOS_CYCLES=$(CYCLES) CHRONIK_CHAOS_CLUSTERS=$(CLUSTERS) $(GO) test -count=1 -v -timeout 0 -run '^(TestChaos|TestAdminIsLinearizable|TestWhatIsTakenStaysTaken)$$' ./integration/chaos

.PHONY: corruption
corruption: # Corrupt each region of each kind of file on one of three nodes; then turn off each check, which must be noticed
	CHRONIK_CORRUPTION=. $(TEST) -count=1 -timeout 0 -run '^TestCorruption$$' ./broker
	for m in trailer:log-start raft-entry:raft.db raft-summary:raft.db snapshot-meta:meta.json topic-id:partition.metadata \
		time-index:timeindex 'sequence:base offset' 'base-index:base offset'; do \
		CHRONIK_MUTANT="$${m%%:*}-unchecked" CHRONIK_CORRUPTION="^stopped.*$${m#*:}" \
			$(TEST) -tags mutant -count=1 -failfast -run '^TestCorruption$$' ./broker | grep '^--- FAIL' || { echo "not caught: $$m"; exit 1; }; \
	done

drills: clients $(PREVIOUS) # Make the fault of each alert, see it fire in Prometheus, follow its runbook, see it end (needs root)
	@hash curl jq openssl unshare
	CHRONIK_PREVIOUS=$(PREVIOUS) $(TEST) -count=1 -v -timeout 45m -parallel 2 -exec 'unshare --mount' ./integration/drills

exactly-once: clients # Transactions of all stock clients in every setting; Kafka Streams and Kafka Connect, killed while they work
	$(TEST) -count=1 -v -timeout 20m -run '^Test(Transaction|ExactlyOnce)' ./integration

.PHONY: bench-tenants differential examples bucket-test bench-tier shippers soak week
differential: # Compare 10,000 generated searches with a real OpenSearch, which micromamba installs; CHRONIK_SEED replays
	$(TEST) -count=1 -v -timeout 40m ./integration/differential $(DIFFERENTIALFLAGS)

.PHONY: schema-test
schema-test: # The schema registry against Confluent's clients, Avro's Java library and Wire, which it installs, and under faults
	./integration/setup.sh schemas
	$(TEST) -count=1 -v -p 1 -timeout 20m -bench . ./wire/serde ./internal/service/schemaregistry ./integration/schemas

bucket-test: # Back up and tier to real S3 servers, SeaweedFS and rclone, which micromamba installs (one test needs root)
	$(TEST) -count=1 -v -timeout 20m -skip '^Test(TieredFigures|ReplayDownloadsOnce)$$' ./integration/backup

.PHONY: upgrade-test store-upgrade-test scale-test
scale-test: build # Run 15 nodes with a searchable topic, kill two under load, and find every record
	$(SUITE) -v -run '^TestFifteenNodes$$' ./integration/rolling

upgrade-test: build $(PREVIOUS) # Roll three nodes from PREVIOUS to this build, back and forward, under load and with authentication
	CHRONIK_PREVIOUS=$(PREVIOUS) $(SUITE) -v -run '^TestUpgradeAndRollback$$' ./integration/rolling

store-upgrade-test: build $(PREVIOUS) # Share an object store between this build and PREVIOUS, the binary of the release before
	CHRONIK_PREVIOUS=$(PREVIOUS) $(SUITE) -v -run '^TestStoreOfThePreviousRelease$$' ./integration/backup

$(CURDIR)/.cache/%/chronik: # of a commit; Go ignores the sources, because the folder's name begins with a dot
	mkdir -p $(@D)
	git archive $* | tar -x -C $(@D)
	$(GO) build -C $(@D) ./cmd/chronik

.PHONY: deletion-test
deletion-test: # Search all files of three nodes and their store for erased values, after an hour of virtual time
	$(TEST) -count=1 -v -timeout 20m -run '^TestVirtualDeletionRemovesTheBytes$$' ./broker

bench-tier: # Measure tiered storage against SeaweedFS, with 30 ms added to each request: about 10 minutes
	$(TEST) -count=1 -v -timeout 20m -p 1 -run '^Test(TieredFigures|MillionObjects|ReplayDownloadsOnce)$$' ./integration/backup ./partition/tier

shippers: # Run real log shippers, Java clients, alerting and export tools against a node; installs them, and compiles the OpenTelemetry Collector (needs root)
	./integration/setup.sh monitoring
	./integration/shippers/setup.sh
	$(TEST) -count=1 -v -timeout 30m ./integration/shippers

examples: clients # Type the README of each example, those with Java too (needs root)
	./integration/setup.sh postgresql
	$(TEST) -count=1 -v -timeout 20m -run '^Test(Examples|Demo)$$' ./integration
	$(SUITE) -v -run '^TestDebezium' ./integration/backup

.PHONY: mirror-test bench-mirror
mirror-test: build # Mirror from Apache Kafka 4.4, 3.9 and 2.8 under faults, move real clients, and follow the migration guide (needs root)
	./integration/setup.sh clients old-kafka mirrormaker
	$(SUITE) -v -parallel 4 ./integration/mirror
	$(SUITE) -v -run '^TestMigration' ./integration
	$(GO) run ./bench/mirror --pairs 1 --records 6000

bench-mirror: build # Copy a backlog from Apache Kafka with a mirror topic and with MirrorMaker 2: 4 minutes
	./integration/setup.sh clients mirrormaker
	$(GO) run ./bench/mirror $(BENCHFLAGS)

.PHONY: queue-test bench-queues
queue-test: build # Share groups with Kafka's tools, franz-go and confluent-kafka on three nodes, and beside Apache Kafka (needs root)
	./integration/setup.sh clients
	$(SUITE) -v ./integration/queues
	$(SUITE) -v -run '^Test(ParityOfQueues|QueuesPage)$$' ./integration/parity ./integration
	$(GO) run ./bench/queues --pairs 1 --records 50000 --consumers 2

bench-queues: build # Drain a backlog with 1, 16 and 64 share consumers, from Chronik and from Apache Kafka: 10 minutes
	./integration/setup.sh clients
	$(GO) run ./bench/queues $(BENCHFLAGS)

soak: MINUTES = 80
soak: # Add MINUTES under load and faults, on CLUSTERS at once, to docs/internals/soak.tsv, and say what its hours allow; RELEASE=TAG starts over
	$(GO) run ./bench/soak --minutes $(MINUTES) --clusters $(CLUSTERS) --release '$(RELEASE)'

week: # Simulate seven days in virtual time: three brokers with faults, and their downtime; then what expires on one. An hour
	CHRONIK_VIRTUAL_TIME=168h GOGC=800 $(TEST) -count=1 -v -timeout 0 -cpu 1 -run '^TestVirtualUptime$$' ./broker
	CHRONIK_VIRTUAL_TIME=171h $(TEST) -count=1 -v -timeout 0 -cpu 1 -run '^TestVirtualWeek$$' ./broker

security-matrix: clients # All stock clients in two tenants at once, on a node that observes, and after a restore
	$(GO) test -count=1 -v -timeout 20m -run '^Test(MatrixInTwoTenants|MatrixWhileObserving|ClientsAfterADisaster)$$' ./integration

virtual: SEEDS = 100
virtual: # Three brokers in virtual time under SEEDS random schedules; CHRONIK_SEED replays
	CHRONIK_VIRTUAL_SEEDS=$(SEEDS) $(GO) test -count=1 -v -timeout 0 -run '^TestVirtualRandom$$' ./broker

bench: build # Measure the broker beside Apache Kafka, which Maven fetches: some hours; BENCHFLAGS=--help narrows it down
	$(GO) run ./bench --kafka $(BENCHFLAGS)

bench-quick: build ## The main ratios to Apache Kafka in some minutes
	$(GO) run ./bench --kafka --quick $(BENCHFLAGS)

bench-security: build # What ACLs, quotas and TLS cost the broker, and TLS beside Kafka, which Maven fetches: some 6 minutes
	$(GO) run ./bench --security --kafka $(BENCHFLAGS)

bench-tenants: build # What one tenant notices while another pushes a small node to its limits: 5 minutes (needs root)
	$(GO) run ./bench/tenants $(TENANTSFLAGS)

failover-bench: build # Measure what a producer notices of FAILOVERS faults of each kind, and 1,000 partitions on three nodes
	$(GO) run ./bench/failover -samples $(FAILOVERS) -fewer $(OTHER_FAULTS) -modes kill,both,pause,cut,restart,partitions $(FAILOVERFLAGS)

.PHONY: bench-alerts
bench-alerts: build # Measure the CPU time of 50 alerts on a topic of 10 million lines: 10 to 20 minutes
	$(SUITE) -v -run '^TestTimingsOfAlerts$$' ./integration/alerts

.PHONY: bench-stalls
bench-stalls: clients # Measure how long Java and librdkafka consumers stall when a node is partitioned from the others: 7 minutes
	$(TEST) -count=1 -v -run '^TestTimingsOfStalls$$' ./integration

bench-search: build # Measure what search costs and how fast it answers, beside OpenSearch and, where cargo is there, beside Tantivy
	$(GO) run ./bench/search $(SEARCHFLAGS)

.PHONY: bench-features
bench-features: build # Time every command that moves data, route, query and aggregation at two sizes, beside OpenSearch and kcat: 15 minutes
	./integration/setup.sh search
	$(GO) run ./bench/search --only features $(SEARCHFLAGS)

image: build ## Container image from the static binary, without pulling anything
	mkdir -p bin/data
	docker build -t chronik:$(VERSION) -t chronik:dev .

.PHONY: images
images: # Write bin/images.tar, with chronik:dev and chronik-operator:dev for Linux, for kind or docker load; needs only Go
	$(GO) run -C deploy/release . -dev -out $(CURDIR)/bin

compose-test: # Run the compose file in a Docker engine of the test, and restart its nodes under load ROUNDS times (needs root)
	$(DEPLOYED) -run '^TestCompose$(ONLY)'

.PHONY: testcontainers lint-workflows
testcontainers: # Run the Testcontainers examples for Go, Java and Python in a Docker engine of the test (needs root)
	$(DEPLOYED) -run '^TestContainers$$'

lint-workflows: # Check the GitHub Actions workflow with actionlint and shellcheck, which micromamba installs
	test -x .cache/actionlint/bin/actionlint || micromamba create -y -q -p $(CURDIR)/.cache/actionlint -c conda-forge actionlint shellcheck
	.cache/actionlint/bin/actionlint -shellcheck .cache/actionlint/bin/shellcheck

.PHONY: dist dist-test kube-test kube-lab
dist: # Write archives for Linux and macOS, deb and rpm packages, images, the Helm chart and checksums into dist: the same bytes for the same commit
	rm -rf dist
	GOTOOLCHAIN=go1.27.5 $(GO) run -C deploy/release . -registry '$(IMAGE_REGISTRY)'

DEPLOYED = $(TEST) -count=1 -v -timeout 0 -tags deployed ./integration/deployed $(ROUNDS:%=-rounds %)

dist-test: dist # Make it again and compare; install it, and restart three nodes under systemd ROUNDS times (needs root)
	$(DEPLOYED) -run '^TestDist$(ONLY)'

kube-test: ROUNDS = 1
kube-test: # Test the operator, chart and manifests on Kubernetes with real kubelets (needs root); ONLY=Rolls picks a scenario
	$(DEPLOYED) -run '^TestKube$(ONLY)' $(KUBERNETES:%=-kubernetes %) $(KEEP:%=-keep %)

kube-lab: KEEP = 30m
kube-lab: # Keep such a Kubernetes with HOSTS nodes up for KEEP, for manual use (needs root)
	$(DEPLOYED) -run '^TestLab$$' $(KUBERNETES:%=-kubernetes %) -keep $(KEEP) $(HOSTS:%=-hosts %)

tools: # Check that what the tests need is here
	@command -v $(GO) >/dev/null || { echo 'Go 1.27 or newer is needed: https://go.dev/dl'; exit 1; }

clean: ## Remove what was built
	rm -rf bin .cache dist
