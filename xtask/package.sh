#!/usr/bin/env bash
# Makes a Debian package and a tarball of a built program.
#
# Usage: xtask/package.sh [--draft] [--version VERSION] [--lease FILE] PROGRAM OUT
#
# Writes quorate_VERSION_ARCHITECTURE.deb and quorate-VERSION-ARCHITECTURE.tar.gz into the folder OUT.
# A draft, for tests, is hardly compressed and has no licence texts of libraries. VERSION is that of
# the program by default. DEBFULLNAME and DEBEMAIL name the maintainer, as for Debian's tools.
# FILE is the built module `lease`. Without it, the script builds the module.
set -euo pipefail

die() {
    printf 'package: %s\n' "$*" >&2
    exit 1
}

draft= version= lease=
while [[ ${1:-} == --* ]]; do
    case $1 in
    --draft) draft=yes ;;
    --version) version=${2:?--version needs a value} && shift ;;
    --lease) lease=$(realpath "${2:?--lease needs a file}") && shift ;;
    *) die "unknown option $1" ;;
    esac
    shift
done
[ $# = 2 ] || die "usage: xtask/package.sh [--draft] [--version VERSION] [--lease FILE] PROGRAM OUT"
program=$(realpath "$1")
mkdir -p "$2"
out=$(realpath "$2")
cd "$(dirname "$0")/.."
[ -x "$program" ] || die "$program is not a program"
[[ -n $draft || $("$program" --version) != *'crash points'* ]] ||
    die "$program is a build for tests, with crash points: take that of \`make production\`"
for tool in dpkg-deb dpkg-shlibdeps python3 strip; do
    command -v "$tool" >/dev/null || die "there is no $tool: run \`xtask/setup.sh package\`"
done

# The files of the packages, as: mode, source, path in the Debian package, path in the tarball.
# The tarball has no file that operators edit, because tar would replace it in an upgrade.
files="
755 PROGRAM               usr/bin/quorate                         bin/quorate
755 bin/start_fe.sh       -                                       bin/start_fe.sh
755 bin/stop_fe.sh        -                                       bin/stop_fe.sh
644 bin/fe_env.sh         -                                       bin/fe_env.sh
644 conf/fe.conf          etc/quorate/fe.conf                     conf/fe.conf.example
644 conf/quorate.env      etc/default/quorate                     -
644 conf/needrestart.conf etc/needrestart/conf.d/quorate.conf     -
644 conf/quorate.service  usr/lib/systemd/system/quorate.service  conf/quorate.service
644 conf/dashboard.json   usr/share/quorate/dashboard.json        conf/dashboard.json
644 conf/alerts.yml       usr/share/quorate/alerts.yml            conf/alerts.yml
644 LEASE                 usr/share/quorate/modules/lease.wasm    modules/lease.wasm
644 host/proto/client.proto usr/share/quorate/client.proto        proto/client.proto
644 conf/debian/copyright usr/share/doc/quorate/copyright         -
644 LICENSE               -                                       LICENSE
644 CHANGELOG.md          usr/share/doc/quorate/CHANGELOG.md      CHANGELOG.md
644 CONTRIBUTING.md       usr/share/doc/quorate/CONTRIBUTING.md   CONTRIBUTING.md
644 README.md             usr/share/doc/quorate/README.md         README.md
644 SECURITY.md           usr/share/doc/quorate/SECURITY.md       SECURITY.md
644 ARCHITECTURE.md       usr/share/doc/quorate/ARCHITECTURE.md   ARCHITECTURE.md
$(printf '644 %s usr/share/doc/quorate/%s %s\n' $(printf '%s\n' docs/*.md docs/*/*.md docs/*/*.{png,svg} | sed 'p;p'))
$(printf '644 %s usr/share/quorate/clients/%s clients/%s\n' $(printf '%s\n' typescript/package.json typescript/src/* | sed 'p;p'))
"

version=${version:-$("$program" --version | cut -d ' ' -f 2)}
architecture=$(dpkg --print-architecture)
name=quorate-$version-$architecture
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# dpkg-shlibdeps expects this layout.
deb=$work/debian/quorate
tarball=$work/$name

# Equal programs and sources give equal packages.
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}
export SOURCE_DATE_EPOCH

# Without debug information, but with the names of functions, which crash reports contain.
strip --strip-debug -o "$work/stripped" "$program"
"$work/stripped" precompile "$work/program"
if [ -z "$lease" ]; then
    cargo run --locked -q -p xtask -- modules --out "$work" lease@0.1.0 >/dev/null
    lease=$work/lease-0.1.0.wasm
fi
while read -r mode source in_deb in_tarball; do
    [ -n "$mode" ] || continue
    [ "$source" = PROGRAM ] && source=$work/program
    [ "$source" = LEASE ] && source=$lease
    [ "$in_deb" = - ] || install -D -m "$mode" "$source" "$deb/$in_deb"
    [ "$in_tarball" = - ] || install -D -m "$mode" "$source" "$tarball/$in_tarball"
done <<<"$files"
wheel=$(python3 -B xtask/client_wheel.py "$work/wheel")
install -m 644 "$wheel" "$deb/usr/share/quorate/clients"
install -m 644 "$wheel" "$tarball/clients"
"$program" manual "$deb/usr/share"
"$program" manual "$tarball/share"
gzip -9n "$deb"/usr/share/man/man1/*

# The tarball works in its own folder, and the Debian package in those of the system.
sed -i -e 's|^LOG_DIR = .*|sys_log_dir = /var/log/quorate|' \
    -e 's|^# meta_dir = .*|meta_dir = /var/lib/quorate/meta|' \
    -e 's|\${QUORATE_HOME}/conf|/etc/quorate|' "$deb/etc/quorate/fe.conf"
! grep -n QUORATE_HOME "$deb/etc/quorate/fe.conf" || die "these lines of conf/fe.conf are unknown"

if [ -z "$draft" ]; then
    xtask/licences.sh >"$tarball/libraries.txt"
    gzip -9nc "$tarball/libraries.txt" >"$deb/usr/share/doc/quorate/libraries.txt.gz"
fi

printf 'Source: quorate\n\nPackage: quorate\nArchitecture: any\n' >"$work/debian/control"
mkdir "$deb/DEBIAN"
# A GCC that is not Debian's puts its own libgcc first, and no package has that file.
of_debian=/lib/$(uname -m)-linux-gnu
libraries=$(cd "$work" && dpkg-shlibdeps -l"$of_debian" -O debian/quorate/usr/bin/quorate)
sed -e "s|@version@|$version|" -e "s|@architecture@|$architecture|" \
    -e "s|@maintainer@|${DEBFULLNAME:-Quorate} <${DEBEMAIL:-root@localhost}>|" \
    -e "s|@libraries@|${libraries#*=}|" -e "s|@size@|$(du -sk "$deb" | cut -f 1)|" \
    conf/debian/control >"$deb/DEBIAN/control"
(cd "$deb" && find etc -type f -printf '/%p\n' | sort) >"$deb/DEBIAN/conffiles"
install -m 755 conf/debian/{postinst,prerm,postrm} "$deb/DEBIAN"

level=-9
[ -z "$draft" ] || level=-1
dpkg-deb --root-owner-group ${draft:+-Znone} --build "$deb" "$out" >/dev/null
tar -C "$work" --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner \
    -cf - "$name" | gzip -n "$level" >"$out/$name.tar.gz"
printf '%s\n' "$out/quorate_${version}_$architecture.deb" "$out/$name.tar.gz"
