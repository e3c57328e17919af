# What a developer needs, in one place. `make help` describes the targets.

target := $(or $(CARGO_TARGET_DIR),target)
quorate := $(target)/debug/quorate
# Prints a heading like those of the set-up.
say = @printf '\033[1m==> %s\033[0m\n' '$(1)'
faults = --features quorate/fault-injection
# The program with the features that the tests give its crates, so that they compile none again.
program = --locked -p quorate -p quorate-host -p xtask -p quorate-guest $(faults) --features quorate-guest/cron
export RUSTC_WRAPPER ?= $(abspath xtask/rustc.sh)
# Builds modules into $(target)/modules, with the xtask that `make build` has compiled.
modules = CARGO_MANIFEST_DIR=$(abspath xtask) $(target)/debug/xtask modules --out $(target)/modules
# With `--workspace`, which `cargo run` lacks, the crates have the features that the tests give them.
proof = cargo build --locked --workspace $(faults) --bin proof && \
	CARGO_MANIFEST_DIR=$(abspath tests) $(target)/debug/proof
optimised = cargo build --locked -p quorate $(also) --profile production
# Leaves the lake out. The build shares the compiled libraries of the folder $(1), but its program
# goes to a folder of its own.
without_lake = --no-default-features --config 'build.build-dir="$(abspath $(1))"' --target-dir $(target)/host-only
has_micromamba := $(shell command -v micromamba)

# Some targets have parts, of which ONLY chooses one. `parts` names them, and refuses any other word.
# `wanted` is empty if ONLY has chosen another part than $(1).
parts = $(if $(filter-out $(1),$(ONLY)),$(error `make $@` has no part $(ONLY): set ONLY to one of: $(1)))
wanted = $(filter $(1),$(or $(ONLY),$(1)))

nextest = cargo nextest run --locked --workspace --no-fail-fast $(if $(COSTS),$(record_costs))
record_costs = --config 'target."cfg(unix)".runner = ["$(abspath xtask/cost.sh)"]'
# Runs the groups $(1) of .config/test-groups.txt, with the options $(2) of nextest.
run_tests = filter=$$(python3 -B xtask/choose_tests.py $(1)) && $(nextest) $(2) -E "$$filter"
# Many tests wait for disks, elections and clients, so there are more of them than processors. Two
# more run in the background: see .config/nextest.toml.
crowded = --test-threads $(shell expr $$(getconf _NPROCESSORS_ONLN) \* 3 / 2 + 2)

# No target is a file.
.PHONY: $(shell sed -n 's/^\([a-z-]*\):.*/\1/p' Makefile)

### Every day

help:             ## this list
	@sed -n 's/^### /\n/p; s/^\([a-z-]*\):.*## /  make \1\t/p' Makefile | expand -t 23

# All clusters of this checkout compile each module once.
run demo test-engines test-host-only test-upgrade: export QUORATE_COMPILED_MODULES = $(abspath $(target))/debug/compiled-modules

run:              ## three frontends with a sample; args=--reset starts over
	@xtask/setup.sh client
	@xtask/setup.sh lake-tools >/dev/null & $(MAKE) --no-print-directory build; built=$$?; wait; exit $$built
	@xtask/run.sh $(quorate) $(args)

demo: build       ## a service, a live query, a swap from Rust to TypeScript; then the lake, with a failover
	@$(modules) bank catalog@2.0.0 needs-owner
	@xtask/demo.sh $(quorate) $(target)/modules

t:                ## name=PART: the tests with such a name, by the cheapest build
	@xtask/one-test.sh "$$name" $(args)

test: compile-tests  ## tests of each feature, with real clusters and clients
	$(call say,running the tests)
	@cargo test --locked --quiet --doc --workspace
	@$(call run_tests,features,$(crowded))
	@xtask/test-all.sh --others

# Where cargo-deny keeps the advisories of RustSec. Once they are there, each run checks them.
advisories = $(wildcard $(or $(CARGO_HOME),$(HOME)/.cargo)/advisory-dbs/*/crates)

lint: setup       ## formatting, lints, types and licences; ADVISORIES=yes also downloads known holes of libraries
	cargo fmt --check
	ruff=$$(xtask/setup.sh ruff) && "$$ruff" check --no-cache && "$$ruff" format --no-cache --check
	tools=$$(xtask/setup.sh wheel) && clients=$$(xtask/setup.sh lake-tools) && \
		PYTHONPATH=$$(echo "$$tools"/lib/python3*/site-packages) "$$clients/bin/python" -m mypy \
		--config-file python/mypy.ini --cache-dir $(target)/mypy python/quorate
	tools=$$(xtask/setup.sh wheel) && clients=$$(xtask/setup.sh width) && \
		MYPYPATH=python PYTHONPATH=$$(echo "$$tools"/lib/python3*/site-packages) "$$clients/bin/python" -m mypy \
		--config-file python/mypy.ini --follow-imports silent --cache-dir $(target)/mypy-width tests/width
	xtask/setup.sh console && cd host/console && npm run --silent lint
	xtask/lint-typescript.sh
	cargo clippy --locked --workspace --all-targets -- -D warnings
	cargo clippy --locked -p quorate-script --no-deps --target wasm32-unknown-unknown -- -D warnings
	cargo clippy $(program) --no-default-features -- -D warnings
	@xtask/setup.sh deny
	cargo deny --locked check --allow duplicate bans licenses sources $(if $(ADVISORIES)$(advisories),advisories)
	@$(if $(ADVISORIES)$(advisories),true,echo 'The advisories were not checked: `make lint ADVISORIES=yes` downloads them.')

docs:             ## the manual and the SDKs' references as a site, in target/docs/site; checks its links
	@python=$$(xtask/setup.sh python) && "$$python" -B xtask/docs.py $(target)/docs

### Builds for development

setup:            ## install what the build needs; TOOLS=component installs `cargo component` instead
	@xtask/setup.sh $(or $(TOOLS),host guest client)

# `make run` and all tests share this build. Only `production` makes a program for packages.
build:            ## the program, with the catalog, and with the crash points that tests use
	@xtask/libraries.sh take $(target)
	@xtask/setup.sh guest client host -- cargo build $(program) --lib
	$(call say,compiling Quorate; the README says how long a first build takes)
	@cargo build $(program)
	@mkdir -p $(target)/debug/compiled-modules
	@xtask/libraries.sh offer $(target)

# The first build of the tests is cheaper if it is not incremental: see xtask/rustc.sh.
compile-tests: export NOT_INCREMENTAL ?= $(if $(wildcard $(target)/debug/build/quorate-tests/*/out/it-*),,tests)

# One call of Cargo builds the program and the tests, so that no processor waits for the program.
compile-tests:    ## the same, and all tests in Rust with their modules and clients
	@xtask/libraries.sh take $(target)
	@xtask/setup.sh guest client c tests host -- cargo build --locked --workspace --lib $(faults)
	@xtask/setup.sh promtool >/dev/null
	$(call say,compiling the program and the tests)
	@xtask/setup.sh lake-tools azurite provider typescript node >/dev/null & cargo nextest run --locked --workspace --no-run && wait $$!
	@cargo build --locked --quiet -p quorate-smith --features generate --target-dir $(target)/smith
	@xtask/libraries.sh offer $(target)
	$(call say,compiling the modules to machine code)
	@$(target)/debug/proof precompile

bindings: setup   ## the SDK's bindings, after a change of wit/
	cargo run --locked -p xtask --features bindings -- bindings

### Optimised builds

production:       ## the program: target/package/production/quorate; PGO=yes builds twice, with a profile
ifeq ($(PGO),yes)
	@xtask/setup.sh host guest
	@xtask/pgo.sh $(target)/package
else
	@xtask/setup.sh guest host -- $(optimised) --target-dir $(target)/package --lib
	$(call say,compiling the optimised program)
	@$(optimised) --target-dir $(target)/package
endif

host-only:        ## the program without the lake, for your own modules: target/host-only/production/quorate
	@xtask/setup.sh guest host -- $(optimised) $(call without_lake,$(target)/package) --lib
	$(call say,compiling the optimised program without the lake)
	@$(optimised) $(call without_lake,$(target)/package)

wheel: $(if $(PROGRAM)$(ONLY),,production)  ## the program for pip, in target/package; ONLY=client packs just the Python client
	$(call parts,client)
ifeq ($(ONLY),client)
	@python3 -B xtask/client_wheel.py $(target)/package/client
else
	$(call say,making the wheel)
	@xtask/wheel.sh $(or $(PROGRAM),$(target)/package/production/quorate) $(target)/package
endif

package: production  ## the program as a Debian package and as a tarball
	$(call say,making the packages)
	@xtask/setup.sh package
	@rm -f $(target)/package/quorate_*.deb $(target)/package/quorate-*.tar.gz
	@xtask/package.sh $(target)/package/production/quorate $(target)/package

image: production ## the program as a container image: target/package/image, and image.tar
	$(call say,making the image)
	@xtask/setup.sh image
	@xtask/image.sh $(target)/package/production/quorate $(target)/package/image

arm:              ## the program and its wheel for Linux on arm64, in target/arm64
	@xtask/arm64.sh

dist: production  ## the files of a release with their checksums, in target/dist; ARM64=PROGRAM adds that wheel
	@rm -rf $(target)/dist
	@xtask/dist.sh $(if $(ARM64),--arm64 $(ARM64)) $(target)/package/production/quorate $(target)/dist

### More tests

test-all:         ## `make test`, and each target of this section that can run here
	@xtask/test-all.sh

test-costly: compile-tests  ## crashes at each point, random histories, simulations, load, dbt; ONLY=ci or ONLY=defects
	$(call parts,ci defects)
ifneq ($(ONLY),defects)
	@$(call run_tests,costly-ci $(if $(ONLY),,costly),$(crowded))
endif
ifneq ($(call wanted,defects),)
	@$(call run_tests,defects)
endif

# CI cannot afford these files of host/console/tests.
costly_console_files = $(patsubst %,host/console/tests/%.test.js,bucket client-kills diff diff-rows large rows travel web-shop)
stale_console_files = $(filter-out $(wildcard $(costly_console_files)),$(costly_console_files))
console_files = $(or $(files),$(filter-out $(if $(ONLY),$(costly_console_files)),$(wildcard host/console/tests/*.test.js)))

test-console: build  ## the console in Chromium; pictures go to target/console; ONLY=ci
	$(call parts,ci)
	$(if $(stale_console_files),$(error $(stale_console_files) is gone: correct costly_console_files in the Makefile))
	@$(modules) catalog needs-owner faulty-rule seats kv shop
	@xtask/setup.sh console chromium
	@clients=$$(xtask/setup.sh lake) && tools=$$(xtask/setup.sh lake-tools) && \
		provider=$$(xtask/setup.sh provider) && node=$$(xtask/setup.sh node) && \
		nginx=$$(xtask/setup.sh nginx) && spark=$(if $(filter %/rows.test.js,$(console_files)),$$(xtask/setup.sh spark)) && \
		engines=$(if $(filter %/bucket.test.js,$(console_files)),$$(xtask/setup.sh engines)) && \
		QUORATE_NGINX=$$nginx QUORATE_TOOLS=$$tools SPARK_FOLDER=$$spark QUORATE_ENGINES=$$engines \
		QUORATE_PROGRAM=$(abspath $(quorate)) QUORATE_CLIENTS=$$clients QUORATE_PROVIDER=$$provider \
		QUORATE_MODULES=$(abspath $(target))/modules QUORATE_PICTURES=$(abspath $(target))/console \
		"$$node" --test --test-concurrency=2 --test-reporter=spec $${CONSOLE_TEST:+"--test-name-pattern=$$CONSOLE_TEST"} \
		$(console_files)

test-wheel: $(if $(PROGRAM),,build)  ## the wheel in a new environment, with the README and the guides; ONLY=ci or ONLY=dagster
	$(call parts,ci dagster)
	@test -x $(target)/debug/xtask || { xtask/setup.sh guest && cargo build --locked --quiet -p xtask; }
	@$(modules) seats depot
	@$(if $(call wanted,dagster),dagster=$$(xtask/setup.sh dagster) && QUORATE_DAGSTER=$$dagster/bin/dagster) \
		QUORATE_MODULES=$(abspath $(target))/modules tests/wheel/run.sh $(or $(PROGRAM),$(quorate)) \
		$(if $(filter ci,$(ONLY)),-m 'not costly') $(if $(filter dagster,$(ONLY)),-k test_dagster) $(args)

test-team: compile-tests  ## a team's cluster, set up by the manual; SWAPS=n adds builds and swaps; needs root and micromamba
ifeq ($(and $(has_micromamba),$(filter 0,$(shell id -u))),)
	@echo 'test-team did not run: it needs root for its machines, and micromamba, which installs MinIO'
else
	@xtask/setup.sh package wheel engines $(if $(SWAPS),component) >/dev/null
	@$(call run_tests,team,--no-capture)
endif

test-authors: compile-tests  ## the guides for authors of modules, `cargo component`, and generated clients
	@xtask/setup.sh component
	@node=$$(xtask/setup.sh node) && PATH="$$PATH:$${node%/*}" && $(call run_tests,authors)

test-deploy: $(if $(call wanted,packages),compile-tests)  ## packages and old processors; the Helm chart and the Compose file; ONLY=packages or ONLY=chart
	$(call parts,packages chart)
ifneq ($(call wanted,packages),)
	@xtask/setup.sh package qemu
	@$(call run_tests,deploy)
endif
ifneq ($(call wanted,chart),)
ifeq ($(has_micromamba),)
	@echo 'The tests of the chart did not run: they need micromamba, which installs Helm and Kubernetes'
else
	@python=$$(xtask/setup.sh python) && xtask/api-server.sh "$$python" -B tests/chart/test_chart.py $(args)
endif
endif

test-host-only: compile-tests  ## a failover and a swap on the program without the lake
	$(call say,compiling the program without the lake)
	@cargo build $(program) --bin quorate $(call without_lake,$(target))
	@QUORATE_PROGRAM=$(abspath $(target))/host-only/debug/quorate $(nextest) -E 'test(/^own_module::/)'

test-engines: compile-tests  ## Flink, Spark, Trino and other engines, and Iceberg's Compatibility Kit; ONLY=flink or ONLY=batch
	$(call parts,flink batch)
ifneq ($(call wanted,batch),)
ifeq ($(has_micromamba),)
	@echo 'The tests of batch engines did not run: they need micromamba, which installs Trino and MinIO'
else
	@xtask/setup.sh lake lake-clients iceberg-go engines seaweedfs spark hive provider >/dev/null
	@$(call run_tests,engines)
	@tests/kit/run.sh $(quorate)
endif
endif
ifneq ($(call wanted,flink),)
	@xtask/setup.sh lake flink >/dev/null
	@$(call run_tests,flink)
endif

test-releases: compile-tests  ## the data and the modules of the releases before the last one
	@$(call run_tests,releases)

# The commit of the last release.
release = 87278d44

test-upgrade: build  ## upgrades and closes a cluster of the last release while clients write to the catalog and to a service
	@old=$$(xtask/release.sh $(release)) && $(proof) upgrade --from "$$old" $(args)

test-arm: compile-tests  ## a frontend for arm64 runs under QEMU in a cluster of x86-64
	@arm=$$(xtask/arm64.sh --draft --no-wheel) && export QUORATE_ARM64_PROGRAM=$$arm && $(call run_tests,arm)

test-install: $(if $(call wanted,package),production)  ## installs and upgrades the Debian package, and installs the files of `make dist`; ONLY=package or ONLY=dist; needs root
	$(call parts,package dist)
ifneq ($(call wanted,dist),)
	@xtask/test-install.sh $(target)/dist $(args)
endif
ifneq ($(call wanted,package),)
	@xtask/setup.sh package
	@xtask/test-package.sh $(target)/package/production/quorate
endif

### Long searches for faults, and measurements

sim: setup        ## whole clusters in one process: 300 seeds; SEED=n traces one; MINUTES=n goes on for so long
	$(proof) sim $(if $(SEED),--seed $(SEED),$(if $(MINUTES),--minutes $(MINUTES) --from $(or $(FROM),10000)) $(args))

fuzz:             ## the sandbox, and the parsers of SQL, metadata, Avro and MySQL: TIME=seconds each; args=sandbox SEED=first
	@xtask/fuzz.sh $(or $(TIME),600) $(args)

prove:            ## name=PROOF: real clusters under faults and load; without a name, lists the proofs
	@xtask/prove.sh "$$name" $(args)

# The clients of the benchmarks link `catalog`, which is also a `cdylib`, so Cargo compiles its
# libraries with other flags. Without a profile, naming it in the server's build lets both builds share
# all libraries.
bench: also = -p catalog

# The clients have the profile of the server that they measure: slow clients would take processor time
# from all systems, and hide differences between them.
bench: $(if $(filter --program,$(args)),,production)  ## the log and a service beside etcd; name=width: each feature beside PostgreSQL; name=lake: the catalog beside others, with micromamba
	$(if $(filter-out log width lake,$(name)),$(error there is no benchmark $(name): set name to log, width or lake))
ifeq ($(name),width)
	@xtask/setup.sh guest postgres newest-etcd etcd-load >/dev/null
	@clients=$$(xtask/setup.sh width) && PYTHONPATH=python "$$clients/bin/python" -B tests/width \
		--program $(target)/package/production/quorate --out $(target)/width $(args)
else
	@xtask/setup.sh $(if $(filter lake,$(name)),$(if $(findstring --only,$(args)),,rivals engines) lake,newest-etcd) >/dev/null
	QUORATE_PROGRAM=$(abspath $(target))/package/production/quorate cargo run --locked --profile production \
		--target-dir $(target)/package -p quorate-tests --bin proof -- bench $(if $(filter lake,$(name)),--lake) $(args)
endif
