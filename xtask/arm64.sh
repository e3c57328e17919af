#!/usr/bin/env bash
# Builds the program and the wheel for Linux on arm64, on such a machine or on x86-64. Installs the
# missing tools. Prints the path of the program, and then that of the wheel.
#
# Usage: xtask/arm64.sh [--draft] [--no-wheel]
#
# The results are in target/arm64. A draft, for tests, has the cheap profile of `cargo build`.
set -euo pipefail
cd "$(dirname "$0")/.."

say() { printf '\033[1m==> %s\033[0m\n' "$*" >&2; }

draft= wheel=yes profile=production folder=production
for option in "$@"; do
    case $option in
    --draft) draft=yes profile=dev folder=debug ;;
    --no-wheel) wheel= ;;
    *) echo 'usage: xtask/arm64.sh [--draft] [--no-wheel]' >&2 && exit 2 ;;
    esac
done

triple=aarch64-unknown-linux-gnu
out=$(realpath -m "${CARGO_TARGET_DIR:-target}/arm64")
program=$out/$triple/$folder/quorate

# A tool that cannot be installed must end the script before the long build.
[ -z "$wheel" ] || xtask/setup.sh package wheel >/dev/null
# This variable overrides .cargo/rocksdb.toml, which names the library for this machine.
ROCKSDB_LIB_DIR=$(xtask/setup.sh guest arm64)
export ROCKSDB_LIB_DIR
if [ "$(uname -m)" != aarch64 ]; then
    export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc
    export CC_aarch64_unknown_linux_gnu=aarch64-linux-gnu-gcc
    export CXX_aarch64_unknown_linux_gnu=aarch64-linux-gnu-g++
    export AR_aarch64_unknown_linux_gnu=aarch64-linux-gnu-ar
    export BINDGEN_EXTRA_CLANG_ARGS_aarch64_unknown_linux_gnu=--sysroot=/usr/aarch64-linux-gnu
fi
# GCC would fuse multiplications with additions, and SQLite could round otherwise than on x86-64.
export CFLAGS_aarch64_unknown_linux_gnu="-ffp-contract=off ${CFLAGS_aarch64_unknown_linux_gnu:-}"

say "compiling the program for arm64"
cargo build --locked -p quorate --profile "$profile" --target "$triple" --target-dir "$out"
printf '%s\n' "$program"
[ -n "$wheel" ] || exit 0

say "making the wheel, for which the program compiles its catalog"
xtask/wheel.sh ${draft:+--draft} "$program" "$out${draft:+/draft}"
