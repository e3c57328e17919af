#!/usr/bin/env bash
# Runs the Helm chart with the image of a program, under Iceberg writes: see prove.py.
# Usage: prove.sh PROGRAM [options of prove.py]
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
setup=$here/../../xtask/setup.sh

if [ "$(id -u)" != 0 ] || ! command -v micromamba >/dev/null; then
    echo 'the proof kubernetes did not run: it needs root for namespaces, and micromamba for Helm'
    exit 0
fi
"$setup" client image pods
tools=$("$setup" kubernetes)
lake=$("$setup" lake)
# No key, endpoint or proxy of the caller's environment reaches the clients or the store.
exec env -i PATH="$lake/bin:$PATH:/usr/sbin:$tools" HOME="$lake/home" TMPDIR="${TMPDIR:-/tmp}" \
    AWS_EC2_METADATA_DISABLED=true PYTHONDONTWRITEBYTECODE=1 python "$here/prove.py" "$@"
