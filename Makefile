# Every target stands alone. `make help` lists them, each with its ## comment up to the first colon or semicolon.
GO       ?= go
# The race detector needs a C compiler. Without one, make race only prints a notice.
RACE     := $(shell command -v gcc >/dev/null 2>&1 || command -v cc >/dev/null 2>&1 && echo -race)
# Some packages mostly wait, so one extra package at a time keeps the CPUs busy. The slowest packages start first.
AT_ONCE  := $(shell expr $$(getconf _NPROCESSORS_ONLN || echo 1) + 1)
PKGS     ?= ./test/cluster/... ./test/crash ./test/manual ./internal/cli ./...
# make lint runs all of go vet. The part that go test would repeat has to analyze every dependency first.
# The timeout allows for a busy machine, which can be ten times slower.
TEST      = $(GO) test -vet=off -p $(AT_ONCE) -timeout 30m
# $(call except,PATTERNS) lists the packages of PKGS that have tests and match none of the patterns.
except    = $(filter-out $(shell $(GO) list -find $(1)),$(shell $(GO) list -find -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' $(PKGS)))
# Below ./test, make test takes only these packages. The others have long stories, suites with a target of their own, or the tools of
# those suites, and compiling and linking them would take far longer than their quick tests. ./test/cluster itself is a short tour of
# the features on whole clusters; the packages below it belong to make test-long.
QUICK_SUITES = $(addprefix ./test/,cluster arch kbrokertest compat/diff)
NOT_QUICK = $(filter-out $(shell $(GO) list -find $(QUICK_SUITES)),$(shell $(GO) list -find ./test/...))
# The long tests of these packages run in one goroutine, start other processes or only try more cases, so
# the race detector only slows them down.
SERIAL    = ./test/chaos ./test/crash ./test/manual ./test/arch/... ./partition ./cleaner ./internal/broker/logstore
# make race SHORT=1 takes the packages whose goroutines share the most, and those tests of the slow packages in which several
# things happen at once.
SHARING   = ./internal/broker ./internal/broker/compaction/... ./internal/broker/lookup ./internal/broker/sharefetch ./internal/storage/... \
            ./internal/server ./internal/controller/quorum ./internal/coordinator ./internal/tier ./internal/tier/reader \
            ./internal/base/loop ./internal/base/peer ./partition/seglog ./replication ./txncoord ./internal/mirror/follow
OVERLAPS  = -run 'While|Concurrent|Rolling|Readers|Pair|Follows|Healthy|ColdRead|ATrial|Promotion' ./partition ./internal/broker/logstore \
            ./test/cluster $(addprefix ./test/cluster/,clients operations storage tiered mirror)
# The detector needs cgo. Tests that build the binary must not inherit that, or they would compile everything once more.
# It makes the stories several times slower, so a package of them can take more than half an hour.
RACE_TEST = CGO_ENABLED=1 $(TEST) -timeout 80m -race -exec 'env CGO_ENABLED=$(CGO_ENABLED)'
LINT_VERSION := 2.12.2
LINTER   ?= $(if $(filter $(LINT_VERSION),$(shell golangci-lint version --short 2>/dev/null)),golangci-lint,$(GO) run github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v$(LINT_VERSION))
T        ?= 30s
SEEDS    ?= 1000
FOR      ?= 1m
TARGETS  := linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
RELEASE  := $(shell sed -n 's/^const Release = "\(.*\)"/\1/p' internal/cli/command/version.go)
# Without a tag, the number of commits keeps packages in the order of history.
VERSION  ?= $(shell git describe --tags --exact-match 2>/dev/null || echo $(RELEASE)-dev.$$(git rev-list --count HEAD 2>/dev/null || echo 0))
LDFLAGS  := -s -w -X main.version=$(VERSION) -X github.com/kbroker/kbroker/internal/cli/command.commit=$(shell git rev-parse HEAD 2>/dev/null)
# build, cross and dist use the same flags, so that they share the build cache.
BUILD    := CGO_ENABLED=0 $(GO) build -trimpath -ldflags '$(LDFLAGS)'

.PHONY: help build image dist dist-check test test-long race test-all short isolation jitter lint lint-scripts sim sim-seeds scenarios scenarios-kafka chaos eos upgrade takeover fuzz bench bench-kafka bench-cost generate cross tidy-check clean

help:
ifdef TARGET
	@awk -F ':.*## ' '$$1 == "$(TARGET)" { gsub(/[:;] /, "\n  ", $$2); print "make " $$1 ": " $$2; found = 1 } END { exit !found }' $(MAKEFILE_LIST) || \
	  { echo 'make help lists no target "$(TARGET)".' >&2; exit 1; }
else
	@echo 'Before a commit, run make generate, make lint and make test. make help TARGET=chaos shows the options of a target.'
	@awk -F ':.*## ' '/^##@ / { print "\n" substr($$0, 5) } /^[a-z0-9-]+:.*## / { sub(/[:;] .*/, "", $$2); printf "  %-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)
endif

##@ Build and release

build: ## bin/kbroker, one static binary
	$(BUILD) -o bin/kbroker ./cmd/kbroker

# Testcontainers for Python and Node.js read the tag as a version of Confluent Platform.
image: ## the container image; its tags are kbroker:VERSION, kbroker:latest and, for Testcontainers, kbroker-cp:8.0.0
	docker build -f internal/release/container/Dockerfile --build-arg VERSION=$(VERSION) -t kbroker:$(VERSION) -t kbroker -t kbroker-cp:8.0.0 .

BINARIES = $(if $(BINARY),$(shell $(GO) env GOHOSTOS)/$(shell $(GO) env GOHOSTARCH)=$(BINARY),$(foreach t,$(TARGETS),$(t)=bin/$(t)/kbroker))

dist: $(if $(BINARY),,cross) ## archives, deb, rpm, Helm chart and checksums in bin/dist; BINARY=file packages only that one
	rm -rf bin/dist
	internal/release/dist/package.sh '$(VERSION)' bin/dist $(BINARIES)

dist-check: ## install and use the packages, the alerts and the dashboard; runs make dist, and uses only temporary directories: RUN=Chart; SHORT=1 leaves out go install
	KBROKER_PROFILES=off $(if $(BINARY),,CGO_ENABLED=0) $(GO) test -trimpath -vet=off -v -count=1 -timeout 30m $(if $(RUN),-run '$(RUN)') $(if $(SHORT),-skip GoInstall) ./test/dist -dist '$(VERSION)'

.PHONY: release vulncheck
release: ## publish a tag as a GitHub release, with its image and chart; needs Docker, Helm and gh
	.github/release.sh '$(VERSION)' '$(RELEASE)'

cross: ## bin/OS/ARCH/kbroker for every supported system
	@for t in $(TARGETS); do \
	  echo $$t; GOOS=$${t%/*} GOARCH=$${t#*/} $(BUILD) -o bin/$$t/kbroker ./cmd/kbroker || exit 1; \
	done

.PHONY: windows windows-check
windows: ## bin/windows/amd64/kbroker.exe, in which only the client commands work
	GOOS=windows GOARCH=amd64 $(BUILD) -o bin/windows/amd64/kbroker.exe ./cmd/kbroker

windows-check: ## check the program's types for Windows; takes seconds where compiling takes minutes
	$(GO) test -count=1 -run 'WellTypedOnEverySystem/windows' ./test/arch/typed

clean: ## remove build products
	rm -rf bin

##@ Before a commit

generate: ## rewrite generated documents and golden files; read the diff before committing it
	$(GO) generate ./...

tidy-check: ## fail when generated files or go.mod are not up to date
	$(GO) mod tidy -diff
	$(GO) generate ./...
	git diff --exit-code

# Tests, the compiler and the linker are short-lived and allocate a lot, so fewer garbage collections save time.
test test-long: export GOGC ?= 400
# The race detector needs several times the memory of the heap, so the stories would not fit into 24 GB with that value.
race: export GOGC ?= $(if $(SHORT),400,100)
# No flag here may change how the product is compiled, so that the packages of a first `go run ./cmd/kbroker` are used again.
# These packages only drive the product, and optimizing them would take longer than it saves.
TEST_ONLY ?= ./test/... ./internal/admin/clustertest github.com/stretchr/testify/... github.com/cockroachdb/datadriven/... \
             $(addprefix github.com/twmb/franz-go/pkg/,kfake sr/srfake)
test: ## the quick tests, which need only Go
	@$(TEST) -short $(foreach p,$(TEST_ONLY),-gcflags='$(p)=-N -l -dwarf=false') $(if $(filter file,$(origin PKGS)),$(call except,$(NOT_QUICK)),$(PKGS))

# Tests that lack root or a program list themselves in this file, because go test shows no skip without -v.
test-long race remedies: export SKIPPED_TESTS := $(shell mktemp -u)
SHOW_SKIPPED = @if [ -e "$$SKIPPED_TESTS" ]; then sort -u "$$SKIPPED_TESTS" && rm "$$SKIPPED_TESTS"; fi

test-all: test-long race ## all tests that need only Go: test-long and race

test-long: ## the quick tests, the long stories and the searches; SHORT=1 leaves out chaos and the builds with deliberate faults
	$(TEST) $(if $(SHORT),-skip '^(TestClusterUnderChaos|TestDeliberateFaultsAreFound)$$') $(PKGS)
ifndef SHORT
	$(GO) run ./test/mutate/uncoordinated
	$(TEST) -run AbsentReplicaComesBackRight -overlay bin/uncoordinated/overlay.json ./test/cluster/storage # passes when it shows what goes wrong without coordination
endif
	$(SHOW_SKIPPED)

# CI runs this after make test. It leaves out the packages that have run in full there, and those that EXCEPT names. A package has
# more to run if its tests ask for -short, by themselves or through test/long or the harness.
WITH_LONG_TESTS = $(addprefix ./,$(sort $(dir $(shell git grep -lE 'testing\.Short|/test/(long|internal/harness)"' -- '*_test.go' ':!test/upgrade'))))
.PHONY: test-rest
test-rest:
	@$(MAKE) -s test-long SHORT=1 PKGS='$(filter $(NOT_QUICK) $(shell $(GO) list -find $(WITH_LONG_TESTS)),$(call except,$(EXCEPT)))'

race: ## the tests under the race detector; needs a C compiler; SHORT=1 takes the quick tests of the most concurrent packages
ifeq ($(RACE),)
	@echo "inconclusive: the race detector cannot run without a C compiler"
else ifdef SHORT
	$(RACE_TEST) -short $(SHARING)
	$(RACE_TEST) -short $(OVERLAPS)
else
	@$(RACE_TEST) $(call except,$(SERIAL))
	$(RACE_TEST) -short $(SERIAL)
endif
	$(SHOW_SKIPPED)

short: test

# The linter's cache holds findings with their paths. Those of another checkout would escape the exclusions in .golangci.yml.
lint: export GOLANGCI_LINT_CACHE := $(CURDIR)/bin/lint-cache
# It allocates much and keeps gigabytes, so it collects garbage rarely, but within a limit.
lint: export GOGC ?= 400
lint: export GOMEMLIMIT ?= 6GiB
lint: ## golangci-lint over code and tests, see .golangci.yml; builds the linter unless it is installed
	$(LINTER) run ./...

lint-scripts: ## ESLint, ShellCheck and Ruff over new JavaScript, shell and Python files; needs npm and Python
	test/lint/run.sh

.PHONY: lint-workflows
lint-workflows: ## actionlint over .github
	$(or $(ACTIONLINT),$(GO) run github.com/rhysd/actionlint/cmd/actionlint@v1.7.7)

vulncheck: ## known vulnerabilities in what the binary calls; needs the internet
	$(GO) run golang.org/x/vuln/cmd/govulncheck@latest ./cmd/kbroker

##@ Long searches for faults

.PHONY: nightly
nightly: FOR = 60m
nightly: ## the slow suites that have not passed since the product changed; writes test/nightly/results.md: FOR=60m RUN='chaos|upgrade'; FOR=0 only prints
	@$(GO) run ./test/nightly -for $(FOR) -run '$(value RUN)'

isolation: ## the largest requests of every API under a memory limit; ten connections, and a cgroup of 512 MB; needs root and ten minutes: RUN=^Fetch
	$(GO) test -v -count=1 -timeout 0 -run '^TestLargestRequestsUnderAMemoryLimit$$' ./test/crash -isolation '$(or $(RUN),.)'

.PHONY: leaks
leaks: ## leak each kind of state until brokers in cgroups of 128, 256 or 512 MiB refuse it, and restart them; needs root and half an hour: RUN=128
	$(GO) test -v -count=1 -timeout 0 -run '^TestLeaksEndInARefusal$$/$(or $(RUN),.)' ./test/crash -leaks

jitter: ## repeat tests while their goroutines pause at random; finds what depends on their order: PKGS=./internal/controller/quorum RUN=Observer FOR=5m
	$(GO) run ./test/jitter -for $(FOR) $(if $(RUN),-run '$(RUN)',-short) $(PKGS)

.PHONY: conditions
conditions: ## switch off each condition of compaction and elections; a quick test has to fail: RUN=sift.go AGAIN=1 MAX=100ms
	$(GO) run ./test/mutate/conditions -run '$(value RUN)' $(if $(AGAIN),-again) $(if $(MAX),-max $(MAX))

fuzz: ## every fuzz target for T (default 30s) each
	@targets=$$(git grep -oE '^func Fuzz[A-Za-z0-9_]*' -- '*_test.go') || exit 1; \
	echo "$$targets" | while read -r file name; do \
	  echo "$${file%/*} $$name"; $(GO) test -run '^$$' -fuzz "^$$name$$" -fuzztime $(T) "./$${file%/*}" || exit 1; \
	done

sim: ## a cluster under simulated faults: SEEDS=5000 [SCENARIO=groups], or SEED=7 with its trace; SHORT=1 simulates fewer groups
	SIM_SCENARIO=$(SCENARIO) SIM_SEED=$(SEED) SIM_SEEDS=$(SEEDS) $(GO) test -v -count=1 -timeout 0 -run '$(if $(SEED),^TestSeeds$$,^TestManySeeds$$)' ./test/sim
	$(if $(SEED)$(SCENARIO),,SIM_SCENARIO=drills SIM_SEEDS=550 $(GO) test -count=1 -timeout 0 -run '^TestManySeeds$$' ./test/sim)
	$(if $(SEED)$(SCENARIO),,SIM_SCENARIO=tiers SIM_SEEDS=50 $(GO) test -v -count=1 -timeout 0 -run '^TestManySeeds$$' ./test/sim)
	$(if $(SEED)$(SCENARIO),,SIM_SCENARIO=synced SIM_SEEDS=27 $(GO) test -v -count=1 -timeout 0 -run '^TestManySeeds$$' ./test/sim)
	$(if $(SEED)$(SCENARIO),,SIM_SCENARIO=points SIM_SEEDS=18 $(GO) test -v -count=1 -timeout 0 -run '^TestManySeeds$$' ./test/sim)
	$(if $(SEED)$(SCENARIO),,SIM_SCENARIO=rebuilds SIM_SEEDS=$(if $(SHORT),16,400) $(GO) test -v -count=1 -timeout 0 -run '^TestManySeeds$$' ./test/sim)
	SIM_SEED=$(SEED) SIM_SEEDS=$(SEEDS) $(GO) test -v -count=1 -timeout 0 -run '^TestSimulation$$' ./txncoord
	SIM_SEEDS=$(if $(SHORT),50,500) $(GO) test -count=1 -timeout 0 -run 'GroupSimulation$$' ./internal/coordinator/group

.PHONY: audit-histories
audit-histories: ## the audit and the repair of compacted topics, on 100,000 random histories
	$(GO) test -v -count=1 -timeout 0 -run '^TestAuditIsSound$$' ./internal/admin/audit -histories 100000

sim-seeds: ## record a seed for each deliberate fault of the simulator; stale seeds only make their test slower
	$(GO) test -v -count=1 -timeout 0 -run '^TestDeliberateFaultsAreFound$$' ./test/sim -record

##@ Real processes

SCENARIOS := $(GO) run ./test/scenarios $(if $(RUN),-run '$(RUN)') $(if $(MIRROR),-mirror) $(if $(KBROKER),-kbroker '$(abspath $(KBROKER))')

.PHONY: demo
demo: ## a replica is away while the others compact, on Apache Kafka and on kbroker; Kafka needs Java 17
	@$(SCENARIOS) -demo

scenarios: ## what a replica or a consumer has that was away during compaction: RUN=tombstone; TAGS=uncoordinated shows the faults; TIERED=1 uses tiered topics; MIRROR=1 lets a mirror be away; SHORT=1 leaves out the consumer in virtual time
	$(SCENARIOS) $(if $(TAGS),-tags $(TAGS)) $(if $(TIERED),-tiered)
	$(if $(SHORT)$(TAGS)$(TIERED)$(MIRROR)$(filter-out consumer,$(RUN)),,$(GO) test -v -count=1 -run '^TestAbsentConsumer$$' ./test/cluster/storage)

scenarios-kafka: ## the same on Apache Kafka, which has to show the faults: RUN=tombstone KAFKA=3.9.1
	$(SCENARIOS) -software kafka $(if $(KAFKA),-version $(KAFKA))

eos: ## exactly once while brokers and clients are killed: FOR=5m CLIENTS=kgo,java,python,copier,streams,streams-group,streams-eos SOFTWARE=kafka
	$(GO) run ./test/eos -for $(FOR) -software $(SOFTWARE) $(if $(CLIENTS),-clients $(CLIENTS))

chaos: SEEDS = 1
chaos: SICK_CASES = $(or $(SICK),$(if $(RUN)$(SEED)$(ZONES)$(NAMES),,kbroker/(cut-off/leader|syncs-hang/controller)))
chaos: ## three real nodes with all features, through faults and operators' mistakes: SEED=7 SEEDS=20 PARALLEL=2 ACTIONS=9 RUN=flip KBROKER=binary; T=10m also looks for leaks; SICK=kbroker measures how long a sick node stalls real clients; ZONES=1 takes nine brokers through the loss of zones; NAMES=1 takes nodes with host names through faults of DNS, reused addresses and pauses
ifdef ZONES
	$(GO) test -v -count=1 -timeout 0 -run '^TestZoneFails$$' ./test/chaos -chaos.zones '$(or $(RUN),.)' $(if $(KBROKER),-kbroker '$(abspath $(KBROKER))')
else ifdef NAMES
	$(GO) test -v -count=1 -timeout 0 -parallel $(or $(PARALLEL),2) -run '^TestNamesAndPauses$$' ./test/chaos -chaos.names '$(or $(RUN),.)' -chaos.timed \
	  -chaos.seed $(or $(SEED),1) -chaos.seeds $(SEEDS) -chaos.actions $(or $(ACTIONS),9) $(if $(KBROKER),-kbroker '$(abspath $(KBROKER))')
else ifndef SICK
	$(GO) test -v -count=1 -timeout 0 -parallel $(or $(PARALLEL),2) -run '^TestClusterUnderChaos$$' ./test/chaos -chaos.seed $(or $(SEED),1) -chaos.seeds $(SEEDS) \
	  -chaos.actions $(or $(ACTIONS),9) -chaos.only '$(RUN)' $(if $(filter file,$(origin T)),,-chaos.for $(T)) $(if $(KBROKER),-kbroker '$(abspath $(KBROKER))')
endif
	$(if $(SICK_CASES),$(GO) test -v -count=1 -timeout 0 -parallel $(or $(PARALLEL),2) -run '^TestSickNode$$' ./test/chaos -chaos.sick '$(SICK_CASES)' \
	  $(if $(SICK),-chaos.timed) $(if $(KBROKER),-kbroker '$(abspath $(KBROKER))'))

.PHONY: ordinary
ordinary: SEEDS = 1
ordinary: ## the same nodes through everyday events; those must cause no needless wait or finding: SHORT=1 SEED=7 SEEDS=3 RUN=bucket KBROKER=binary; ZONES=1 takes nine brokers in three zones
ifdef ZONES
	$(GO) test -v -count=1 -timeout 0 -run '^TestOrdinaryDayInZones$$' ./test/ordinary -ordinary.zones '$(or $(RUN),.)' $(if $(KBROKER),-kbroker '$(abspath $(KBROKER))')
else
	$(GO) test -v -count=1 -timeout 0 -parallel $(or $(PARALLEL),2) $(if $(SHORT),-short) -run '^TestOrdinaryDay$$' ./test/ordinary -ordinary \
	  -ordinary.seed $(or $(SEED),1) -ordinary.seeds $(SEEDS) -ordinary.only '$(RUN)' $(if $(KBROKER),-kbroker '$(abspath $(KBROKER))')
endif

.PHONY: maintenance
maintenance: ## applications of nine client libraries through restarts and other maintenance, beside Apache Kafka; needs Java, Python and npm: RUN=restart CLIENTS=kafkajs,java KBROKER=binary; SHORT=1 plays only a rolling restart of kbroker under KafkaJS; FAULTS=1 shows that it finds three deliberate faults
	$(GO) test -v -count=1 -timeout 0 -run '^Test$(if $(FAULTS),DeliberateFaultsOfPortsAreFound,$(if $(SHORT),RollingRestartSparesKafkaJS,Maintenance))$$' ./test/ordinary \
	  -maintenance '$(or $(if $(SHORT),^rolling-restart),$(value RUN),.)' -maintenance.clients '$(CLIENTS)' $(if $(KBROKER),-kbroker '$(abspath $(KBROKER))')

.PHONY: readers
readers: ## eight client libraries read compacted topics while replicas come and go; needs Java, Python and npm: SHORT=1 SEED=7 CLIENTS=java,kafkajs TOPICS=tiered RETENTION=1m SOFTWARE=kafka KBROKER=binary
	$(GO) test -v -count=1 -timeout 90m $(if $(SHORT),-short) -run '^TestEveryReaderEndsRight$$' ./test/readers -readers -software $(SOFTWARE) -seed $(or $(SEED),1) \
	  -clients '$(CLIENTS)' -topics '$(TOPICS)' -retention $(or $(RETENTION),$(if $(SHORT),12s,20s)) $(if $(KBROKER),-kbroker '$(abspath $(KBROKER))')
	$(if $(SHORT)$(CLIENTS)$(TOPICS),,$(GO) test -v -count=1 -timeout 30m -run '^TestReadersThatWereAway' ./test/readers -readers $(if $(KBROKER),-kbroker '$(abspath $(KBROKER))'))

.PHONY: tables
tables: ## produce and copy on tables that Java, librdkafka and Sarama write; also runs the manual's examples; needs Java and Python: KBROKER=binary
	$(GO) test -v -count=1 -timeout 30m -run '^Test(CommandsKeepEachClients|TheManualsExamplesKeepA|UndoKeepsA)TableRight$$' ./test/readers -readers \
	  $(if $(KBROKER),-kbroker '$(abspath $(KBROKER))')

.PHONY: powercut
powercut: ## power cuts of one node and of three on loop devices; needs Linux and root: SHORT=1 CUTS=100 RUN=one-node KBROKER=binary
	$(GO) test -v -count=1 -timeout 0 -parallel 2 -run '^TestPowerCuts$$/$(RUN)' ./test/powercut -powercut -powercut.cuts $(or $(CUTS),$(if $(SHORT),2,30)) \
	  $(if $(KBROKER),-kbroker '$(abspath $(KBROKER))')

upgrade: ## opens the data of each release, which is built from git history, and rolls from the last: RUN=Rolling KBROKER=binary; SHORT=1 leaves out 10,000 topics, 600,000 people and the advice of messages, and most tests of the releases between the first and the last
	$(GO) test -tags upgrade -v -count=1 -timeout 90m $(if $(SHORT),-short -skip 'TenThousandTopics|600000People|Advice',-parallel 5) $(if $(RUN),-run '$(RUN)') ./test/upgrade $(if $(KBROKER),-kbroker '$(abspath $(KBROKER))')

takeover: ## Apache Kafka 3.9.1, 4.2.0 and 4.4.0 move to kbroker and back under load; needs Java and Maven: SHORT=1 RUN=WholeMove/3.9
	$(GO) test -v -count=1 -timeout 90m $(if $(SHORT),-short) -run '$(or $(RUN),$(if $(SHORT),WholeMove/4.4|Manual))' ./test/takeover -takeover

.PHONY: mirror
mirror: ## mirrors of Apache Kafka 4.4.0 and, with ZooKeeper, 3.9.1, 2.8.2 and 2.4.1; needs Java and Maven: SHORT=1 RUN=Kafka/3.9/streams KBROKER=binary
	$(GO) test -v -count=1 -parallel 4 -timeout 60m $(if $(SHORT),-short) $(if $(RUN),-run '$(RUN)') ./test/mirror -mirror $(if $(KBROKER),-kbroker '$(abspath $(KBROKER))')

.PHONY: pipelines
pipelines: ## Flink, Spark, Spring and Debezium through kills, pauses, migrations and a broker's absence; needs Java, Maven and PostgreSQL: RUN=Engines/failover KBROKER=binary
	$(GO) test -v -count=1 -timeout 60m $(if $(RUN),-run '$(RUN)') ./test/pipelines -pipelines $(if $(KBROKER),-kbroker '$(abspath $(KBROKER))')

.PHONY: remedies
remedies: ## follow the advice of messages; includes that which takes huge input or real time; needs 4 GB of memory: RUN=HugeInput
	$(GO) test -count=1 -p 1 -timeout 60m -run '$(or $(RUN),Remed)' ./test/cluster/... ./test/crash -nightly
	$(SHOW_SKIPPED)

.PHONY: tier
tier: ## tiered storage on real stores and emulators; a directory, SeaweedFS, MinIO, fake-gcs-server, Azurite and, if installed, Ceph; needs micromamba and npm: KBROKER=binary RUN=azure; SHORT=1 runs fewer cases and does not build fake-gcs-server
	$(GO) test -v -count=1 -parallel 3 -timeout 60m $(if $(SHORT),-short) $(if $(RUN),-run '/$(RUN)') ./test/tier -tier $(if $(KBROKER),-kbroker '$(abspath $(KBROKER))')

.PHONY: containers
containers: ## the image, compose files and Testcontainers on your Docker engine; without one, or with KBROKER=binary, on a private one: SHORT=1 RUN=Vendor; AUTOCRLF=1 builds from a clone as Git for Windows makes it
	$(GO) test -v -count=1 -parallel 3 -timeout 30m $(if $(SHORT),-short) $(if $(RUN),-run '$(RUN)') ./test/containers -containers $(if $(AUTOCRLF),-autocrlf) $(if $(KBROKER),-kbroker '$(abspath $(KBROKER))')

.PHONY: hosts
hosts: ## the deb and the deployment pages under systemd; on Debian machines in namespaces; needs Debian or Ubuntu on amd64, Java and root: RUN=Upgrad KBROKER=binary OLD=binary-of-0.7.0
	GO='$(GO)' KBROKER='$(abspath $(KBROKER))' OLD='$(abspath $(OLD))' test/hosts/run.sh -test.run '$(RUN)'

.PHONY: arm64
arm64: $(if $(KBROKER),,build) ## nodes on emulated arm64 and on amd64 take turns on the same data; needs Linux on amd64 and qemu-user: KBROKER=binary
	$(MAKE) cross TARGETS=linux/arm64
	$(GO) test -v -count=1 -timeout 30m -run BetweenArchitectures ./test/hosts -hosts.arm64 '$(abspath bin/linux/arm64/kbroker)' \
	  -hosts.amd64 '$(abspath $(or $(KBROKER),bin/kbroker))'

.PHONY: macos-files
macos-files: ## the quick tests on Linux, with the source files of macOS through an overlay: PKGS=./partition
	GO='$(GO)' test/hosts/macos.sh $(MAKE) test

.PHONY: kubernetes
kubernetes: $(if $(KBROKER)$(CONTEXT),,build) ## the Helm chart on real pods; in a private cluster or with CONTEXT=name IMAGE=repository:tag in yours: SHORT=1 RUN=Secured KBROKER=binary
	CGO_ENABLED=0 $(GO) test -v -count=1 -parallel $(or $(PARALLEL),3) -timeout 2h -run '$(or $(RUN),$(if $(SHORT),InstallAndUpdate))' ./test/kubernetes -kubernetes \
	  $(if $(CONTEXT),-context '$(CONTEXT)' -image '$(IMAGE)' -released-image '$(RELEASED_IMAGE)',-kbroker '$(abspath $(or $(KBROKER),bin/kbroker))')

.PHONY: console
console: $(if $(KBROKER),,build) ## the web console in a browser; needs Node.js and Chromium: CHROMIUM=path KBROKER=binary SHOTS=folder; FIREFOX=firefox-esr takes that browser
	cd test/console && npm install --no-package-lock --no-audit --no-fund && $(if $(KBROKER),KBROKER='$(abspath $(KBROKER))') node --test --test-concurrency=2 --test-reporter=spec *.test.js

.PHONY: keycloak
keycloak: $(if $(KBROKER),,build) ## single sign-on and ACLs for groups with a real Keycloak; needs Java, Maven, Node.js and Chromium: CHROMIUM=path KBROKER=binary
	cd test/console && npm install --no-package-lock --no-audit --no-fund
	$(if $(KBROKER),KBROKER='$(abspath $(KBROKER))') $(GO) run ./test/console/keycloak

##@ Benchmarks

# A whole run of bench-kafka writes test/bench/results.md; RUN=T1 runs the cases whose name matches and only prints.
MEASURE := $(GO) run ./test/bench $(if $(RUN),-run '$(RUN)',$(if $(QUICK),-quick)) $(if $(CELLS),-cells '$(value CELLS)') $(if $(SHORT),-shown) $(if $(KBROKER),-kbroker '$(KBROKER)')
PAGE_CASES := full speed|read side|^librdkafka|start and memory|synced|mixed|fixed costs|compaction(, plain|, zstd| of tables| of changes)

bench: ## throughput, latency and footprint beside yardsticks measured in the same run: RUN='T1 |T2'
	$(MEASURE)

bench-kafka: ## full speed, mixed load, synced writes and compaction beside Apache Kafka; takes about two hours; SHORT=1 for only the page's rows; QUICK=1 for the mixed load's targets; RUN='T1 |T2' and CELLS choose cases, and PAGE=1 replaces their rows on the page
	$(MEASURE) -beside kafka $(if $(RUN),$(if $(PAGE),-page docs/reference/performance.md),$(if $(QUICK),-run mixed,-run '$(PAGE_CASES)$(if $(SHORT),,|production)' -page))

.PHONY: bench-summary
bench-summary: ## the figures of the README and the performance page, from one run beside Apache Kafka; takes about an hour on an idle machine, needs root, and rewrites both
	$(GO) run ./test/bench -beside kafka -summary -page

.PHONY: scale
scale: ## terabytes on one node, 30,000 partitions and 50 million keys; needs Linux, Java, Maven and 25 GB of disk: PERCENT=10 RUN=Terabytes KBROKER=binary
	$(GO) test -v -count=1 -timeout 0 $(if $(RUN),-run '$(RUN)') ./test/scale -scale $(or $(PERCENT),100) $(if $(KBROKER),-kbroker '$(abspath $(KBROKER))')

bench-cost: ## CPU time of produce and fetch beside an older build, about 5 minutes: OLD=path/to/kbroker
	$(GO) run ./test/bench -beside '$(OLD)' -run '^cost'

-include test/compat/compat.mk
