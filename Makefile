# Targets only; the logic is in scripts/ and packaging/. Every target installs what it needs first (Bun and the dev
# tools, from npm).
export PATH := $(CURDIR)/.tools/bin:$(CURDIR)/node_modules/.bin:$(PATH)
# The architecture of `static`, `image`, `deb` and `rpm`: amd64 or arm64. Either can be built on both.
ARCH ?= $(if $(filter aarch64 arm64,$(shell uname -m)),arm64,amd64)
# No target is a file.
.PHONY: $(shell sed -n 's/^\([a-z0-9-]*\):.*/\1/p' Makefile)

##@ Every day

run: build ## a server on ./data{1...4}; NODES=4: a four-node cluster; SITES=2: two stores that replicate a bucket; each server takes two ports from ADDRESS=:9000 on, for S3 and its console
	@NODES=$(NODES) SITES=$(SITES) scripts/run.sh

help: ## this list
	@awk -f scripts/help.awk Makefile

check: setup ## format, lint, floating promises, types, unused exports, tidy rules
	@scripts/check.sh

format: setup ## rewrite the sources in the project's format
	@biome format --write .

reference: setup ## docs/reference from the tables in the sources
	@bun test/unit/pages/reference.ts

audit: ## the dependencies against the registry's advisories; needs the network, so `make ci` leaves it out
	@scripts/setup.sh && scripts/audit.sh

##@ Test (see test/README.md)

# Make exports the variables of its command line, such as SUITE and SEED, to the runner.
RUNNER = bun test/support/runner/main.ts

unit: setup ## the unit tests, in under a minute
	@scripts/codec.sh && SUITE=unit $(RUNNER) test

test: setup ## the tests for each commit, in about three minutes: SUITE=name runs another suite, ONLY=word selects files or cases
	@scripts/codec.sh && $(RUNNER) test

suites: setup ## list all suites with their purpose and duration, and whether they have passed on this commit
	@$(RUNNER) list

ci: setup ## `make test`, then the suites of the tier ci
	@scripts/codec.sh && $(RUNNER) ci

nightly: setup ## every suite that has not yet passed on this commit, with new seeds: SUITE="search fuzz-long" selects suites
	@scripts/codec.sh && $(RUNNER) nightly

##@ Build and package

setup: ## Bun into .tools, dependencies into node_modules, the console's browser application into build
	@scripts/setup.sh && scripts/console.sh

build: setup ## dist/sherd, one executable
	@scripts/codec.sh && scripts/build.sh

static: setup ## dist/sherd-linux-ARCH, one static executable that needs no libraries: ARCH=arm64
	@scripts/build.sh $(ARCH)

image: setup ## a container image in dist/, without a registry or an engine: ARCH=arm64
	@scripts/codec.sh && scripts/build.sh $(ARCH)-dynamic && packaging/image/build.sh $(ARCH)

deb: setup ## a Debian package with a unit for systemd, in dist/: ARCH=arm64
	@scripts/codec.sh && scripts/build.sh $(ARCH)-dynamic && packaging/debian/build.sh $(ARCH)

rpm: setup ## an RPM with the same contents, in dist/; needs rpmbuild: ARCH=arm64
	@scripts/codec.sh && scripts/build.sh $(ARCH)-dynamic && packaging/rpm/build.sh $(ARCH)

release: setup ## all files of a release in dist/release: KEY=FILE signs them (docs/internals/release.md)
	@scripts/codec.sh && KEY='$(KEY)' packaging/release.sh

clean: ## removes build outputs; never data
	@rm -rf build dist

##@ Measure

bench: build ## micro benchmarks, then load against a running server: BENCH=minio or BENCH=macro/growth runs another benchmark of bench/, with the options in ARGS
	@scripts/bench.sh $(ARGS)

coverage: setup ## line coverage of the tests that run in-process, as a table and in coverage/lcov.info: ONLY=test/unit selects files
	@scripts/codec.sh && bun test --timeout 600000 --only-failures --coverage --coverage-reporter=text --coverage-reporter=lcov \
		$(or $(ONLY),test/unit test/sim test/fuzz)
