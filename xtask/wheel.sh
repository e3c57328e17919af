#!/usr/bin/env bash
# Makes a wheel of a built program, python/ and typescript/, and prints its path.
#
# Usage: xtask/wheel.sh [--draft] PROGRAM OUT
#
# The wheel replaces earlier wheels in the folder OUT. A draft, for tests, has no licence texts of
# libraries. A program for arm64 runs under QEMU on other machines: see xtask/arm64.sh.
set -euo pipefail

die() {
    printf 'wheel: %s\n' "$*" >&2
    exit 1
}

draft=
[ "${1:-}" != --draft ] || { draft=yes && shift; }
[ $# = 2 ] || die "usage: xtask/wheel.sh [--draft] PROGRAM OUT"
program=$(realpath "$1")
[ -x "$program" ] || die "$program is not a program"
machine=$(uname -m) binutils= emulator=()
# In the header of an ELF file, machine 183 is arm64.
if [ "$machine" != aarch64 ] && [ "$(od -An -tu2 -j 18 -N 2 "$program" | tr -d ' ')" = 183 ]; then
    machine=aarch64 binutils=aarch64-linux-gnu-
    # QEMU's default model authenticates pointers, which is slow.
    emulator=(qemu-aarch64 -cpu cortex-a53 -L /usr/aarch64-linux-gnu)
    for tool in qemu-aarch64 "${binutils}strip"; do
        command -v "$tool" >/dev/null || die "there is no $tool: run \`xtask/setup.sh arm64\`"
    done
fi
[[ -n $draft || $("${emulator[@]}" "$program" --version) != *'crash points'* ]] ||
    die "$program is a build for tests, with crash points: take that of \`make production\`"
mkdir -p "$2"
out=$(realpath "$2")
cd "$(dirname "$0")/.."
tools=$(xtask/setup.sh package wheel)/bin

needs=$("${binutils}objdump" --private-headers "$program")
[[ $needs != *libstdc++* ]] ||
    die "the program needs a shared libstdc++: install libstdc++.a, and build the program again"
glibc=$(grep -oE 'GLIBC_2\.[0-9]+' <<<"$needs" | cut -d . -f 2 | sort -n | tail -n 1)
platform=manylinux_2_${glibc}_$machine
version=$("${emulator[@]}" "$program" --version | cut -d ' ' -f 2)

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
scripts=$work/files/quorate-$version.data/scripts
info=$work/files/quorate-$version.dist-info
mkdir -p "$scripts"
# Crash reports need the names of functions. `strip` would remove what `precompile` adds.
"${binutils}strip" --strip-debug -o "$work/stripped" "$program"
"${emulator[@]}" "$work/stripped" precompile --small "$scripts/quorate"
install -D -m 644 -t "$work/files/quorate" python/quorate/*.py python/quorate/py.typed \
    host/proto/client.proto
for package in _compact _diff; do
    install -D -m 644 -t "$work/files/quorate/$package" "python/quorate/$package"/*.py
done
install -D -m 644 -t "$work/files/quorate/typescript" typescript/package.json
install -D -m 644 -t "$work/files/quorate/typescript/src" typescript/src/*
install -D -m 644 -t "$info" python/dist-info/*
install -D -m 644 -t "$info/licenses" LICENSE
[ -n "$draft" ] || xtask/licences.sh "$machine-unknown-linux-gnu" >"$info/licenses/libraries.txt"
sed -i -e "s/@version@/$version/" -e "s/@platform@/$platform/" "$info"/{METADATA,WHEEL}

# Equal programs and sources give equal wheels.
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)} \
    "$tools/wheel" pack "$work/files" --dest-dir "$work" >/dev/null
wheel=quorate-$version-py3-none-$platform.whl
audited=$("$tools/auditwheel" show --json "$work/$wheel" |
    "$tools/python" -c 'import json, sys; print(json.load(sys.stdin)["overall_tag"])')
[ "$audited" = "$platform" ] || die "auditwheel finds the platform $audited instead of $platform"
rm -f "$out"/quorate-*.whl
mv "$work/$wheel" "$out"
printf '%s\n' "$out/$wheel"
