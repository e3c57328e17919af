#!/usr/bin/env bash
# Installs a release outside the checkout, and follows the first steps of the quickstart with each
# installation. Prints how long each installation took.
#
# Usage: xtask/test-install.sh DIST [wheel] [deb] [cargo]
#
# DIST is a folder of xtask/dist.sh. By default, the script tries all three ways:
#
#   wheel  pip installs the wheel into a new environment
#   deb    dpkg installs the package into a layer over this system. Needs root rights and overlayfs
#   cargo  `cargo install --git` builds the last commit of this checkout from nothing, with RocksDB
set -euo pipefail

say() { printf '\033[1m==> %s\033[0m\n' "$*"; }
die() {
    printf 'test-install: %s\n' "$*" >&2
    exit 1
}

[ $# -gt 0 ] || die "usage: xtask/test-install.sh DIST [wheel] [deb] [cargo]"
dist=$(realpath -m "$1")
shift
[ $# -gt 0 ] || set -- wheel deb cargo
for way in "$@"; do
    case $way in
    wheel | cargo) ;;
    deb) [ "$(id -u)" = 0 ] || die "deb needs root rights: name only wheel and cargo" ;;
    *) die "unknown way $way: name wheel, deb or cargo" ;;
    esac
done
(cd "$dist" && sha256sum --check --quiet SHA256SUMS) ||
    die "$dist does not have the files of a release: run \`make dist\`"

root=$(cd "$(dirname "$0")/.." && pwd)
python=$("$root/xtask/setup.sh" python)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# A user has none of the settings of this checkout's builds.
unset PYTHONPATH CARGO_TARGET_DIR RUSTC_WRAPPER ROCKSDB_LIB_DIR MAKEFLAGS

install_with_pip() { # wheel, extras
    "$python" -m venv environment
    environment/bin/pip install --quiet --disable-pip-version-check --no-input --only-binary :all: \
        --constraint "$root/xtask/lake.txt" "$1[$2]"
}

# The quickstart needs DuckDB, which comes with the client's wheel.
install_client() { install_with_pip "$dist"/quorate-*-any.whl clients; }

follow_quickstart() ( # installed program
    mkdir home
    export HOME=$PWD/home PATH=$PWD/environment/bin:${1%/*}:$PATH
    [ "$(command -v quorate)" = "$1" ] || die "the command quorate is not $1"
    quorate --version
    python -m quorate.install_extensions
    python -B "$root/tests/wheel/first_steps.py"
)

try_wheel() {
    SECONDS=0
    install_with_pip "$dist"/quorate-*_"$(uname -m)".whl clients,compaction
    say "pip took $SECONDS s"
    follow_quickstart "$PWD/environment/bin/quorate"
}

try_deb() {
    install_client
    export root dist
    export -f say die follow_quickstart try_deb_in_layer
    # The mounts, and thus the installation, end with this command.
    unshare --mount bash -euo pipefail -c try_deb_in_layer
}

try_deb_in_layer() {
    # This also hides systemd from the scripts of the package.
    mount -t tmpfs tmpfs /run
    for folder in /etc /usr /var; do
        mkdir -p "/run$folder"/{upper,work}
        mount -t overlay overlay "$folder" \
            -o "lowerdir=$folder,upperdir=/run$folder/upper,workdir=/run$folder/work"
    done
    SECONDS=0
    dpkg --no-triggers --install "$dist"/quorate_*.deb
    say "dpkg took $SECONDS s"
    follow_quickstart /usr/bin/quorate
}

try_cargo() {
    install_client
    "$root/xtask/setup.sh" guest
    local repository commit
    repository=$(git -C "$root" rev-parse --path-format=absolute --git-common-dir)
    commit=$(git -C "$root" rev-parse HEAD)
    SECONDS=0
    cargo install --locked --git "file://$repository" --rev "$commit" --root "$PWD" quorate
    say "cargo took $SECONDS s"
    follow_quickstart "$PWD/bin/quorate"
}

for way in "$@"; do
    say "installing: $way"
    mkdir "$work/$way"
    cd "$work/$way"
    "try_$way"
done
say "the quickstart's first steps work with: $*"
