# The names that earlier releases gave to targets, each with the present arguments of make.
# tests/it/make.rs checks that no name of a release's manual is missing.

now.advisories = lint ADVISORIES=yes
now.bench-lake = bench name=lake
now.client-wheel = wheel ONLY=client
now.deny = lint
now.endurance = prove name=endurance
now.help-all = help
now.prove-distance = prove name=distance
now.prove-ha = prove name=ha
now.prove-kubernetes = prove name=kubernetes
now.prove-lake = prove name=lake
now.prove-maintenance = prove name=maintenance
now.prove-modules = prove name=modules
now.prove-pauses = prove name=pauses
now.prove-security = prove name=security
now.prove-writers = prove name=writers
now.setup-component = setup TOOLS=component
now.sim-long = sim MINUTES=$(or $(MINUTES),120)
now.test-build = compile-tests
now.test-chart = test-deploy ONLY=chart
now.test-component = test-authors
now.test-dagster = test-wheel ONLY=dagster
now.test-defects = test-costly ONLY=defects
now.test-long = test-costly
now.test-package = test-install ONLY=package
now.test-slow = test-costly test-authors test-deploy
now.test-streaming = test-engines ONLY=flink
now.trial = prove name=trial

old_targets := $(patsubst now.%,%,$(filter now.%,$(.VARIABLES)))

# Make passes the variables of its command line on.
.PHONY: $(old_targets)
$(old_targets):
	@echo '`make $@` is now `make $(now.$@)`.' >&2
	@$(MAKE) --no-print-directory $(now.$@)
