# Sourced by start_fe.sh and stop_fe.sh: finds the installation, the program and the configuration.
#
#   home      QUORATE_HOME or STARROCKS_HOME, else the folder above this one
#   program   quorate beside these scripts, in home, in home/bin, on the PATH, or built in home/target
#   conf      QUORATE_CONF, else home/conf/fe.conf, which begins as a copy of fe.conf.example
#   logs      LOG_DIR, else home/log, unless the configuration names a folder
#
# Works in home, so that relative paths begin there, also those in the configuration.

here=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")" && pwd)
home=${QUORATE_HOME:-${STARROCKS_HOME:-$(dirname "$here")}}
export QUORATE_HOME=$home STARROCKS_HOME=$home LOG_DIR=${LOG_DIR:-$home/log}

find_program() {
    local built=${CARGO_TARGET_DIR:-$home/target} candidate
    for candidate in "$here/quorate" "$home/quorate" "$home/bin/quorate" "$(command -v quorate)" \
        "$built/package/production/quorate" "$built/debug/quorate"; do
        if [ -f "$candidate" ] && [ -x "$candidate" ]; then
            echo "$candidate"
            return
        fi
    done
    echo "the program quorate is neither in $here or $home nor on the PATH" >&2
    return 1
}

program=$(find_program)
conf=$home/conf/fe.conf
if [ -z "${QUORATE_CONF:-}" ]; then
    if [ ! -e "$conf" ] && [ -f "$conf.example" ] && [ -w "$home/conf" ]; then
        cp "$conf.example" "$conf"
    fi
    [ ! -f "$conf" ] || export QUORATE_CONF=$conf
fi
cd "$home"
