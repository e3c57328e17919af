#!/usr/bin/env bash
# Runs each target of the Makefile that begins with `test`, also after a failure. Ends with a list of
# those that passed, failed or were skipped.
set -euo pipefail
cd "$(dirname "$0")/.."

# Prints why a target cannot run here, or nothing.
obstacle() {
    case $1 in
    test-package) echo 'needs root, and installs a package on this machine' ;;
    test-engines | test-chart) command -v micromamba >/dev/null || echo 'needs micromamba' ;;
    test-upgrade) [ "$(git rev-parse --is-shallow-repository 2>&1)" = false ] || echo 'needs the history of a full clone' ;;
    esac
}

passed=() failed=() skipped=()
# The other targets are parts of `test`, or this script.
for target in $(sed -nE 's/^(test(-[a-z]+)?):.*/\1/p' Makefile | grep -vxE 'test-(all|build|quick)'); do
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
