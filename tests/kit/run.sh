#!/usr/bin/env bash
# Runs Iceberg's REST Compatibility Kit on main and on a branch, and compares the results with the
# manual. The catalog takes free ports, unless FIRST_PORT is given.
#
# Usage: tests/kit/run.sh PROGRAM [FIRST_PORT]
set -euo pipefail
program=$(realpath "${1:?usage: tests/kit/run.sh PROGRAM [FIRST_PORT]}")
root=$(cd "$(dirname "$0")/../.." && pwd)
python=$("$root/xtask/setup.sh" python)
kit=$("$root/xtask/setup.sh" kit)
exec "$python" -B -u "$root/tests/kit/compare.py" "$program" "$kit" "${@:2}"
