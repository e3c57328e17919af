#!/usr/bin/env bash
# Builds and installs what a proof needs, and runs that proof: `make prove`.
#
# Usage: xtask/prove.sh [NAME [ARGUMENT OF THE PROOF]...]
set -euo pipefail
cd "$(dirname "$0")/.."
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
optimised=$target/package/production/quorate

list() {
    cat <<'END'
Usage: make prove name=PROOF [args=--help]

One kind of event at a time, under write load:
  ha           failover, transfer of leadership, observers and changes of members
  modules      activations and migrations of modules
  lake         kills and swaps while Iceberg tables grow; then two engines count the rows
  maintenance  kills during 2,000 appends on MinIO, while the lake stays small; needs micromamba
  writers      kills while three engines append to one table; needs micromamba
  kubernetes   the chart's pods restart, lose volumes and scale; needs root and micromamba
  security     the tests that attack every port; those from another machine need root

Random events:
  endurance    faults for half an hour. Then, as root and on small machines, two hours (MINUTES=n)
               of the lake, a service and live queries, and 100,000 tables. ONLY=faults,
               ONLY=hours or ONLY=tables chooses one part
  trial        histories of eight engines beside maintenance: MINUTES=n, SEED=n; needs micromamba

Times of the optimised program; these need root:
  pauses       pauses of writes during faults of disks, links and clocks, beside etcd
  distance     round trips of appends and loads between distant frontends
END
}

build() { make --no-print-directory "$@"; }

# With `--workspace`, which `cargo run` lacks, the crates have the features that the tests give them.
proof() {
    cargo build --locked --workspace --features quorate/fault-injection --bin proof &&
        CARGO_MANIFEST_DIR=$PWD/tests ${launcher:-} "$target/debug/proof" "$@"
}

endurance() {
    case ${ONLY:-} in
    '' | faults) build build && proof endurance "$@" || return ;;
    hours | tables) ;;
    *) echo "endurance has no part $ONLY: set ONLY to faults, hours or tables" >&2 && return 2 ;;
    esac
    [ "${ONLY:-}" != faults ] || return 0
    if [ -z "${ONLY:-}" ] && [ "$(id -u)" != 0 ]; then
        echo 'the parts hours and tables did not run: they need root for their machines'
        return 0
    fi

    [ -n "${PROGRAM:-}" ] || build production
    xtask/setup.sh host guest client lake >/dev/null
    # The arguments are for one part: without ONLY, the faults have got them.
    QUORATE_PROGRAM=$(realpath "${PROGRAM:-$optimised}") launcher=${LAUNCHER:-} proof soak \
        --out "$target/endurance" ${MINUTES:+--minutes "$MINUTES"} ${ONLY:+--only "$ONLY" "$@"}
}

name=${1:-}
shift || true
case $name in
'') list ;;
ha | modules | lake)
    build build
    proof "$name" "$@"
    ;;
maintenance | writers)
    build build
    xtask/setup.sh lake engines >/dev/null
    proof "$name" "$@"
    ;;
kubernetes)
    [ -n "${PROGRAM:-}" ] || build build
    tests/kubernetes/prove.sh "${PROGRAM:-$target/debug/quorate}" "$@"
    ;;
security)
    build compile-tests
    files='access|accounts|closed|connections|greedy|join_token|outsiders|secure_clients|strangers'
    files+='|tls'
    cargo nextest run --locked --workspace --no-fail-fast \
        -E "binary_id(quorate-tests::it) & test(/^($files)::/)" "$@"
    ;;
endurance) endurance "$@" ;;
trial)
    [ -n "${PROGRAM:-}" ] || build build
    tests/trial/run.sh --program "${PROGRAM:-$target/debug/quorate}" ${SEED:+--seed "$SEED"} \
        ${MINUTES:+--minutes "$MINUTES"} "$@"
    ;;
pauses)
    build production
    xtask/setup.sh client etcd
    QUORATE_PROGRAM=$optimised proof pauses "$@"
    ;;
distance)
    build production
    xtask/setup.sh client lake >/dev/null
    QUORATE_PROGRAM=$optimised proof distance "$@"
    ;;
*)
    echo "There is no proof '$name'." >&2
    list >&2
    exit 2
    ;;
esac
