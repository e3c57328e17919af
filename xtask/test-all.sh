#!/usr/bin/env bash
# Runs each target of the Makefile that begins with `test`, also after a failure. Ends with a list of
# those that passed, failed or were skipped.
#
# Usage: xtask/test-all.sh [--others]
# With --others, the script only names the targets that `make test` leaves out.
set -euo pipefail
cd "$(dirname "$0")/.."

targets=$(sed -nE 's/^(test(-[a-z-]+)?):.*## .*/\1/p' Makefile | grep -vx test-all)
if [ "${1:-}" = --others ]; then
    echo "Not run: $(grep -vx test <<<"$targets" | xargs). \`make help\` describes these targets." | fmt -w 100
    exit
fi

# Prints why a target cannot run here, or nothing.
obstacle() {
    case $1 in
    test-install) echo 'needs root, and compiles RocksDB and the optimised program again' ;;
    test-arm) echo 'compiles RocksDB and the program again, for arm64' ;;
    test-team) [ "$(id -u)" = 0 ] && command -v micromamba >/dev/null || echo 'needs root and micromamba' ;;
    test-upgrade) [ "$(git rev-parse --is-shallow-repository 2>&1)" = false ] || echo 'needs the history of a full clone' ;;
    esac
}

passed=() failed=() skipped=()
# These targets leave out a part by themselves.
command -v micromamba >/dev/null ||
    skipped+=('test-deploy ONLY=chart, test-engines ONLY=batch: need micromamba')
for target in $targets; do
    reason=$(obstacle "$target")
    if [ -n "$reason" ]; then
        skipped+=("$target: $reason")
        continue
    fi
    printf '\033[1m==> make %s\033[0m\n' "$target"
    if make --no-print-directory "$target"; then passed+=("$target"); else failed+=("$target"); fi
done

printf '\npassed: %s\n' "${passed[*]:-none}"
printf 'failed: %s\n' "${failed[*]:-none}"
printf 'skipped: %s\n' "${skipped[@]}"
[ "${#failed[@]}" = 0 ]
