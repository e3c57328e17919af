# What a developer needs, in one place.

target := $(or $(CARGO_TARGET_DIR),target)
quorate := $(target)/debug/quorate
# Prints a heading like those of the set-up.
say = @printf '\033[1m==> %s\033[0m\n' '$(1)'
faults = --features quorate/fault-injection
# Builds the program with the features that the tests give its crates, so that they compile none again.
program = cargo build --locked -p quorate -p xtask -p quorate-guest $(faults) --features quorate-guest/service
export RUSTC_WRAPPER ?= $(abspath xtask/rustc.sh)
# Builds modules into $(target)/modules, with the xtask that `make build` has compiled.
modules = CARGO_MANIFEST_DIR=$(abspath xtask) $(target)/debug/xtask modules --out $(target)/modules
proof = cargo run --locked -p quorate-tests $(faults) --bin proof --
optimised = cargo build --locked -p quorate $(also) --profile production --target-dir $(target)/package
# Runs the benchmark. It has the profile of the server that it measures: slow clients would take
# processor time from all systems, and hide differences between them.
measure = QUORATE_PROGRAM=$(abspath $(target))/package/production/quorate cargo run --locked \
	--profile production --target-dir $(target)/package -p quorate-tests --bin proof -- bench

# `make test` has tests of each feature. The tests below have targets of their own, which
# `make test-all` runs.
long_tests = ($(foreach name,$(shell grep -v '^\#' .config/long-tests.txt),test(=$(name)) or) none())
longest_simulations = test(/^sim::(all_invariants_hold_over_many|initial_members_form|a_seed_is_one)/)
release_tests = ((test(/^(releases|format2|old_modules)::/) - test(/^releases::level_eight::/)) & binary_id(quorate-tests::it))
package_tests = (test(/^package::the_(debian|service|start)/) or test(/^package::systemd/) or test(/^deploy_guide::frontends/))
component_tests = (test(cargo_component) or test(built_by_jco) or test(own_rules::a_rule_is_installed_bound))
author_tests = ((test(/^module_guide::/) or test(/^module_loop::(a_crate|a_wrong|the_bindings)/) or test(/^application_clients::/)) - $(component_tests))
slow_tests = ($(longest_simulations) or $(package_tests) or $(author_tests) or test(~outwait_a_compilation) or test(/^processors::/))
defect_tests = test(a_defect_put_in_on_purpose)
engine_tests = test(/^(spark|stores|trino|lake_clients)::/) or test(/^lake_import::hive_/)
streaming_tests = test(/^flink::/)
team_tests = test(/^team::/)
arm_tests = test(/^arm::/)
tests = not ($(long_tests) or $(release_tests) or $(slow_tests) or $(component_tests) or $(defect_tests) or $(engine_tests) or $(streaming_tests) or $(team_tests) or $(arm_tests))
quick_tests = $(tests) and not binary_id(quorate-tests::it)
# Many tests wait for disks, elections and clients, so there are more of them than processors. Two
# more run in the background: see .config/nextest.toml.
threads = $(shell expr $$(getconf _NPROCESSORS_ONLN) \* 3 / 2 + 2)
nextest = cargo nextest run --locked --workspace --no-fail-fast $(if $(COSTS),$(record_costs))
record_costs = --config 'target."cfg(unix)".runner = ["$(abspath xtask/cost.sh)"]'

# No target is a file.
.PHONY: $(shell sed -n 's/^\([a-z-]*\):.*/\1/p' Makefile)

### Every day

help:
	@sed -n '1,/^help-all:/s/^\([a-z-]*\):.*## /  make \1\t/p' Makefile | expand -t 19

# All clusters of this checkout compile each module once.
run demo: export QUORATE_COMPILED_MODULES = $(abspath $(target))/debug/compiled-modules

run:              ## three frontends with a sample; args=--reset starts over
	@xtask/setup.sh client
	@xtask/setup.sh lake-tools >/dev/null & $(MAKE) --no-print-directory build; built=$$?; wait; exit $$built
	@xtask/run.sh $(quorate) $(args)

demo: build       ## SQL, a restore, failover, hot swap, a rule, dbt on a branch
	@$(modules) catalog@2.0.0 needs-owner
	@xtask/demo.sh $(quorate) $(target)/modules/catalog-2.0.0.wasm "$$(xtask/setup.sh lake)" \
		$(target)/modules/needs-owner-1.0.0.wasm "$$(xtask/setup.sh lake-tools)"

t:                ## name=PART: the tests with such a name, by the cheapest build
	@xtask/one-test.sh "$$name" $(args)

test: compile-tests  ## tests of each feature, with real clusters and clients
	$(call say,running the tests)
	@cargo test --locked --quiet --doc --workspace
	@$(nextest) --test-threads $(threads) -E '$(tests)'
	@xtask/test-all.sh --others

test-all:         ## also old releases, packages, engines, console and wheel
	@xtask/test-all.sh

lint: setup       ## formatting, lints and types of Rust, Python and the console
	cargo fmt --check
	ruff=$$(xtask/setup.sh ruff) && "$$ruff" check --no-cache && "$$ruff" format --no-cache --check
	tools=$$(xtask/setup.sh wheel) && clients=$$(xtask/setup.sh lake-tools) && \
		PYTHONPATH=$$(echo "$$tools"/lib/python3*/site-packages) "$$clients/bin/python" -m mypy \
		--config-file python/mypy.ini --cache-dir $(target)/mypy python/quorate
	xtask/setup.sh console && cd host/console && npm run --silent lint
	cargo clippy --locked --workspace --all-targets -- -D warnings

docs:             ## the manual as a site, in target/docs/site; checks its links
	@python=$$(xtask/setup.sh python) && "$$python" -B xtask/docs.py $(target)/docs

wheel: $(if $(PROGRAM),,production)  ## an optimised program for pip, in target/package
	$(call say,making the wheel)
	@xtask/wheel.sh $(or $(PROGRAM),$(target)/package/production/quorate) $(target)/package

package: production  ## the same as a Debian package and as a tarball
	$(call say,making the packages)
	@xtask/setup.sh package
	@rm -f $(target)/package/quorate_*.deb $(target)/package/quorate-*.tar.gz
	@xtask/package.sh $(target)/package/production/quorate $(target)/package

client-wheel:     ## only the Python client, for any platform; compiles nothing
	@python3 -B xtask/client_wheel.py $(target)/package/client

help-all:         ## all other targets: single kinds of tests, proofs, benchmarks
	@sed -n '1,/^help-all:/d; s/^### /\n/p; s/^\([a-z-]*\):.*## /  make \1\t/p' Makefile | expand -t 26

### Set-up and builds

setup:            ## install what the build needs and this machine lacks
	@xtask/setup.sh host guest client

setup-component:  ## install `cargo component`
	@xtask/setup.sh component

# `make run` and all tests share this build. Only `production` makes a program for packages.
build:            ## the program, with the catalog, and with the crash points that tests use
	@xtask/libraries.sh take $(target)
	@xtask/setup.sh guest client host -- $(program) --lib
	$(call say,compiling Quorate; the README says how long a first build takes)
	@$(program)
	@mkdir -p $(target)/debug/compiled-modules
	@xtask/libraries.sh offer $(target)

test-build: build ## the same, and the runner of the tests
	@xtask/setup.sh tests

# One call of Cargo builds the program and the tests, so that no processor waits for the program.
compile-tests:
	@xtask/libraries.sh take $(target)
	@xtask/setup.sh guest client c tests host -- cargo build --locked --workspace --lib $(faults)
	@xtask/setup.sh promtool >/dev/null
	$(call say,compiling the program and the tests)
	@xtask/setup.sh lake-tools azurite provider >/dev/null & cargo nextest run --locked --workspace --no-run && wait $$!
	@xtask/libraries.sh offer $(target)
	$(call say,compiling the modules to machine code)
	@$(target)/debug/proof precompile

bindings: setup   ## the SDK's bindings, after a change of wit/
	cargo run --locked -p xtask --features bindings -- bindings

### More tests

test-quick: test-build  ## the tests that start no cluster
	@xtask/setup.sh c
	@$(nextest) -E '$(quick_tests)'

test-long: compile-tests  ## the dear tests of each feature: crashes at each point, random histories, dbt, load
	@$(nextest) --test-threads $(threads) -E '$(long_tests)'

test-team: compile-tests  ## a team's cluster, set up by the manual: logins, a bucket, small disks; SWAPS=n adds builds and swaps; needs root and micromamba
ifneq ($(shell [ "$$(id -u)" = 0 ] && command -v micromamba >/dev/null && echo yes),yes)
	@echo 'test-team did not run: it needs root for its machines, and micromamba, which installs MinIO'
else
	@xtask/setup.sh package wheel engines $(if $(SWAPS),component) >/dev/null
	@$(nextest) --no-capture -E '$(team_tests)'
endif

test-releases: compile-tests  ## the data and the modules of the releases before the last one
	@$(nextest) -E '$(release_tests)'

test-slow: compile-tests  ## the longest simulations, packages, authors' crates and pages, generated clients, a slow compiler, and old processors under QEMU
	@xtask/setup.sh package qemu
	@$(nextest) -E '$(slow_tests)'

sim: setup        ## whole clusters in one process: 300 seeds, or one with its trace: SEED=n
	$(proof) sim $(if $(SEED),--seed $(SEED),$(args))

trial: $(if $(PROGRAM),,test-build)  ## random histories of eight engines beside maintenance lose no value: MINUTES=n, SEED=n; needs micromamba
	@tests/trial/run.sh --program $(or $(PROGRAM),$(quorate)) $(if $(SEED),--seed $(SEED)) \
		$(if $(MINUTES),--minutes $(MINUTES)) $(args)

test-engines:     ## Spark, Trino, Sail, dlt and other clients on the same tables, in a folder and on MinIO; Iceberg's REST Compatibility Kit
ifeq ($(shell command -v micromamba),)
	@echo 'test-engines did not run: it needs micromamba, which installs Trino and MinIO'
else
	@$(MAKE) --no-print-directory test-build
	@xtask/setup.sh lake lake-clients iceberg-go engines spark hive provider >/dev/null
	@$(nextest) -E '$(engine_tests)'
	@QUORATE_COMPILED_MODULES=$(abspath $(target))/debug/compiled-modules tests/kit/run.sh $(quorate)
endif

test-console: test-build  ## the console in Chromium, on three frontends and behind nginx; pictures go to target/console
	@$(modules) catalog needs-owner faulty-rule
	@xtask/setup.sh console chromium
	@clients=$$(xtask/setup.sh lake) && provider=$$(xtask/setup.sh provider) && node=$$(xtask/setup.sh node) && \
		nginx=$$(xtask/setup.sh nginx) && spark=$$(xtask/setup.sh spark) && QUORATE_NGINX=$$nginx SPARK_FOLDER=$$spark \
		QUORATE_PROGRAM=$(abspath $(quorate)) QUORATE_CLIENTS=$$clients QUORATE_PROVIDER=$$provider \
		QUORATE_MODULES=$(abspath $(target))/modules QUORATE_PICTURES=$(abspath $(target))/console \
		"$$node" --test --test-concurrency=1 --test-reporter=spec $${CONSOLE_TEST:+"--test-name-pattern=$$CONSOLE_TEST"} \
		$(or $(files),host/console/tests/*.test.js)

test-wheel: $(if $(PROGRAM),,test-build)  ## the wheel in a new environment: sample, compaction, pytest fixtures, the README's commands
	@tests/wheel/run.sh $(or $(PROGRAM),$(quorate)) $(args)

test-dagster: $(if $(PROGRAM),,test-build)  ## the guide to Dagster, with the wheel, real Dagster and real dbt
	@dagster=$$(xtask/setup.sh dagster) && QUORATE_DAGSTER=$$dagster/bin/dagster \
		tests/wheel/run.sh $(or $(PROGRAM),$(quorate)) -k test_dagster $(args)

test-chart:       ## the Helm chart on a real API server of Kubernetes, and the Compose file
ifeq ($(shell command -v micromamba),)
	@echo 'test-chart did not run: it needs micromamba, which installs Helm and Kubernetes'
else
	@python=$$(xtask/setup.sh python) && xtask/api-server.sh "$$python" -B tests/chart/test_chart.py $(args)
endif

test-component: compile-tests  ## modules built by `cargo component` behave as the shipped ones
	@xtask/setup.sh component
	@node=$$(xtask/setup.sh node) && PATH="$$PATH:$${node%/*}" \
		$(nextest) -E '$(component_tests)'

test-defects: test-build  ## the simulation finds each defect that is injected on purpose
	@cargo nextest run --locked --workspace -E '$(defect_tests)'

# Where cargo-deny keeps the advisories of RustSec.
advisory_folder = $(or $(CARGO_HOME),$(HOME)/.cargo)/advisory-dbs

deny:             ## licences and sources of the dependencies; their known holes too, after `make advisories`
	@xtask/setup.sh deny
	cargo deny --locked check --allow duplicate bans licenses sources
ifeq ($(wildcard $(advisory_folder)/*/crates),)
	@echo 'The advisories were not checked: `make advisories` downloads them.'
else
	@$(MAKE) --no-print-directory advisories
endif

### Before a release

# The commit of the last release.
release = d6275db0

test-upgrade: test-build  ## upgrades a cluster of the last release while clients write
	@old=$$(xtask/release.sh $(release)) && $(proof) upgrade --from "$$old" $(args)

test-streaming: test-build  ## jobs of Flink pause across maintenance and a failover, and write each row once
	@xtask/setup.sh lake flink >/dev/null
	@cargo nextest run --locked --workspace -E '$(streaming_tests)'

test-arm: compile-tests  ## a frontend for arm64 runs under QEMU in a cluster of x86-64
	@arm=$$(xtask/arm64.sh --draft --no-wheel) && QUORATE_ARM64_PROGRAM=$$arm $(nextest) -E '$(arm_tests)'

arm:              ## the optimised program and its wheel for Linux on arm64, in target/arm64
	@xtask/arm64.sh

dist: production  ## the files of a release with their checksums, in target/dist; ARM64=PROGRAM adds that wheel
	@rm -rf $(target)/dist
	@xtask/dist.sh $(if $(ARM64),--arm64 $(ARM64)) $(target)/package/production/quorate $(target)/dist

test-install:     ## after `make dist`: the wheel, the Debian package and `cargo install` follow the quickstart; needs root
	@xtask/test-install.sh $(target)/dist $(args)

advisories:       ## known holes in the dependencies; needs the internet
	@xtask/setup.sh deny
	cargo deny --locked check advisories

production:       ## the optimised program: target/package/production/quorate; PGO=yes builds twice, with a profile
ifeq ($(PGO),yes)
	@xtask/setup.sh host guest
	@xtask/pgo.sh $(target)/package
else
	@xtask/setup.sh guest host -- $(optimised) --lib
	$(call say,compiling the optimised program)
	@$(optimised)
endif

test-package: production  ## installs, starts, upgrades and removes the Debian package; needs root
	@xtask/setup.sh package
	@xtask/test-package.sh $(target)/package/production/quorate

image: production ## the program as a container image: target/package/image, and image.tar
	$(call say,making the image)
	@xtask/setup.sh image
	@xtask/image.sh $(target)/package/production/quorate $(target)/package/image

### Proofs

sim-long: setup   ## the simulation for hours: MINUTES=n
	$(proof) sim --minutes $(or $(MINUTES),120) --from $(or $(FROM),10000) $(args)

fuzz:             ## the parsers of SQL, metadata, Avro and MySQL packets with cargo-fuzz: TIME=seconds each
	@xtask/fuzz.sh $(or $(TIME),600) $(args)

endurance: test-build  ## random faults under write load for half an hour; then, as root, two hours (MINUTES=n) and 100,000 tables on small machines; ONLY=faults, hours or tables
ifeq ($(filter-out faults,$(ONLY)),)
	$(proof) endurance $(args)
endif
ifeq ($(ONLY)$(filter 0,$(shell id -u)),)
	@echo 'the parts hours and tables did not run: they need root for their machines'
else ifneq ($(ONLY),faults)
	@$(if $(PROGRAM),true,$(MAKE) --no-print-directory production)
	@xtask/setup.sh lake >/dev/null
	QUORATE_PROGRAM=$(abspath $(or $(PROGRAM),$(target)/package/production/quorate)) $(LAUNCHER) $(proof) soak \
		--out $(target)/endurance $(if $(MINUTES),--minutes $(MINUTES)) $(if $(ONLY),--only $(ONLY) $(args))
endif

prove-ha: test-build  ## failover, transfer, observers, membership: measured under write load, accounted
	$(proof) ha $(args)

prove-pauses: production  ## pauses of writes during faults of disks, links and clocks, beside etcd; needs root
	@xtask/setup.sh client etcd
	QUORATE_PROGRAM=$(abspath $(target))/package/production/quorate $(proof) pauses $(args)

prove-distance: production  ## round trips of appends and loads between distant frontends; needs root
	@xtask/setup.sh client lake >/dev/null
	QUORATE_PROGRAM=$(abspath $(target))/package/production/quorate $(proof) distance

prove-modules: test-build  ## activations and migrations under write load, accounted
	$(proof) modules $(args)

prove-lake: test-build  ## kills and module changes while Iceberg tables grow; then two engines count the rows
	$(proof) lake $(args)

prove-maintenance: test-build  ## 2,000 appends on MinIO during kills: the lake stays small by itself; needs micromamba
	@xtask/setup.sh lake engines >/dev/null
	$(proof) maintenance $(args)

prove-writers: test-build  ## three engines append to one table with merging, also during kills; needs micromamba
	@xtask/setup.sh lake engines >/dev/null
	$(proof) writers $(args)

prove-kubernetes: $(if $(PROGRAM),,build)  ## the chart's pods restart, lose volumes and scale under Iceberg writes; needs root
	@tests/kubernetes/prove.sh $(or $(PROGRAM),$(quorate)) $(args)

security_tests = access|accounts|connections|greedy|join_token|outsiders|secure_clients|strangers|tls
prove-security: test-build  ## the tests that attack every port; those from another machine need root
	@$(nextest) \
		-E 'binary_id(quorate-tests::it) & test(/^($(security_tests))::/)' $(args)

### Benchmarks

# The clients of the benchmarks link `catalog`, which is also a `cdylib`, so Cargo compiles its
# libraries with other flags. Without a profile, naming it in the server's build lets both builds share
# all libraries.
bench bench-lake: also = -p catalog

bench: production ## throughput, latency and costs beside etcd, in alternating rounds
	@xtask/setup.sh etcd
	$(measure) $(args)

bench-applications: production  ## calls by the SDK's macro, lookups by key, and 5,000 subscribers
	QUORATE_PROGRAM=$(abspath $(target))/package/production/quorate $(proof) applications

bench-lake: production  ## the lake beside other catalogs, on a far store, with 100,000 tables: args='--only PART'; needs micromamba
	@xtask/setup.sh $(if $(findstring --only,$(args)),,rustberg rivals seaweedfs engines) lake >/dev/null
	$(measure) --lake $(args)
