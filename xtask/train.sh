#!/usr/bin/env bash
# Runs the loads from which xtask/pgo.sh learns where the program spends its time: the workloads of
# `quorate bench`, on three frontends on loopback. Prints the results of each load as JSON.
#
# Usage: xtask/train.sh PROGRAM KV.WASM [SECONDS]
# SECONDS is the duration of each load. The frontends use fifteen ports from TRAIN_BASE_PORT on.
set -euo pipefail

program=${1:?usage: xtask/train.sh PROGRAM KV.WASM [SECONDS]}
kv=${2:?usage: xtask/train.sh PROGRAM KV.WASM [SECONDS]}
seconds=${3:-8}
base_port=${TRAIN_BASE_PORT:-27100}
endpoints=127.0.0.1:$((base_port + 1)),127.0.0.1:$((base_port + 6)),127.0.0.1:$((base_port + 11))
work=$(mktemp -d)
dev=

die() {
    printf 'train: %s\n' "$*" >&2
    exit 1
}

# Starts a new cluster. The arguments go to `quorate dev`, which ends if the start takes too long.
start() {
    local folder
    folder=$(mktemp -d -p "$work")
    "$program" dev --dir "$folder" --base-port "$base_port" "$@" >"$folder/dev.out" 2>&1 &
    dev=$!
    until grep -qs 'Ctrl-C' "$folder/dev.out"; do
        kill -0 "$dev" 2>/dev/null || die "$(cat "$folder/dev.out")
The cluster did not start. If a port is in use, set TRAIN_BASE_PORT to another than $base_port."
        sleep 0.1
    done
}

# A frontend writes its counters only when it ends in order.
stop() {
    [ -z "$dev" ] || kill "$dev" 2>/dev/null || true
    wait
    dev=
}

# Runs one load. The arguments go to `quorate bench`.
load() {
    printf '    quorate bench %s\n' "$*" >&2
    "$program" bench --endpoints "$endpoints" --warm-up 0 --seconds "$seconds" --json - "$@" ||
        die "this load failed: quorate bench $*"
}

trap 'stop; rm -rf "$work"' EXIT

start
load --workload lake
load --workload lake --writes 100
load --workload ddl
load --workload mixed --clients 2
stop

start --module "$kv"
load --workload kv --keys 1000 --clients 256
load --workload kv --keys 1000 --stream
load --workload kv --keys 1000 --stale --writes 10
load --workload kv --keys 1000 --clients 2
