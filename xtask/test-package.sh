#!/usr/bin/env bash
# Tries the Debian package of a program on three machines: installs it, starts a cluster, upgrades
# one frontend after the other while a client writes, removes the package and purges it.
#
# Usage: xtask/test-package.sh PROGRAM
#
# Each machine is a layer over the system of this one, so nothing is installed here. That needs root
# rights and overlayfs, but no network. BASE names another folder with a Debian system, for example
# one made by debootstrap. The machines have no systemd: tests/stubs/machine/systemctl runs what the
# unit runs.
set -euo pipefail

say() { printf '\033[1m==> %s\033[0m\n' "$*"; }
die() {
    printf 'test-package: %s\n' "$*" >&2
    for number in 1 2 3; do
        tail -n 15 "$work/$number/system/var/log/quorate/fe.log" >&2 2>/dev/null || true
    done
    exit 1
}

if [ -z "${PACKAGES:-}" ]; then
    program=$(realpath "${1:?usage: xtask/test-package.sh PROGRAM}")
    cd "$(dirname "$0")/.."
    [ "$(id -u)" = 0 ] || { echo "test-package: this needs root rights" >&2 && exit 1; }
    commit=$(git rev-parse --short=7 HEAD 2>/dev/null) || commit=
    [[ $("$program" --version) == *"${commit:+($commit)}" ]] ||
        { echo "test-package: --version does not name the commit $commit" >&2 && exit 1; }
    PACKAGES=$(mktemp -d)
    trap 'rm -rf "$PACKAGES"' EXIT
    export PACKAGES
    xtask/package.sh --draft --version 1 "$program" "$PACKAGES" >/dev/null
    xtask/package.sh --draft --version 2 "$program" "$PACKAGES" >/dev/null
    # Mounts, addresses and processes of the machines end with this command.
    unshare --mount --net --pid --fork --kill-child --mount-proc "$PWD/xtask/test-package.sh"
    exit
fi

cd "$(dirname "$0")/.."
work=$PACKAGES/machines
mkdir "$work"
# A layer must not be in the folder that it covers, so the layers get a file system of their own.
mount -t tmpfs tmpfs "$work"
ip link set lo up

# Creates a machine. Its address is 127.0.0.1<number>.
create() {
    local machine=$work/$1
    local layers="lowerdir=${BASE:-/},upperdir=$machine/upper,workdir=$machine/work"
    mkdir -p "$machine"/{upper,work,system}
    mount -t overlay overlay -o "$layers" "$machine/system"
    mount --rbind /dev "$machine/system/dev"
    mount -t proc proc "$machine/system/proc"
    mount -t tmpfs tmpfs "$machine/system/run"
    mount -t tmpfs tmpfs "$machine/system/tmp"
    mkdir "$machine/system/packages"
    mount --bind "$PACKAGES" "$machine/system/packages"
    install -D tests/stubs/machine/systemctl "$machine/system/usr/local/bin/systemctl"
}
on() { # machine, command: runs a command on a machine
    local number=$1
    shift
    chroot "$work/$number/system" /usr/bin/env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
        DEBIAN_FRONTEND=noninteractive "$@"
}
install_version() { # machine, version
    on "$1" sh -c "dpkg --no-triggers --install /packages/quorate_$2_*.deb" >"$work/dpkg.log" 2>&1 ||
        die "version $2 cannot be installed: $(cat "$work/dpkg.log")"
}
sql() { # machine, statements
    MYSQL_PWD=$(cat "$work/1/system/var/lib/quorate/meta/secrets/root.password") \
        mariadb --no-defaults -h "127.0.0.1$1" -P 9030 -u root --batch --skip-column-names -e "$2"
}
until_ok() { # command: repeats it for up to a minute
    for _ in $(seq 300); do
        "$@" >/dev/null 2>&1 && return
        sleep 0.2
    done
    die "did not happen within a minute: $*"
}
is_whole() {
    [ 3 = "$(sql 1 "SELECT count(*) FROM quorate.frontends WHERE Alive = 'true' AND Join = 'true'")" ]
}
is_owned() { # machine, path: tells whether the file belongs to the service and is closed to others
    [ "quorate 700" = "$(on "$1" stat -c '%U %a' "$2")" ]
}
process() { on "$1" cat /var/lib/quorate/meta/lock; }

say "install"
for number in 1 2 3; do
    create "$number"
    install_version "$number" 1
    is_owned "$number" /var/lib/quorate && is_owned "$number" /var/log/quorate ||
        die "the folders of the service are open to others"
    on "$number" test ! -e /var/lib/quorate/meta || die "the installation started a frontend"
    echo "priority_networks = 127.0.0.1$number/32" >>"$work/$number/system/etc/quorate/fe.conf"
done

say "start a cluster"
on 1 systemctl enable --now quorate
for number in 2 3; do
    token=$(sql 1 "ALTER SYSTEM ADD FOLLOWER '127.0.0.1$number:9010'" | cut -f 2)
    printf '%s\n' QUORATE_HELPER=127.0.0.11:9010 "QUORATE_JOIN_TOKEN=$token" \
        >>"$work/$number/system/etc/default/quorate"
    on "$number" systemctl enable --now quorate
done
until_ok is_whole
on 2 quorate sql --endpoints 127.0.0.12 'SELECT 1' >/dev/null || die "a command finds no password"
[ quorate = "$(on 1 stat -c %U "/proc/$(process 1)")" ] || die "the frontend runs as another user"

say "upgrade one frontend after the other, while a client writes"
# The client writes through the two frontends that are not being restarted.
write_until() { # machine that restarts
    local other=$(($1 % 3 + 1)) count=0
    while [ ! -e "$work/stop" ]; do
        sql "$other" "CREATE DATABASE upgrade${1}x$count" || die "a statement failed"
        count=$((count + 1))
        other=$((6 - $1 - other))
    done
    echo "$count" >"$work/written"
}
for number in 2 3 1; do
    before=$(process "$number")
    install_version "$number" 2
    [ "$before" = "$(process "$number")" ] || die "the upgrade restarted the frontend"
    grep -q "^priority_networks" "$work/$number/system/etc/quorate/fe.conf" ||
        die "the upgrade replaced the configuration"
    rm -f "$work/stop"
    write_until "$number" &
    writer=$!
    on "$number" systemctl restart quorate
    until_ok is_whole
    touch "$work/stop"
    wait "$writer" || die "a client noticed the restart"
    [ "$before" != "$(process "$number")" ] || die "the frontend still runs the old program"
    found=$(sql "$number" "SET read_consistency = 'linearizable'; SHOW DATABASES LIKE 'upgrade${number}x%'" |
        wc -l)
    [ "$found" = "$(cat "$work/written")" ] || die "of $(cat "$work/written") databases, $found are there"
    printf 'frontend %s: %s statements meanwhile, none failed\n' "$number" "$found"
done

say "remove and purge"
on 3 dpkg --no-triggers --remove quorate >/dev/null
on 3 test -d /var/lib/quorate/meta/log || die "removing the package deleted the data"
on 3 test -f /etc/quorate/fe.conf || die "removing the package deleted the configuration"
until_ok sql 1 "CREATE DATABASE written_by_two"
install_version 3 2
on 3 systemctl start quorate
until_ok is_whole
on 3 dpkg --no-triggers --purge quorate >/dev/null
on 3 test -d /var/lib/quorate/meta/log || die "purging the package deleted the data"
on 3 test ! -e /etc/quorate -a ! -e /var/log/quorate || die "purging the package left files behind"
say "done"
