#!/usr/bin/env bash
# Installs the engines if they are missing, and runs the trial. `--help` lists the options.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
"$root/xtask/setup.sh" client
clients=$("$root/xtask/setup.sh" lake)
tools=$("$root/xtask/setup.sh" lake-tools)
SPARK_FOLDER=$("$root/xtask/setup.sh" spark)
ENGINES_FOLDER=
if command -v micromamba >/dev/null; then
    ENGINES_FOLDER=$("$root/xtask/setup.sh" engines)
fi
export SPARK_FOLDER ENGINES_FOLDER HOME=$clients/home PYTHONPATH=$root/tests/lake:$root/python
# The frontends find the compactor there.
export PATH=$tools/bin:$PATH
export no_proxy='*' AWS_EC2_METADATA_DISABLED=true
exec "$clients/bin/python" -B -u "$root/tests/trial/main.py" "$@"
