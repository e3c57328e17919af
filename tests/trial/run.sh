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
# Succeeds if the arguments choose no engines, or one that matches a pattern.
arguments=$*
wants() { [[ $arguments != *--engines* || $arguments =~ $1 ]]; }
CLIENTS_FOLDER= ICEBERG_GO=
! wants 'polars|sail|dlt' || CLIENTS_FOLDER=$("$root/xtask/setup.sh" lake-clients)
! wants iceberg-go || ICEBERG_GO=$("$root/xtask/setup.sh" iceberg-go)
export CLIENTS_FOLDER ICEBERG_GO
export SPARK_FOLDER ENGINES_FOLDER HOME=$clients/home PYTHONPATH=$root/tests/lake:$root/python
# The frontends find the compactor there.
export PATH=$tools/bin:$PATH
# Spark gives times in the zone of the machine.
export TZ=UTC
export no_proxy='*' AWS_EC2_METADATA_DISABLED=true
exec "$clients/bin/python" -B -u "$root/tests/trial/main.py" "$@"
