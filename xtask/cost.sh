#!/usr/bin/env bash
# Runs a compiler or a test, and appends its processor time to the file COSTS: seconds of user and
# system time, package, and crate or test. `make test COSTS=FILE` uses this script.
TIMEFORMAT="%U %S ${CARGO_PKG_NAME:-} ${NEXTEST_TEST_NAME:-${CARGO_CRATE_NAME:-}}"
{ time "$@" 2>&19 19>&-; } 19>&2 2>>"${COSTS:?name a file}"
