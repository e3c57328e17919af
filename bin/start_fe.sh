#!/usr/bin/env bash
# Starts a frontend with conf/fe.conf.
#
# Usage: start_fe.sh [--helper host:port[,host:port...]] [--daemon | --logconsole] [--host_type IP|FQDN]
#                    [--module FILE]
#        start_fe.sh --version
#
# --helper names running frontends through which a new frontend joins their cluster. It is needed
# only at the first start, and not for the first frontend of a cluster, from which the others copy
# conf/ with its join.secret. With --daemon, the script returns when the frontend serves clients or
# has failed. With --logconsole, the logs go to standard output. --module names your own module for
# a new cluster; a relative path begins at the folder of the installation. All options of
# `quorate start` are accepted.
set -euo pipefail
. "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/fe_env.sh"
case ${1:-} in -v | --version) exec "$program" --version ;; esac
exec "$program" start "$@"
