#!/usr/bin/env bash
# Makes the files of a release from a built program, and prints their paths. CONTRIBUTING.md
# describes the files.
#
# Usage: xtask/dist.sh [--draft] [--arm64 PROGRAM] PROGRAM OUT
#
# The folder OUT must be missing or empty. --arm64 adds a wheel of the program of xtask/arm64.sh.
# A draft, for tests, may have a program of any profile or commit, and uncommitted changes.
set -euo pipefail

say() { printf '\033[1m==> %s\033[0m\n' "$*" >&2; }
die() {
    printf 'dist: %s\n' "$*" >&2
    exit 1
}

draft= arm64=
while [[ ${1:-} == --* ]]; do
    case $1 in
    --draft) draft=yes ;;
    --arm64) arm64=$(realpath -e "${2:?--arm64 needs a program}"); shift ;;
    *) die "unknown option $1" ;;
    esac
    shift
done
[ $# = 2 ] || die "usage: xtask/dist.sh [--draft] [--arm64 PROGRAM] PROGRAM OUT"
program=$(realpath "$1")
out=$(realpath -m "$2")
[ -x "$program" ] || die "$program is not a program"
[[ ! -e $out || -z $(ls -A "$out") ]] || die "$out is not empty: delete it, or name another folder"
cd "$(dirname "$0")/.."

# The files combine programs with sources of this checkout, so both must be of one commit.
version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml)
commit=$(git rev-parse --short=7 HEAD)
check_version() { # command that runs a program
    local found
    found=$("$@" --version)
    [ "$found" = "quorate $version ($commit)" ] ||
        die "${*: -1} is \`$found\`: build the optimised program of $version ($commit)"
}
if [ -z "$draft" ]; then
    [ -z "$(git status --porcelain)" ] || die "the checkout has changes: commit or remove them"
    check_version "$program"
    [ -z "$arm64" ] || check_version qemu-aarch64 -L /usr/aarch64-linux-gnu "$arm64"
fi
grep -qxF "version: $version" deploy/helm/quorate/Chart.yaml ||
    die "set the version in deploy/helm/quorate/Chart.yaml to $version"

python=$(xtask/setup.sh package python)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
files=$work/files
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
export SOURCE_DATE_EPOCH

say "making the Debian package and the tarball"
xtask/package.sh ${draft:+--draft} "$program" "$files" >/dev/null

for one in "$program" ${arm64:+"$arm64"}; do
    say "making the wheel of $one"
    # The script deletes all other wheels in its folder.
    wheel=$(xtask/wheel.sh ${draft:+--draft} "$one" "$work/wheel")
    mv "$wheel" "$files"
done

say "making the client's wheel, the chart, the list of libraries and the checksums"
"$python" -B xtask/client_wheel.py "$files" >/dev/null
# A packaged chart is an archive of its folder, so this needs no Helm.
tar -C deploy/helm --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner \
    -cf - quorate | gzip -9n >"$files/quorate-$version.tgz"
xtask/licences.sh >"$files/libraries.txt"
(cd "$files" && sha256sum -- *) >"$work/SHA256SUMS"

mkdir -p "$out"
mv "$files"/* "$work/SHA256SUMS" "$out"
printf '%s\n' "$out"/*
