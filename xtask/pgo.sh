#!/usr/bin/env bash
# Builds the program with profile-guided optimisation. A first build counts which branches and calls
# the loads of xtask/train.sh take. The second build arranges the code for these counts.
#
# Usage: xtask/pgo.sh TARGET_DIR
#
# Writes TARGET_DIR/production/quorate. The counts stay in TARGET_DIR/quorate.profdata, and serve
# until the first build changes.
set -euo pipefail

say() { printf '\033[1m==> %s\033[0m\n' "$*" >&2; }

mkdir -p "${1:?usage: xtask/pgo.sh TARGET_DIR}/production"
target=$(realpath "$1")
cd "$(dirname "$0")/.."
profdata=$(xtask/setup.sh profdata)
platform=$(rustc --print host-tuple)
# In one folder, the two builds would overwrite each other's `kv`: Cargo gives a `cdylib` one name.
first=$target/counting
program=$platform/production/quorate
counts=$target/quorate.profdata

# Builds in the folder $1, with further flags. With --target, build scripts and macros do not get them.
build() {
    local flags IFS=$'\x1f'
    IFS=' ' read -ra flags <<<"${RUSTFLAGS:-}"
    flags+=("${@:2}")
    CARGO_ENCODED_RUSTFLAGS="${flags[*]}" cargo build --locked -p quorate --profile production \
        --target "$platform" --target-dir "$1"
}

# Runs a command with counters. Without the user's variables, no setting, login or proxy applies.
counting() {
    env -i PATH="$PATH" TMPDIR="$work" TRAIN_BASE_PORT="${TRAIN_BASE_PORT:-}" \
        LLVM_PROFILE_FILE="$work/%m.profraw" "$@"
}

say "compiling Quorate with counters"
# With counters, rustc keeps unused functions, and those name parts of RocksDB that are not compiled.
build "$first" -Cprofile-generate -Clink-arg=-Wl,--gc-sections

if [ "$first/$program" -nt "$counts" ]; then
    say "counting under load"
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    cargo run --locked --quiet -p xtask -- modules --out "$work" kv@1.0.0 >/dev/null
    counting "$first/$program" precompile "$work/quorate"
    counting xtask/train.sh "$work/quorate" "$work/kv-1.0.0.wasm" >/dev/null
    # --sparse leaves out the functions that never ran. The compiler then optimises them as usual,
    # and not for size: the loads use neither TLS nor an object store.
    "$profdata" merge --sparse --output "$counts.new" "$work"/*.profraw
    # Only frontends run Raft. Without their counts, the build would succeed and gain nothing.
    "$profdata" show --function=raft_core "$counts.new" | grep '^Functions shown: [1-9]' >/dev/null ||
        { echo 'pgo: the frontends have written no counts; see host/cli/src/exit.rs' >&2 && exit 1; }
    mv "$counts.new" "$counts"
fi

say "compiling Quorate for these counts"
build "$target" -Cprofile-use="$counts"
# The old file can be a link to one of Cargo's own.
cp --remove-destination "$target/$program" "$target/production/quorate"
