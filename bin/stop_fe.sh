#!/usr/bin/env bash
# Stops the frontend that runs on the data directory of conf/fe.conf.
#
# Usage: stop_fe.sh [-g|--graceful] [--timeout SECONDS]
#
# A leader first transfers its leadership. With --graceful, the frontend serves on for
# stop_delay_seconds, and running statements get up to 60 seconds to finish, instead of 2. The
# process is killed if it has not stopped after the timeout.
set -euo pipefail
. "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/fe_env.sh"
exec "$program" stop "$@"
