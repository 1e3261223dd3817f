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
PREVIOUS ?= $(CURDIR)/.cache/959efd17/chronik

# Every build but the race detector's has the same flags, so that build, lint, the tests and dist share one cache. The linker
# drops the debug information anyway, and generating it takes a sixth of the compile time.
FLAGS := -trimpath -gcflags=all=-dwarf=false
export CGO_ENABLED := 0
export GOFLAGS := $(filter-out $(FLAGS),$(shell $(GO) env GOFLAGS)) $(FLAGS)

# Vetting is left to lint, which does it once. .ci/run sets RECORD, to find the tests that were only skipped.
TEST = $(RECORD) $(GO) test -vet=off
# SUITE runs tests of real nodes, with the binary that build has made. They share the cores, so one package at a time.
SUITE = CHRONIK_BIN=$${CHRONIK_BIN:-$(CURDIR)/$(BIN)} $(TEST) -count=1 -p 1 -timeout 25m
UNIT_TESTS = $(TEST) -short -p 4 -parallel 3 -timeout 20m -skip '^($(LONG))$$'

# The race detector makes tests several times as long. It skips the SEQUENTIAL packages, which have no goroutines (lint
# checks that), and the LONG tests, which only test-long runs. The one shared
# table in those packages, index/mapping/intern.go, is covered by the tests of the packages that index.
# repocheck tests no product code, so the race detector skips it too.
SEQUENTIAL := index/dsl index/exec index/internal/coder index/mapping index/pattern index/stats partition/core partition/txn/sim
RACED = $$($(GO) list ./... | grep -v -e /integration -e /bench -e /repocheck -e /broker$$ $(SEQUENTIAL:%=-e %$$))
LONG := TestVirtual(Random|Retention|Restarts|Stall|Blackout|Return|Ready|RecoveryByHand|PowerModeOS|IdleCluster|Uptime|SickNode)
LONG := $(LONG)|TestCleaner(Crash|AgainstModel)|TestCrashOfTheJournal|TestBombsStayInTheirCap|TestWorstRequestsStayWithinTheBudget
LONG := $(LONG)|TestEveryBitOfASegmentFlipped|TestLargestNumbersAnywhereInASegment
LONG := $(LONG)|TestLargestObjectsSurviveASnapshot|TestSnapshotWithAGroupOfOver256MiBOpens|TestWorstHTTPRequests
LONG := $(LONG)|TestVirtualDeletionRemovesTheBytes|TestMirrorStaysBounded|TestCompatible.*SchemasReadTheData
LONG := $(LONG)|TestLongLogAgreesWithBruteForce|Test.*AgreeWithDocuments
LONG := $(LONG)|TestVirtual(ClientsLeaveAPartitionedBroker|LookupsAroundAPartition|InterruptedBootstrap|PartLost|SharedQuota)
LONG := $(LONG)|TestATenantCannotFillTheDiskWithMetadata

# What .ci/run leaves out or runs at a smaller size, apart from the measurements.
RELEASE_TESTS := test-race test-long test-full integration sim mutants fuzz week corruption chaos sick-nodes drills differential examples
RELEASE_TESTS += shippers bucket-test compose-test testcontainers dist-test kube-test
# CHRONIK_FULL turns on the tests and sizes that are too slow for CI.
test-full chaos sick-nodes drills differential examples shippers bucket-test bench-stalls bench-alerts: export CHRONIK_FULL = 1

# The same random numbers every time, so that only a change turns a run red. For others: make test CHRONIK_SEED=$RANDOM
test check test-all test-race test-long integration: export CHRONIK_SEED ?= 1
test check test-all test-race test-long integration: export RAPID_SEED = $(CHRONIK_SEED)

# No target is named after a file that it makes.
.PHONY: $(shell sed -n 's/^\([a-z][a-z-]*\):.*/\1/p' $(firstword $(MAKEFILE_LIST)))

help: # List the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  %-17s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)
	@echo 'CONTRIBUTING.md lists the others.'

# Fewer garbage collections save the compiler a seventh of its time.
build: ## Build bin/chronik, static
	@command -v $(GO) >/dev/null || { echo 'Go 1.27 or newer is needed: https://go.dev/dl'; exit 1; }
	GOGC=400 GOMEMLIMIT=1GiB $(GO) build -ldflags '$(LDFLAGS)' -o $(BIN) ./cmd/chronik

operator: # Build bin/chronik-operator, static
	$(GO) build -C deploy/operator -ldflags '$(LDFLAGS)' -o $(CURDIR)/bin/chronik-operator .

run: build ## Run a broker on 127.0.0.1:9092, data in ./data, notification targets in ./targets
	mkdir -p targets
	$(BIN) serve --notify-targets targets

cluster: build ## Run three nodes on loopback that form a cluster, data in ./data/cluster, until Ctrl-C
	./deploy/cluster.sh

console: ## Type-check the web console and bundle it into internal/api/console/dist, which is committed (needs Node.js)
	./internal/api/console/web/build.sh

demo: build # Start a broker, produce and consume with stock clients, show it
	./docs/demo.sh

test: TEST = $(or $(RECORD),$(GO) run ./internal/testkit/testlog run) $(GO) test -vet=off
test: build ## Unit tests, and Go clients against real nodes; needs only Go
	$(UNIT_TESTS) $$($(GO) list ./... | grep -v -e /integration -e /bench)
	$(SUITE) -short -p 3 -run '^Test(ClientsOnThreeNodes|TransactionsOnThreeNodes|Crash|SearchSurvives|DisasterRecovery)$$' \
		./integration ./integration/search ./integration/backup

check: BASE = HEAD
check: lint ## The linters, and the unit tests of the packages that differ from BASE (default HEAD) and of their importers
	packages=$$(./internal/testkit/repocheck/changed.sh $(BASE)) && \
	$(UNIT_TESTS) $$(echo "$$packages" | grep -v -e /integration -e /bench)

test-all: ## All that CI runs: `make test`, the linters, the slow suites and the race detector (needs root)
	./.ci/run

test-release: ## That and all other tests, with a new seed; many hours (needs root)
	export CHRONIK_SEED=$${CHRONIK_SEED:-$$(od -An -N4 -tu4 /dev/urandom | tr -d ' ')}; echo "CHRONIK_SEED=$$CHRONIK_SEED"; \
	$(MAKE) -k test-all $(RELEASE_TESTS) || { echo "to repeat a target: make TARGET CHRONIK_SEED=$$CHRONIK_SEED"; exit 1; }

# ONLY picks among the tests of whole nodes, and PACKAGES replaces the other packages.
test-race: PACKAGES = $(RACED)
test-race: ## The unit tests with the race detector (needs a C compiler)
	CGO_ENABLED=1 $(TEST) -race -parallel 2 -timeout 30m -skip '^($(LONG))$$' $(PACKAGES)
	CGO_ENABLED=1 $(TEST) -race -parallel 2 -timeout 30m -skip '^($(LONG))$$' -run '$(ONLY)' ./broker

test-long: # The LONG tests, VARIANTS seeded mutations for each fuzz target, the other modules, and the fallbacks for macOS
	$(TEST) -timeout 30m -run '^($(LONG)|TestCrashAtEveryOperation|TestCrashWhileForming|TestTurnsInAnyOrder|TestKilledNode.*)$$' \
		./partition/log ./wire/record ./cluster ./broker ./index/segment ./index/exec ./raftmeta ./wire/serde
	CHRONIK_VARIANTS=$(VARIANTS) $(TEST) -count=1 -run '^Fuzz' $$(git grep -l '^func Fuzz.*F) {' -- '*_test.go' | xargs -n1 dirname | sort -u | sed 's,^,./,')
	cd deploy/release && $(TEST) .
	cd deploy/operator && $(TEST) ./...
	$(TEST) -count=1 -run '^TestProgramTypeChecksForMacOS$$' ./internal/testkit/repocheck
	$(TEST) -short -tags portable ./internal/base/platform ./internal/base/vfs ./internal/testkit/memfs ./internal/base/localsocket ./wire

integration: PACKAGES = $$($(GO) list ./integration/... ./bench/... | grep -v /sick$$)
integration: build clients ## The suites of real nodes and stock clients, or the tests ONLY of some PACKAGES (needs root)
	$(SUITE) -run '$(ONLY)' -skip '$(SKIP)' $(PACKAGES)

# Without PACKAGES it also runs each benchmark once, so that none rots.
test-full: build clients # The tests ONLY of some PACKAGES at their full size; by default, all that have no target of their own (needs root)
	./integration/setup.sh old-kafka mirrormaker
ifdef PACKAGES
	$(SUITE) -v -timeout 0 -run '$(ONLY)' $(PACKAGES)
else
	$(SUITE) -timeout 0 -run '^Test(Transaction|ExactlyOnce|Migration|MatrixIn|MatrixWhile|ClientsAfterADisaster)' ./integration
	$(SUITE) -timeout 0 -parallel 4 ./integration/mirror ./integration/queues ./integration/schemas ./integration/rolling ./wire/serde
	$(SUITE) -timeout 0 -run Budget$$ ./integration/search
	$(TEST) -count=1 -timeout 0 -run Agree ./index/segment ./index/exec ./index/pattern
	CHRONIK_VIRTUAL_SEEDS=100 $(TEST) -count=1 -timeout 0 -run '^TestVirtualRandom$$' ./broker
	$(GO) run ./bench/mirror --pairs 1 --records 6000
	$(GO) run ./bench/queues --pairs 1 --records 50000 --consumers 2
	$(TEST) -count=1 -short -run '^$$' -bench . -benchtime 1x $$(grep -rl --include='*_test.go' '^func Benchmark' . | xargs -n1 dirname | sort -u) >/dev/null
endif

lint: ## gofmt, style, vet, staticcheck, and apidiff against the last release
	@test -z "$$(gofmt -l $$(git ls-files '*.go'))" || { gofmt -l $$(git ls-files '*.go'); echo 'run gofmt'; exit 1; }
	@! git grep -nE '^\s*go \w|\.Go\b|"sync' -- $(SEQUENTIAL:%='%/*.go') ':!index/mapping/intern.go' || { echo 'these packages are tested without the race detector: see SEQUENTIAL'; exit 1; }
	@! git grep -n 'f\.Fuzz(' -- '*_test.go' || { echo 'call testutil.Fuzz, or test-long runs only the corpus'; exit 1; }
	$(TEST) -count=1 -run '^TestHeadersHaveNoSideEffects$$' ./internal/testkit/repocheck
	$(GO) vet ./...
	GOOS=darwin GOARCH=arm64 $(GO) vet ./internal/base/platform ./internal/base/vfs
	$(GO) tool staticcheck ./...
	./internal/testkit/repocheck/apidiff.sh 959efd17
	$(GO) vet -tags deployed ./integration/deployed/... && $(GO) tool staticcheck -tags deployed ./integration/deployed
	staticcheck=$$($(GO) tool -n staticcheck) && cd deploy/release && $(GO) vet . && "$$staticcheck" .
	staticcheck=$$($(GO) tool -n staticcheck) && cd deploy/operator && $(GO) vet ./... && "$$staticcheck" ./...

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
	CHRONIK_SEED=1 CHRONIK_MUTANT=dropped-terms-forgotten $(GO) test -vet=off -tags mutant -count=1 ./index -run Layout$$ | grep '^--- FAIL'

# The tests that compare the search engine with a model, a plain form or a law.
COMPARING := Agree|NoResult|NoMatch|DoNotDepend|AsAScan|Once$$|Exactly$$|^Test(Law|Packed|Encoding|FirstHits|SortNumbers)
COMPARING := $(COMPARING)|^Test(ParsedFields|PatternsAre|PartialsTravel|MergingIsAssociative|MergedIsTheSegmentOfAll)
search-coverage: # Measure how much of the search engine the comparing tests alone run, and write the profile to .cache/search.cov
	mkdir -p .cache
	CHRONIK_SEED=1 RAPID_SEED=1 $(TEST) -p 1 -run '$(COMPARING)' -coverpkg ./index/segment,./index/exec,./index/pattern,./index/stats -coverprofile .cache/search.cov ./index/... >/dev/null
	for package in segment exec pattern stats; do grep -e ^mode -e /index/$$package/ .cache/search.cov | $(GO) tool cover -func /dev/stdin | sed -n "s,^total:,index/$$package,p"; done

fuzz: # Run every fuzz target for FUZZTIME, guided by coverage
	FUZZTIME=$(FUZZTIME) ./internal/testkit/repocheck/fuzz.sh

chaos: # Break three nodes CYCLES times under load (needs root), on CLUSTERS at once; CHRONIK_SEED replays
	CHRONIK_CHAOS_CYCLES=$(CYCLES) CHRONIK_CHAOS_CLUSTERS=$(CLUSTERS) $(GO) test -count=1 -v -timeout 0 -run '^(TestChaos|TestAdminIsLinearizable|TestWhatIsTakenStaysTaken)$$' ./integration/chaos

sick-nodes: build # Strike a node with faults that leave it running, and time the stalls of clients; it needs the cores to itself (and root)
	./integration/setup.sh firewall
	$(SUITE) -v -timeout 0 -parallel 2 -run '$(ONLY)' ./integration/chaos/sick

corruption: # Corrupt each region of each kind of file on one of three nodes; then turn off each check, which must be noticed
	CHRONIK_CORRUPTION=. $(TEST) -count=1 -timeout 0 -run '^TestCorruption$$' ./broker
	for m in trailer:log-start raft-entry:raft.db snapshot-meta:meta.json topic-id:partition.metadata \
		time-index:timeindex 'sequence:base offset' 'base-index:base offset'; do \
		CHRONIK_MUTANT="$${m%%:*}-unchecked" CHRONIK_CORRUPTION="^stopped.*$${m#*:}" \
			$(TEST) -tags mutant -count=1 -failfast -run '^TestCorruption$$' ./broker | grep '^--- FAIL' || { echo "not caught: $$m"; exit 1; }; \
	done
	CHRONIK_MUTANT=raft-summary-unchecked $(TEST) -tags mutant -count=1 -run '^TestStoreNotices' ./raftmeta/raftstore | grep '^--- FAIL'

drills: clients $(PREVIOUS) # Make the fault of each alert, see it fire in Prometheus, follow its runbook, see it end (needs root)
	@hash curl jq openssl unshare
	CHRONIK_PREVIOUS=$(PREVIOUS) $(TEST) -count=1 -v -timeout 45m -parallel 2 -exec 'unshare --mount' ./integration/drills

differential: # Compare 10,000 generated searches with a real OpenSearch, which micromamba installs; CHRONIK_SEED replays
	$(TEST) -count=1 -v -timeout 40m ./integration/differential $(DIFFERENTIALFLAGS)

bucket-test: # Back up and tier to real S3 servers, SeaweedFS and rclone, which micromamba installs (one test needs root)
	./integration/setup.sh textlogs
	$(TEST) -count=1 -v -timeout 20m -skip '^Test(TieredFigures|ReplayDownloadsOnce)$$' ./integration/backup

upgrade-test: build $(PREVIOUS) # Roll three nodes from PREVIOUS to this build, back and forward, under load; and share a store with it
	CHRONIK_PREVIOUS=$(PREVIOUS) $(SUITE) -v -run '^Test(UpgradeAndRollback|StoreOfThePreviousRelease)$$' ./integration/rolling ./integration/backup

$(CURDIR)/.cache/%/chronik: # of a commit; Go ignores the sources, because the folder's name begins with a dot
	mkdir -p $(@D)
	git archive $* | tar -x -C $(@D)
	$(GO) build -C $(@D) ./cmd/chronik

shippers: # Run real log shippers, Java clients, alerting and export tools against a node; installs them, and compiles the OpenTelemetry Collector (needs root)
	./integration/setup.sh monitoring
	./integration/shippers/setup.sh
	$(TEST) -count=1 -v -timeout 30m ./integration/shippers

examples: clients # Type the README of each example, those with Java too (needs root)
	./integration/setup.sh postgresql
	$(TEST) -count=1 -v -timeout 20m -run '^Test(Examples|Demo)$$' ./integration
	$(SUITE) -v -run '^TestDebezium' ./integration/backup

bench-mirror: build # Copy a backlog from Apache Kafka with a mirror topic and with MirrorMaker 2: 4 minutes
	./integration/setup.sh clients mirrormaker
	$(GO) run ./bench/mirror $(BENCHFLAGS)

bench-queues: build # Drain a backlog with 1, 16 and 64 share consumers, from Chronik and from Apache Kafka: 10 minutes
	./integration/setup.sh clients
	$(GO) run ./bench/queues $(BENCHFLAGS)

soak: MINUTES = 80
soak: # Add MINUTES under load and faults, on CLUSTERS at once, to docs/internals/soak.tsv, and say what its hours allow; RELEASE=TAG starts over
	$(GO) run ./bench/soak --minutes $(MINUTES) --clusters $(CLUSTERS) --release '$(RELEASE)'

week: # Simulate seven days in virtual time: three brokers with faults, and their downtime; then what expires on one. An hour
	CHRONIK_VIRTUAL_TIME=168h GOGC=800 GOMEMLIMIT=8GiB $(TEST) -count=1 -v -timeout 0 -cpu 1 -run '^TestVirtualUptime$$' ./broker
	CHRONIK_VIRTUAL_TIME=171h $(TEST) -count=1 -v -timeout 0 -cpu 1 -run '^TestVirtualWeek$$' ./broker

bench: build # Measure the broker beside Apache Kafka, which Maven fetches: some hours; BENCHFLAGS=--help narrows it down
	$(GO) run ./bench --kafka $(BENCHFLAGS)

bench-quick: build ## The main ratios to Apache Kafka in some minutes
	$(GO) run ./bench --kafka --quick $(BENCHFLAGS)

bench-security: build # What ACLs, quotas and TLS cost the broker, and TLS beside Kafka, which Maven fetches: some 6 minutes
	$(GO) run ./bench --security --kafka $(BENCHFLAGS)

failover-bench: build # Measure what a producer notices of FAILOVERS faults of each kind, and 1,000 partitions on three nodes
	$(GO) run ./bench/failover -samples $(FAILOVERS) -fewer $(OTHER_FAULTS) -modes kill,both,pause,cut,restart,partitions $(FAILOVERFLAGS)

bench-alerts: build # Measure the CPU time of 50 alerts on a topic of 10 million lines: 10 to 20 minutes
	$(SUITE) -v -run '^TestTimingsOfAlerts$$' ./integration/alerts

bench-stalls: clients # Measure how long Java and librdkafka consumers stall when a node is partitioned from the others: 7 minutes
	$(TEST) -count=1 -v -run '^TestTimingsOfStalls$$' ./integration

bench-search: build # Measure what search costs and how fast it answers, beside OpenSearch and, where cargo is there, beside Tantivy
	$(GO) run ./bench/search $(SEARCHFLAGS)

bench-features: build # Time every command that moves data, route, query and aggregation at two sizes, beside OpenSearch and kcat: 15 minutes
	./integration/setup.sh search
	$(GO) run ./bench/search --only features $(SEARCHFLAGS)

image: build ## Container image from the static binary, without pulling anything
	mkdir -p bin/data
	docker build -t chronik:$(VERSION) -t chronik:dev .

images: # Write bin/images.tar, with chronik:dev and chronik-operator:dev for Linux, for kind or docker load; needs only Go
	$(GO) run -C deploy/release . -dev -out $(CURDIR)/bin

compose-test: # Run the compose file in a Docker engine of the test, and restart its nodes under load ROUNDS times (needs root)
	$(DEPLOYED) -run '^TestCompose$(ONLY)'

testcontainers: # Run the Testcontainers examples for Go, Java and Python in a Docker engine of the test (needs root)
	$(DEPLOYED) -run '^TestContainers$$'

dist: # Write archives for Linux and macOS, deb and rpm packages, images, the Helm chart and checksums into dist: the same bytes for the same commit
	rm -rf dist
	GOTOOLCHAIN=go1.27.5 $(GO) run -C deploy/release . -registry '$(IMAGE_REGISTRY)'

DEPLOYED = $(TEST) -count=1 -v -timeout 0 -tags deployed ./integration/deployed $(ROUNDS:%=-rounds %)

dist-test: dist # Make it again and compare; install it, and restart three nodes under systemd ROUNDS times (needs root)
	$(DEPLOYED) -run '^TestDist$(ONLY)'

kube-test: ROUNDS = 1
kube-test: # Test the operator, chart and manifests on Kubernetes with real kubelets (needs root); ONLY=Rolls picks a scenario
	$(DEPLOYED) -run '^TestKube$(ONLY)' $(KUBERNETES:%=-kubernetes %) $(KEEP:%=-keep %) $(HOSTS:%=-hosts %)

clean: ## Remove what was built
	rm -rf bin .cache dist
