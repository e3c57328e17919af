#!/usr/bin/env bash
# Runs the tests whose names contain NAME, and builds only what those tests need: `make t`.
#
# Usage: xtask/one-test.sh NAME [ARGUMENT OF NEXTEST]...
set -euo pipefail
cd "$(dirname "$0")/.."
name=${1:-}
[ -n "$name" ] || {
    echo 'name a test or a part of its path, such as: make t name=hot_swap::' >&2
    exit 2
}
shift
programs=${CARGO_TARGET_DIR:-target}/debug
faults=--features=quorate/fault-injection
# Clusters get the catalog without link-time optimisation: see xtask/src/catalog.rs.
[ "${shipped:-}" = yes ] || export QUORATE_QUICK_CATALOG=yes

# Prints each file with a test whose path contains the name. The path is that of the file, with or
# without a module `tests` in it.
find_rust_files() {
    git ls-files -z --cached --others --exclude-standard '*.rs' ':!tests/fixtures' ':!guest-sdk/*template' |
        xargs -0 grep -slZE '#\[(tokio::)?test' | NAME=$name xargs -0 awk '
        FNR == 1 {
            path = FILENAME
            if (!sub(/^(.*\/)?(src|it)\//, "", path)) sub(/.*\//, "", path)
            sub(/\.rs$/, "", path)
            gsub(/\//, "::", path)
        }
        /#\[(tokio::)?test/ { is_test = 1 }
        is_test && match($0, /fn [a-z0-9_]+/) {
            own = substr($0, RSTART + 3, RLENGTH - 3)
            if (index(path "::" own " " path "::tests::" own, ENVIRON["NAME"])) print FILENAME
            is_test = 0
        }' | uniq
}

# Prints the package of a file, and Cargo's options for its test program.
target_of() {
    local folder=${1%/*} package inner
    until [ -f "$folder/Cargo.toml" ]; do folder=${folder%/*}; done
    package=$(sed -nE '0,/^name = /s/^name = "(.*)"/\1/p' "$folder/Cargo.toml")
    inner=${1#"$folder"/}
    case $package:${inner#tests/} in
    quorate-surface:*) echo "$package --test=surface" ;;
    *:src/bin/*) echo "$package --bins" ;;
    *:src/*) echo "$package --lib" ;;
    *) inner=${inner#tests/} && echo "$package --test=${inner%%[/.]*}" ;;
    esac
}

files=$(find_rust_files)
# These tests count fuel.
[[ $files != *catalog_limits.rs* ]] || unset QUORATE_QUICK_CATALOG
targets=$(for file in $files; do target_of "$file"; done | sort -u)
if [ -z "$targets" ]; then
    files=$(grep -lF -- "$name" host/console/tests/*.test.js) || {
        echo "no test has '$name' in its name" >&2
        exit 2
    }
    CONSOLE_TEST=$name exec make --no-print-directory test-console files="${files//$'\n'/ }"
fi

xtask/libraries.sh take "${programs%/debug}"
xtask/setup.sh guest tests
# The exit code of nextest if no test has the name.
readonly none=4
result=$none
while read -r -u 3 package target; do
    options=(--locked --package "$package" "$target")
    case $package in
    quorate-host | quorate-machine | quorate-clients)
        xtask/setup.sh host && options+=(--features=fault-injection)
        ;;
    quorate-storage | quorate-raft | quorate-cluster | quorate-harness) xtask/setup.sh host ;;
    quorate) xtask/setup.sh host && options+=("$faults") ;;
    quorate-surface) make --no-print-directory build ;;
    quorate-tests)
        xtask/setup.sh host client c
        # One call of Cargo builds the program and the tests side by side.
        cargo build "${options[@]}" --package quorate --bin quorate "$faults"
        [ "$target" != --test=it ] || "$programs/proof" precompile
        ;;
    esac
    # The name of a test program, such as `tidy`, chooses all its tests.
    filter=(-- "$name") code=0
    [ "$target" != "--test=$name" ] || filter=()
    cargo nextest run "${options[@]}" --no-fail-fast "$@" "${filter[@]}" || code=$?
    if [ $code != $none ] && [[ $result = 0 || $result = "$none" ]]; then result=$code; fi
done 3<<<"$targets"
exit $result
