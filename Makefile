# Targets only; the logic is in scripts/ and packaging/. Every target installs what it needs first (Bun and the dev
# tools, from npm).
export PATH := $(CURDIR)/.tools/bin:$(CURDIR)/node_modules/.bin:$(PATH)
# The architecture of `executable`, `image`, `deb` and `rpm`: amd64 or arm64. Either can be built on both.
ARCH ?= $(if $(filter aarch64 arm64,$(shell uname -m)),arm64,amd64)
# No target is a file.
.PHONY: $(shell sed -n 's/^\([a-z0-9-]*\):.*/\1/p' Makefile)

##@ Every day

run: build ## a server on ./data{1...4}; NODES=4: a four-node cluster; SITES=2: two stores that replicate a bucket; each server takes two ports from ADDRESS=:9000 on, for S3 and its console
	@NODES=$(NODES) SITES=$(SITES) scripts/run.sh

help: ## this list
	@awk -f scripts/help.awk Makefile

check: setup ## format, lint, floating promises, types, tidy rules
	@scripts/check.sh

unit: setup ## the quick tests, for each save: under a minute
	@scripts/codec.sh && scripts/test-summary.sh test/unit test/unit/drive-contract test/unit/tidy/tidy.test.ts

test: setup ## all tests that need no other programs, or TESTS="test/e2e/api …"; last line "N passed, N failed, N skipped"
	@scripts/codec.sh && scripts/short-lived.sh scripts/test-summary.sh $(or $(TESTS),test)

format: setup ## rewrite the sources in the project's format
	@biome format --write .

reference: setup ## docs/reference from the tables in the sources
	@bun test/unit/pages/reference.ts

audit: ## the dependencies against the registry's advisories; needs the network, so `make ci` leaves it out
	@scripts/setup.sh && scripts/audit.sh

ci: ## check, test, test-slow, native, and short forms of the trials with real nodes, clients and packages; one sum
	@scripts/ci.sh

##@ Build and package

setup: ## Bun into .tools, dependencies into node_modules, the console's browser application into build
	@scripts/setup.sh && scripts/console.sh

build: setup ## dist/sherd, one executable
	@scripts/codec.sh && scripts/build.sh

executable: setup ## dist/sherd-linux-ARCH, for every processor of that architecture: ARCH=arm64, MUSL=1 for musl in place of glibc
	@scripts/build.sh $(ARCH)$(if $(MUSL),-musl)

image: setup ## a container image in dist/, without a registry or an engine: ARCH=arm64
	@scripts/codec.sh && scripts/build.sh $(ARCH) && packaging/image/build.sh $(ARCH)

deb: setup ## a Debian package with a unit for systemd, in dist/: ARCH=arm64
	@scripts/codec.sh && scripts/build.sh $(ARCH) && packaging/debian/build.sh $(ARCH)

rpm: setup ## an RPM with the same contents, in dist/; needs rpmbuild: ARCH=arm64
	@scripts/codec.sh && scripts/build.sh $(ARCH) && packaging/rpm/build.sh $(ARCH)

release: setup ## all files of a release in dist/release: KEY=FILE signs them (docs/internals/release.md)
	@scripts/codec.sh && KEY='$(KEY)' packaging/release.sh

clean: ## removes build outputs; never data
	@rm -rf build dist

##@ Models, simulators and fuzzers

# The variables of `seedsToRun` in test/support/seeded.ts, for one family of tests.
seeds = SHERD_$(1)_SEED=$(SEED) SHERD_$(1)_SEEDS=$(or $(SEEDS),$(2)) SHERD_$(1)_FROM=$(FROM)

nightly: build ## fresh seeds of the search, the model, simulators and fuzzers, mutants and linearizability: MINUTES=n (60), SUITES="search fuzz" picks some
	@MINUTES=$(MINUTES) SUITES='$(SUITES)' bun test/support/nightly/main.ts

verify: setup ## Spin explores every state of the protocol's specification, and finds the fault of each rule that is taken out: SHORT=1, or BOUNDS='2+2 fences=2' (test/protocol/spec/README.md)
	@SHORT=$(SHORT) BOUNDS='$(BOUNDS)' bun test/protocol/spec/main.ts

search: setup ## random scripts of late and lost messages on the code of the protocol: MINUTES=n of CPU time (1) or SEEDS=n, FROM=n sets the first seed, SEED=n or SCRIPT=text traces one run, MUTANT=name plants a bug
	@scripts/codec.sh && MINUTES=$(MINUTES) SEED=$(SEED) SEEDS=$(SEEDS) FROM=$(FROM) SCRIPT='$(SCRIPT)' WITHOUT='$(WITHOUT)' \
		MUTANT='$(MUTANT)' bun $(if $(MUTANT),--preload ./test/sim/mutants/loader.ts) test/protocol/schedules/main.ts

model-pools: setup ## the model of several pools, with moves and marks: SEEDS=n (50000), FROM=n, SEED=n traces one run, MUTANT=name or all
	@SEED=$(SEED) SEEDS=$(SEEDS) FROM=$(FROM) MUTANT='$(MUTANT)' bun test/protocol/model/pools/main.ts

sim: setup ## the simulator's tests in their long form: SEED=n replays one run, SEEDS=n sets the number of runs, FROM=n the first seed, TESTS=file picks tests
	@scripts/codec.sh && LONG=1 $(call seeds,SIM) scripts/test-summary.sh $(or $(TESTS),test/sim)

sim-cluster: setup ## several nodes that all write, under every fault, also during resizes: SEED=n, SEEDS=n (300), FROM=n, FAULTS=cut,kill or none, TIMES=given, MOVING=movers or operator, LAYOUT=2x1 (pools x sets; docs/cluster.md)
	@scripts/codec.sh && LONG=1 SHERD_CLUSTER_SIM=all $(call seeds,CLUSTER) SHERD_CLUSTER_FAULTS=$(FAULTS) \
		SHERD_CLUSTER_LAYOUT=$(LAYOUT) SHERD_CLUSTER_TIMES=$(TIMES) SHERD_CLUSTER_MOVING=$(MOVING) \
		scripts/test-summary.sh $(or $(TESTS),test/sim/cluster/cluster.test.ts $(if $(FAULTS)$(LAYOUT)$(TIMES)$(MOVING),,test/sim/cluster/resizes.test.ts))

sim-sites: setup ## sites with replication, lifecycle, tiers and users, under partitions, losses and wrong clocks: SEED=n, SEEDS=n (200), FROM=n
	@scripts/codec.sh && LONG=1 $(call seeds,SITES,200) scripts/test-summary.sh $(or $(TESTS),test/sim/sites)

sim-weeks: setup ## a cluster and its replica live for DAYS=n (90) simulated days with constant data, and nothing may grow: SEED=n
	@scripts/codec.sh && SHERD_WEEKS_DAYS=$(DAYS) SHERD_WEEKS_SEED=$(SEED) scripts/test-summary.sh test/sim/weeks/weeks.slow.ts

sim-mutants: setup ## mutants of the code, one by one: each must be caught within ten minutes; MUTANT=name tries one, MUTANT=nodes those of a cluster, MUTANT=scripts those that test/protocol/schedules catches, MUTANT=sites those of replication, MUTANT=space those of full drives
	@scripts/codec.sh && MUTANT="$(MUTANT)" bun test/sim/mutants/main.ts

crash-points: setup ## a recorded run of the storage layer, and the last renames of a resize, with a power cut at every step, unsynced writes lost in sampled subsets: SEED=n, SEEDS=n (2), FROM=n
	@scripts/codec.sh && LONG=1 CRASH_STRIDE=1 $(call seeds,CRASH) scripts/test-summary.sh test/sim/crash-points.test.ts test/sim/resize-crash-points.test.ts

fuzz: setup ## SECONDS_EACH=n bounds each target, SEED=n selects another sequence, TESTS=file picks targets
	@scripts/codec.sh && SHERD_FUZZ_SEED=$(SEED) SHERD_FUZZ_SECONDS=$(SECONDS_EACH) scripts/test-summary.sh $(or $(TESTS),test/fuzz)

fuzz-native: ## the codec's C code with sanitizers: SECONDS_EACH=n bounds each target (60), TARGETS="s2 dare" picks some, INPUTS=file replays a failure
	@SECONDS_EACH=$(SECONDS_EACH) SEED=$(SEED) TARGETS='$(TARGETS)' INPUTS='$(INPUTS)' scripts/fuzz-native.sh

native: ## the codec's C tests: every ISA, with sanitizers, and for arm64 under qemu
	@scripts/codec-native.sh

##@ Real servers under faults

test-slow: setup ## the costly tests on real servers, which `make test` leaves out: clusters, sites, crashes, floods
	@scripts/codec.sh && scripts/short-lived.sh scripts/test-summary.sh $(wildcard $(addsuffix /*.slow.ts,test/e2e/server test/e2e/api test/e2e/security))

test-busy: setup ## `make test` while four busy loops load the CPU
	@scripts/codec.sh && scripts/short-lived.sh scripts/test-busy.sh $(TESTS)

cluster: build ## four real nodes are killed, frozen, partitioned and replaced: SHORT=1 runs a short form, TRIALS="kill outage" picks some
	@SHERD_BIN=$(CURDIR)/dist/sherd scripts/cluster.sh $(TRIALS)

resize: build ## real servers and nodes get more drives or fewer, under load, kills and turning back; with `minio` on the PATH, MinIO before and after; TESTS=file picks tests
	@SHERD_BIN=$(CURDIR)/dist/sherd scripts/test-summary.sh $(or $(TESTS),$(wildcard test/e2e/resize/*.slow.ts))

surroundings: build ## a real server on exFAT, with a folder of root, on read-only, missing and full disks, and with a fast clock; needs root, exfat-fuse, exfatprogs and faketime
	@SHERD_BIN=$(CURDIR)/dist/sherd scripts/test-summary.sh test/e2e/filesystems/surroundings.slow.ts

disks: build ## a real server on XFS over a model of a hard disk, cold and with 600,000 keys: CASES="latency streams" picks some, IMAGES=DIR keeps the stores; needs root, xfsprogs, loop devices and FUSE
	@SHERD_BIN=$(CURDIR)/dist/sherd IMAGES='$(IMAGES)' python3 test/e2e/hard-disks/main.py $(CASES)
upgrade: build ## real nodes roll to a build that is one version ahead, back, and finish, under load and kills: OLD=FILE rolls from that executable to dist/sherd
	@SHERD_BIN=$(CURDIR)/dist/sherd OLD='$(OLD)' scripts/test-summary.sh test/e2e/upgrade/upgrade.slow.ts

linearizability: build ## clients and faults against real nodes, with a check of every key's history; needs root, Go and nft: ARGS="-help"
	@test/e2e/linearizability/run.sh $(ARGS)

crash: setup ## kill -9 before every step of every operation, then under load for KILL_SECONDS (default 60)
	@scripts/codec.sh && CRASH_STRIDE=1 KILL_SECONDS=$${KILL_SECONDS:-60} scripts/test-summary.sh test/e2e/server/crash.slow.ts test/e2e/server/kill-loop.slow.ts

memory: build ## slow clients, a PUT of 5 GiB, 10,000 parts, 1,000 clients in 256 MiB: 4 minutes, 12 GB below TMPDIR
	@SHERD_BIN=$(CURDIR)/dist/sherd bun test/e2e/memory/main.ts

##@ Against other programs

compat: build ## real clients and MinIO's drives against dist/sherd; SUITES="aws rclone" picks some, NODES=4 runs four nodes, SHORT=1 a short form
	@test/compat/run.sh $(SUITES)

differential: build ## the same requests to sherd and to MinIO (`minio` on the PATH, or MINIO=FILE): SEED=n, SEEDS=n (3), ONLY=regex, VERBOSE=1
	@SHERD_BIN=$(CURDIR)/dist/sherd MINIO='$(MINIO)' SEED=$(SEED) SEEDS=$(SEEDS) ONLY='$(ONLY)' VERBOSE=$(VERBOSE) bun test/compat/differential/main.ts

client-test: build ## the same command lines with `sherd client` and with MinIO's mc, against sherd and MinIO (both on the PATH)
	@SHERD_BIN=$(CURDIR)/dist/sherd scripts/test-summary.sh test/compat/client.slow.ts

interop: build ## site replication with mc, and import from a real MinIO (`minio` on the PATH, or MINIO=FILE)
	@SHERD_BIN=$(CURDIR)/dist/sherd MINIO='$(MINIO)' IMPORT_FROM=minio scripts/test-summary.sh test/e2e/api/import.slow.ts
	@SHERD_BIN=$(CURDIR)/dist/sherd scripts/test-summary.sh test/compat/brokers/minio-client.slow.ts
	@SHERD_BIN=$(CURDIR)/dist/sherd MINIO='$(MINIO)' test/compat/sites.sh

targets: build ## events to real servers, naming those that are not installed: TARGETS="redis nats" picks some, KAFKA_LIBS=DIR has Kafka's jars
	@SHERD_BIN=$(CURDIR)/dist/sherd TARGETS='$(TARGETS)' scripts/test-summary.sh test/compat/brokers/targets.slow.ts

console-test: build ## the web console in Chromium (`chromium` on the PATH, or CHROMIUM=FILE): ONLY="objects sharing" picks files
	@SHERD_BIN=$(CURDIR)/dist/sherd CHROMIUM='$(CHROMIUM)' TESTS_AT_ONCE=1 scripts/test-summary.sh \
		$(if $(ONLY),$(ONLY:%=test/e2e/console/%.slow.ts),$(wildcard test/e2e/console/*.slow.ts))

s3-tests: build ## ceph's s3-tests against dist/sherd: S3TESTS_DIR names a checkout, ARGS="-k acl" picks some
	@test/compat/s3-tests/run.sh $(ARGS)

packages: build ## entry point, image, packages, executables and chart, each tested as a user would run it: SUITES="entrypoint image deb rpm libc chart kubernetes" picks some
	@test/compat/run.sh $(or $(SUITES),entrypoint image deb rpm $(if $(SHORT),,libc) chart kubernetes)

##@ Measure

bench: build ## micro benchmarks, then load against a running server
	@scripts/bench.sh $(ARGS)

bench-minio: build ## the table and the chart of bench/README.md, against `minio` on the PATH or MINIO=FILE: ARGS="--help"
	@MINIO='$(MINIO)' bun bench/minio/main.ts $(ARGS)

bench-growth: setup ## the table of docs/cluster.md, from simulated clusters: ARGS="4 16" picks the numbers of nodes
	@scripts/codec.sh && bun bench/macro/growth.ts $(ARGS)

memory-limit: build ## the peak memory of dist/sherd under a limit: ARGS="--limit 256 --drives 4 --where DIR"
	@bun bench/macro/memory.ts $(ARGS)

coverage: setup ## line coverage of the tests that run in-process: a table, and coverage/lcov.info
	@scripts/codec.sh && bun test --timeout 600000 --only-failures --coverage --coverage-reporter=text --coverage-reporter=lcov \
		$(or $(TESTS),test/unit test/unit/drive-contract test/sim test/fuzz)
