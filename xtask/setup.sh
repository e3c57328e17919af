#!/usr/bin/env bash
# Installs the missing tools and libraries for a build. Does nothing if all are installed.
#
#   host       clang, libclang (bindgen for RocksDB), and RocksDB itself as a static library
#   guest      a Rust compiler with the target wasm32-unknown-unknown, and rustup's wasm32-wasip1
#   client     tools for tests: the mariadb client, xz, mkfs.ext4, curl, patch, minisign, ip
#   tests      cargo-nextest, which runs the tests, and git, mount and strace, which some call
#   package    tools that make Debian packages
#   profdata   llvm-profdata for the LLVM of the Rust compiler, for xtask/pgo.sh. Prints its path
#   image      umoci, which makes container images without a daemon, and CA certificates
#   kubernetes helm, kubectl, kube-apiserver, kube-controller-manager, etcd and docker-compose, from
#              conda-forge. Needs micromamba. Prints the folder of the programs
#   c          the linker lld, which builds of modules in C need besides clang
#   component  `cargo component`, with which authors can build modules, from source
#   python     Python 3.10 or later. Prints its name
#   ruff       the linter for Python. Prints its path
#   wheel      wheel, auditwheel and mypy. Prints their folder
#   deny       cargo-deny, which checks the dependencies
#   console    the linter, type checker and browser driver of the console, with Node.js. Links them
#              as host/console/node_modules
#   node       Node.js 20 or later, for the browser driver. Needs micromamba on Debian 12. Prints its
#              path
#   chromium   the browser for the tests of the console, and a font for its pictures
#   mdbook     mdBook, which builds the manual as a site. Prints its path
#   lychee     the checker of that site's links. Prints its path
#   nginx      Debian's nginx, for the test of a proxy. Prints its path
#   promtool   Prometheus' tool that tests the alert rules. Prints its path
#   qemu       qemu-x86_64, which emulates old processors
#   etcd       etcd, for the comparison in `make bench`
#   pods       dnsmasq, the name server for the pods of `make prove-kubernetes`
#   lake       PyIceberg, DuckDB and an S3 server, for tests and the demo (150 MB to download, 540
#              MB installed). Prints their folder
#   s3fs       the files of PyIceberg for remote signing. Prints their folder
#   lake-tools the same with the compactor, dbt and Polars; needs Python 3.11. Prints their folder
#   lake-clients  the same with Polars' own planner, Sail and dlt; needs Python 3.11. Prints their
#              folder
#   dagster    the same with Dagster; needs Python 3.11. Prints their folder
#   generators Schemathesis, and the generators of clients in Python and TypeScript. Prints their
#              folder
#   iceberg-go the program of tests/go. Needs Go, or else micromamba. Prints its path
#   azurite    Microsoft's emulator of Azure Blob Storage, for a test (190 MB installed). Prints its
#              folder
#   provider   an OpenID Connect provider, for tests of logins. Prints the path of its script
#   engines    Trino with Java, and MinIO, from conda-forge (1.5 GB installed). Needs micromamba.
#              Prints their folder
#   spark      Spark with Iceberg's libraries, and Java and Maven (600 MB installed). Prints its
#              folder
#   flink      the libraries of tests/flink, and Java and Maven. Prints their folder
#   hive       Hive Metastore 2.3 and 4, and Thrift for PyIceberg. Prints their folder
#   rustberg   the Iceberg catalog rustberg with PostgreSQL, for `make bench-lake`. Prints its
#              folder
#   rivals     Iceberg's REST fixture and Nessie, with Java 21 and PostgreSQL, for the same comparison.
#              Needs micromamba. Prints their folder
#   seaweedfs  SeaweedFS from conda-forge, for the same comparison. Prints its folder
#
# The guest toolchain is rustup's when rustup can provide the target. Otherwise it is Debian's
# rustc, for which the standard library is built from Debian's own source package.
#
# RocksDB is compiled once for all clones of a user, into QUORATE_CACHE (default ~/.cache/quorate).
# This script writes the file that `.cargo/config.toml` includes, which makes Cargo link that
# library. Otherwise Cargo compiles RocksDB itself, file by file, which takes much longer.
#
# Usage: xtask/setup.sh [PART]... [-- COMMAND...]
# Without a part, it sets up host and guest. COMMAND runs only if RocksDB must be compiled, and at
# the same time. It cannot link RocksDB yet.
set -euo pipefail

root=$(cd "$(dirname "$0")/.." && pwd)

say() { printf '\033[1m==> %s\033[0m\n' "$*" >&2; }
die() {
    printf 'setup: %s\n' "$*" >&2
    exit 1
}

as_root() {
    if [ "$(id -u)" = 0 ]; then "$@"; else
        command -v sudo >/dev/null || die "need root or sudo to install Debian packages: $*"
        sudo "$@"
    fi
}

apt_updated=
install_packages() {
    local missing=()
    for package in "$@"; do
        dpkg-query -W -f '${Status}' "$package" 2>/dev/null | grep -q 'install ok installed' ||
            missing+=("$package")
    done
    [ "${#missing[@]}" = 0 ] && return 0
    command -v apt-get >/dev/null ||
        die "cannot install ${missing[*]}: there is no apt-get"
    say "installing ${missing[*]}"
    if [ -z "$apt_updated" ]; then
        as_root apt-get update -qq || die "apt-get update failed"
        apt_updated=1
    fi
    as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
        "${missing[@]}" >/dev/null || die "apt-get could not install: ${missing[*]}"
}

setup_host() {
    command -v cargo >/dev/null || die "no cargo: install Rust with rustup first"
    if [ -z "${LIBCLANG_PATH:-}" ] && ! ls /usr/lib/llvm-*/lib/libclang{,-[0-9]*}.so* >/dev/null 2>&1; then
        install_packages libclang-dev
    fi
    # Debian's g++ brings the standard library of C++, which clang uses.
    command -v c++ >/dev/null || install_packages g++
    command -v clang++ >/dev/null || install_packages clang
    setup_rocksdb
}

# Prints the folder into which Cargo has downloaded the source of a dependency.
source_of() {
    cargo metadata --locked --format-version 1 --manifest-path "$root/Cargo.toml" |
        grep -oE "\"manifest_path\":\"[^\"]*/$1-[0-9][^\"]*/Cargo.toml\"" | head -n 1 |
        sed -E 's/^"manifest_path":"(.*)\/Cargo.toml"$/\1/'
}

# Compiles the source of RocksDB in the crate librocksdb-sys, with RocksDB's own build files and
# clang, for every processor of this architecture. Many files are compiled together, which takes a
# fifth of the time. xtask/rocksdb.cmake has the changes to that build.
setup_rocksdb() {
    local sys lz4 library recipe config="$root/.cargo/rocksdb.toml" wanted
    sys=$(source_of librocksdb-sys) && lz4=$(source_of lz4-sys)
    [ -n "$sys" ] && [ -n "$lz4" ] || die "cannot find the sources of RocksDB with cargo metadata"
    recipe=$(cat "$root"/xtask/rocksdb{.cmake,-crc32c.cc} | sha256sum | cut -c 1-12)
    library=${QUORATE_CACHE:-$HOME/.cache/quorate}/rocksdb-${sys##*+}-$recipe
    # Without ROCKSDB_STATIC, Cargo needs the library only when it links a program. The linker still
    # takes the static library, because the folder has no other.
    wanted=$(printf '# Written by xtask/setup.sh.\n[env]\nROCKSDB_LIB_DIR = "%s"' "$library")
    [ "$(cat "$config" 2>/dev/null)" = "$wanted" ] || printf '%s\n' "$wanted" >"$config"
    [ -f "$library/librocksdb.a" ] && return 0

    # If this script fails or is interrupted, Cargo must not look for the library.
    trap "rm -f ${config@Q}; jobs -p | xargs -r kill" EXIT
    install_packages cmake ninja-build procps
    local build="$library.build" log="$library.log" ninja
    mkdir -p "$build"
    cmake -S "$sys/rocksdb" -B "$build" -G Ninja -Wno-dev \
        -DCMAKE_C_COMPILER=clang -DCMAKE_CXX_COMPILER=clang++ \
        -DCMAKE_BUILD_TYPE=Release -DCMAKE_CXX_FLAGS_RELEASE="-O2 -DNDEBUG -w" \
        -DCMAKE_CXX_FLAGS="-DLZ4 -I$lz4/liblz4/lib -ffunction-sections -fdata-sections" \
        -DPORTABLE=1 -DCMAKE_UNITY_BUILD=ON -DCMAKE_UNITY_BUILD_BATCH_SIZE=64 \
        -DCMAKE_PROJECT_INCLUDE="$root/xtask/rocksdb.cmake" \
        -DROCKSDB_BUILD_SHARED=OFF -DFAIL_ON_WARNINGS=OFF \
        -DWITH_{GFLAGS,LIBURING,TESTS,ALL_TESTS,TOOLS,CORE_TOOLS,BENCHMARK_TOOLS,TRACE_TOOLS}=OFF \
        >"$log" || die "cannot configure RocksDB: see $log"
    # With the lowest priority, RocksDB gets the processors that the other command leaves idle.
    nice -n 19 ninja -C "$build" -j "$(nproc)" rocksdb >"$log" &
    ninja=$!
    if [ "${#meanwhile[@]}" != 0 ]; then
        say "compiling Quorate and its libraries, and RocksDB beside them"
        "${meanwhile[@]}"
    fi
    say "compiling RocksDB ${sys##*+} (once for all clones)"
    tail --pid=$ninja -s 0.2 -n 1 -f "$log" | sed -nu '/^\[/p' >&2
    wait $ninja || die "cannot compile RocksDB: see $log"
    mkdir -p "$library"
    # Renamed into place, so that an incomplete library is never linked.
    mv "$build/librocksdb.a" "$library/librocksdb.a"
    rm -rf "$build" "$log"
    trap - EXIT
}

debian_target=/usr/lib/rustlib/wasm32-unknown-unknown/lib

# Builds the standard library for wasm32-unknown-unknown with Debian's compiler and copies it into
# the compiler's sysroot. Bitcode is embedded, because link-time optimisation of modules needs it.
build_debian_std() {
    say "building the standard library for wasm32-unknown-unknown"
    local scratch
    scratch=$(mktemp -d)
    mkdir -p "$scratch/src"
    printf '[package]\nname = "std-for-guests"\nversion = "0.0.0"\nedition = "2021"\n' \
        >"$scratch/Cargo.toml"
    : >"$scratch/src/lib.rs"
    (
        cd "$scratch"
        unset CARGO_TARGET_DIR CARGO_BUILD_TARGET CARGO_ENCODED_RUSTFLAGS
        # Every module contains paths of this library, so they must not name this machine's folders.
        flags=-Cembed-bitcode=yes
        crates=${CARGO_HOME:-$HOME/.cargo}/registry/src
        for folder in "$scratch" "$crates" "$crates"/*; do
            flags+=$'\x1f'"--remap-path-prefix=$folder=/rust/deps"
        done
        PATH=/usr/bin:$PATH RUSTC=/usr/bin/rustc RUSTC_BOOTSTRAP=1 \
            CARGO_ENCODED_RUSTFLAGS=$flags /usr/bin/cargo build --quiet --release \
            -Z build-std=std,panic_abort --target wasm32-unknown-unknown
    ) || die "could not build the standard library for wasm32-unknown-unknown"
    as_root mkdir -p "$debian_target" /usr/lib/rustlib/wasm32-wasip1
    as_root cp "$scratch"/target/wasm32-unknown-unknown/release/deps/*.rlib "$debian_target"
    rm -rf "$scratch"
}

has_target() { rustup target list --installed 2>/dev/null | grep -x "$1" >/dev/null; }

setup_guest() {
    has_target wasm32-unknown-unknown && has_target wasm32-wasip1 && return 0
    if [ -z "${QUORATE_NO_RUSTUP:-}" ] && command -v rustup >/dev/null &&
        timeout 120 rustup target add wasm32-unknown-unknown wasm32-wasip1 >/dev/null 2>&1; then
        say "installed the targets for WebAssembly with rustup"
    fi
    # Only `cargo component` needs the other target.
    has_target wasm32-unknown-unknown && return 0
    install_packages rustc-web cargo-web rust-web-src lld-22
    [ -x /usr/bin/rustc ] || die "package rustc-web is installed, but /usr/bin/rustc is missing"
    ls "$debian_target"/libstd-*.rlib >/dev/null 2>&1 || build_debian_std
    # cargo-component looks for this folder whatever the target is.
    [ -d /usr/lib/rustlib/wasm32-wasip1 ] || as_root mkdir -p /usr/lib/rustlib/wasm32-wasip1
}

setup_component() {
    local version=0.21.1
    setup_guest
    cargo component --version 2>/dev/null | grep -qF "$version" && return 0
    pkg-config --exists openssl 2>/dev/null || install_packages pkg-config libssl-dev
    say "installing cargo-component $version from source"
    cargo install --quiet --locked --debug "cargo-component@$version" ||
        die "could not install cargo-component $version"
}

# Installs a command of Cargo among Cargo's programs, unless this version or a later one is there.
# Arguments: the name of the command, and its version.
setup_cargo_command() {
    local name=$1 version=$2 found folder programs=${CARGO_HOME:-$HOME/.cargo}/bin
    found=$(cargo "$name" --version 2>/dev/null | sed -nE '1s/^[^ ]+ ([0-9.]+).*/\1/p') || true
    printf '%s\n' "$version" "${found:-0}" | sort --version-sort --check=quiet && return 0
    if command -v micromamba >/dev/null &&
        folder=$(setup_conda "$name-$version" "cargo-$name $version" "cargo-$name=$version"); then
        mkdir -p "$programs"
        ln -sf "$folder/bin/cargo-$name" "$programs"
        return 0
    fi
    command -v cc >/dev/null || install_packages g++
    say "installing cargo-$name $version from source"
    cargo install --quiet --locked --debug --force "cargo-$name@$version" ||
        die "could not install cargo-$name $version"
}

# Installs a program that is written in Rust into a folder that all clones share, and prints its
# path. Arguments: the name and the version.
setup_rust_program() {
    local folder=${QUORATE_CACHE:-$HOME/.cache/quorate}/$1-$2
    if command -v micromamba >/dev/null; then
        setup_conda "$1-$2" "$1 $2" "$1=$2" >/dev/null
    elif [ ! -x "$folder/bin/$1" ]; then
        say "installing $1 $2 from source"
        cargo install --quiet --locked --debug --root "$folder" "$1@$2" ||
            die "could not install $1 $2"
    fi
    printf '%s\n' "$folder/bin/$1"
}

setup_tests() {
    command -v git >/dev/null || install_packages git
    command -v mount >/dev/null || install_packages mount
    [ "$(uname)" != Linux ] || command -v strace >/dev/null || install_packages strace
    setup_cargo_command nextest 0.9.132
}

# Installs lld, unless any release of it is installed under a name that xtask/src/clang.rs knows.
setup_c() {
    compgen -c wasm-ld | grep -qxE 'wasm-ld(-[0-9]+)?' || install_packages lld
}

# Prints an llvm-profdata of the compiler's release of LLVM: those of others cannot read its counts.
# It is rustup's when rustup can provide it, and otherwise Debian's.
setup_profdata() {
    local llvm of_rustup
    llvm=$(rustc -vV | sed -nE 's/^LLVM version: ([0-9]+).*/\1/p')
    of_rustup=$(rustc --print sysroot)/lib/rustlib/$(rustc --print host-tuple)/bin/llvm-profdata
    command -v "$of_rustup" || command -v "llvm-profdata-$llvm" && return 0
    if [ -z "${QUORATE_NO_RUSTUP:-}" ] && command -v rustup >/dev/null; then
        timeout 120 rustup component add llvm-tools >/dev/null 2>&1 || true
    fi
    command -v "$of_rustup" && return 0
    (install_packages "llvm-$llvm") && command -v "llvm-profdata-$llvm" ||
        die "install llvm-profdata-$llvm, or leave out PGO=yes"
}

# Prints a Python that can create virtual environments and is not too old for the packages.
find_python() {
    local python minor
    # Only the compactor needs more than Python 3.10.
    for minor in 11 10; do
        for python in python3 /usr/bin/python3 python3.{11,12,13}; do
            "$python" -c "import ensurepip, sys, venv; sys.exit(sys.version_info < (3, $minor))" \
                2>/dev/null || continue
            printf '%s\n' "$python"
            return 0
        done
    done
    return 1
}

# Works like find_python, and installs Python if there is none.
setup_python() {
    find_python && return 0
    install_packages python3 python3-venv
    find_python || die "Python 3.10 or later, with venv, is missing"
}

# Installs ruff into a virtual environment that all clones share.
setup_ruff() {
    local version=0.17.8 folder python
    folder=${QUORATE_CACHE:-$HOME/.cache/quorate}/ruff-$version
    if [ ! -x "$folder/bin/ruff" ]; then
        python=$(setup_python)
        say "installing ruff $version"
        "$python" -m venv --clear "$folder"
        "$folder/bin/python" -m pip install --quiet --disable-pip-version-check --no-input \
            --only-binary :all: "ruff==$version" >&2 || die "pip could not install ruff $version"
    fi
    printf '%s\n' "$folder/bin/ruff"
}

# Installs the packages of xtask/wheel.txt into a virtual environment that all clones share.
setup_wheel() {
    local pins="$root/xtask/wheel.txt" folder python
    folder=${QUORATE_CACHE:-$HOME/.cache/quorate}/wheel-$(sha256sum "$pins" | cut -c 1-12)
    if [ ! -f "$folder/complete" ]; then
        python=$(setup_python)
        say "installing wheel, auditwheel and mypy"
        "$python" -m venv --clear "$folder"
        "$folder/bin/python" -m pip install --quiet --disable-pip-version-check --no-input \
            --no-compile --only-binary :all: -r "$pins" >&2 || die "pip could not install $pins"
        : >"$folder/complete"
    fi
    printf '%s\n' "$folder"
}

# Installs the packages of host/console/package-lock.json into a folder that all clones share. Other
# versions get another folder.
setup_console() {
    local console="$root/host/console" folder
    folder=${QUORATE_CACHE:-$HOME/.cache/quorate}/console-$(sha256sum "$console/package-lock.json" | cut -c 1-12)
    command -v npm >/dev/null || install_packages nodejs npm
    mkdir -p "$folder"
    exec 9>"$folder.lock"
    flock 9
    if [ ! -f "$folder/complete" ]; then
        say "installing the tools for the console"
        cp "$console"/package{,-lock}.json "$folder"
        (cd "$folder" && npm ci --silent --no-audit --no-fund --ignore-scripts >&2) ||
            die "npm could not install the packages of host/console/package.json"
        : >"$folder/complete"
    fi
    flock -u 9
    # A folder of that name is from `npm install` by hand, and has the same packages.
    [ -d "$console/node_modules" ] && [ ! -L "$console/node_modules" ] ||
        ln -sfn "$folder/node_modules" "$console/node_modules"
}

# Prints a Node.js that is new enough for the browser driver.
setup_node() {
    local folder
    node -e 'process.exit(+(parseInt(process.versions.node) < 20))' 2>/dev/null &&
        command -v node && return 0
    folder=$(setup_conda node-22 "Node.js 22 and its libraries" nodejs=22) || exit
    printf '%s\n' "$folder/bin/node"
}

# Takes nginx out of Debian's package, whose installation would start a server on port 80. Its
# libraries are those of the base system and of openssl.
setup_nginx() {
    local folder=${QUORATE_CACHE:-$HOME/.cache/quorate}/nginx
    install_packages openssl >&2
    mkdir -p "$folder"
    exec 9>"$folder.lock"
    flock 9
    if [ ! -x "$folder/nginx" ]; then
        say "installing nginx"
        [ -n "$apt_updated" ] || as_root apt-get update -qq >&2 || die "apt-get update failed"
        rm -f "$folder"/*.deb
        (cd "$folder" && apt-get download -qq nginx >&2) || die "apt-get could not download nginx"
        dpkg-deb --fsys-tarfile "$folder"/*.deb | tar -x -C "$folder" ./usr/sbin/nginx
        mv "$folder/usr/sbin/nginx" "$folder/nginx"
        rm -r "${folder:?}"/*.deb "${folder:?}/usr"
    fi
    flock -u 9
    printf '%s\n' "$folder/nginx"
}

# Takes promtool out of Debian's package, into a folder that all clones share. An installation of
# the package would start a Prometheus server. Since Debian 13 the tool has a package of its own.
setup_promtool() {
    local folder=${QUORATE_CACHE:-$HOME/.cache/quorate}/promtool package=prometheus
    mkdir -p "$folder"
    exec 9>"$folder.lock"
    flock 9
    if [ ! -x "$folder/promtool" ]; then
        say "installing promtool"
        [ -n "$apt_updated" ] || as_root apt-get update -qq >&2 || die "apt-get update failed"
        apt-cache show promtool 2>/dev/null | grep '^Version:' >/dev/null && package=promtool
        rm -f "$folder"/*.deb
        (cd "$folder" && apt-get download -qq "$package" >&2) ||
            die "apt-get could not download $package"
        dpkg-deb --fsys-tarfile "$folder"/*.deb | tar -x -C "$folder" ./usr/bin/promtool
        mv "$folder/usr/bin/promtool" "$folder/promtool"
        rm -r "${folder:?}"/*.deb "${folder:?}/usr"
    fi
    flock -u 9
    printf '%s\n' "$folder/promtool"
}

# Installs the packages of xtask/lake.txt into a virtual environment that all clones share. Other
# versions get another folder. `home` in it is the home folder for the clients: DuckDB finds its
# extensions there, so that `INSTALL iceberg` works offline.
setup_lake() {
    local pins="$root/xtask/lake.txt" folder python extensions
    folder=${QUORATE_CACHE:-$HOME/.cache/quorate}/lake-$(sha256sum "$pins" | cut -c 1-12)
    mkdir -p "${folder%/*}"
    exec 9>"$folder.lock"
    flock 9
    # The folder is useless after an upgrade of Python, whose version is in the paths below.
    if [ ! -f "$folder/complete" ] || ! "$folder/bin/python" -c 'import pyiceberg' 2>/dev/null; then
        python=$(setup_python)
        say "installing PyIceberg, DuckDB and an S3 server (150 MB to download)"
        rm -rf "$folder"
        "$python" -m venv "$folder"
        # Prints the large downloads, which take most of the time.
        "$folder/bin/python" -m pip install --disable-pip-version-check --no-input --no-deps \
            --only-binary :all: -r "$pins" |
            sed -nuE 's/^ *(Downloading|Using cached) ([^-]+).*(\([0-9.]+ MB\)).*/    \2 \3/p' >&2 ||
            die "pip could not install the packages of xtask/lake.txt"
        extensions=$("$folder/bin/python" -c 'import duckdb
version, platform = duckdb.sql("SELECT version(), (SELECT platform FROM pragma_platform())").fetchone()
print(f".duckdb/extensions/{version}/{platform}")') || die "DuckDB does not start"
        mkdir -p "$folder/home/$extensions"
        ln -s "$folder"/lib/python3*/site-packages/duckdb_extension_*/extensions/*/*.duckdb_extension \
            "$folder/home/$extensions"
        : >"$folder/complete"
    fi
    flock -u 9
    printf '%s\n' "$folder"
}

# Installs the packages of xtask/lake-$1.txt, which are $2, into an environment that also sees those
# of setup_lake. Its `quorate-compact` runs the code of the clone whose folder `python` is in
# PYTHONPATH.
setup_beside_lake() {
    local pins="$root/xtask/lake-$1.txt" lake folder
    lake=$(setup_lake) || exit
    "$lake/bin/python" -c 'import sys; sys.exit(sys.version_info < (3, 11))' ||
        die "$2 need Python 3.11 or later. Install it with venv" \
            "(apt-get install python3.11-venv), delete $lake, and run this again"
    folder=${lake%/*}/$1-${lake##*/}-$(sha256sum "$pins" | cut -c 1-12)
    exec 9>"$folder.lock"
    flock 9
    if [ ! "$folder/complete" -nt "$lake/complete" ]; then
        say "installing $2"
        "$lake/bin/python" -m venv --clear --without-pip "$folder"
        echo "$lake"/lib/python3*/site-packages >"$(echo "$folder"/lib/python3*/site-packages)/lake.pth"
        "$folder/bin/python" -m pip install --quiet --disable-pip-version-check --no-input --no-deps \
            --only-binary :all: -r "$pins" >&2 || die "pip could not install xtask/lake-$1.txt"
        printf '#!%s -B\nfrom quorate.compact import main\nmain()\n' "$folder/bin/python" \
            >"$folder/bin/quorate-compact"
        chmod +x "$folder/bin/quorate-compact"
        : >"$folder/complete"
    fi
    flock -u 9
    printf '%s\n' "$folder"
}

# Installs the packages of tests/applications into a folder that all clones share.
setup_generators() {
    local source="$root/tests/applications" folder python
    folder=$(cat "$source"/{requirements.txt,package-lock.json} | sha256sum | cut -c 1-12)
    folder=${QUORATE_CACHE:-$HOME/.cache/quorate}/generators-$folder
    mkdir -p "${folder%/*}"
    exec 9>"$folder.lock"
    flock 9
    if [ ! -f "$folder/complete" ]; then
        command -v npm >/dev/null || install_packages nodejs npm
        python=$(setup_python)
        say "installing Schemathesis and the generators of clients"
        "$python" -m venv --clear "$folder"
        "$folder/bin/python" -m pip install --quiet --disable-pip-version-check --no-input \
            --only-binary :all: -r "$source/requirements.txt" >&2 ||
            die "pip could not install tests/applications/requirements.txt"
        cp "$source"/package{,-lock}.json "$folder"
        (cd "$folder" && npm ci --silent --no-audit --no-fund --ignore-scripts >&2) ||
            die "npm could not install the packages of tests/applications/package.json"
        : >"$folder/complete"
    fi
    flock -u 9
    printf '%s\n' "$folder"
}

# Builds the program of tests/go, into a folder that all clones share.
setup_iceberg_go() {
    local source="$root/tests/go" folder go=go
    folder=${QUORATE_CACHE:-$HOME/.cache/quorate}/iceberg-go-$(cat "$source"/* | sha256sum | cut -c 1-12)
    if [ ! -x "$folder/iceberg-go" ]; then
        # Since 1.21, Go fetches the version that a module needs.
        go version 2>/dev/null | grep -qE 'go1\.(2[1-9]|[3-9][0-9])' ||
            go=$(setup_conda go-1.26 "Go and its libraries" go-nocgo=1.26)/bin/go || exit
        say "building a client with iceberg-go"
        CGO_ENABLED=0 "$go" -C "$source" build -buildvcs=false -o "$folder/iceberg-go" >&2 ||
            die "Go could not build tests/go"
    fi
    printf '%s\n' "$folder/iceberg-go"
}

# Installs the packages of xtask/s3fs.txt into a folder of their own: they need an older botocore.
setup_s3fs() {
    local pins="$root/xtask/s3fs.txt" lake folder
    lake=$(setup_lake) || exit
    folder=${lake%/*}/s3fs-${lake##*/}-$(sha256sum "$pins" | cut -c 1-12)
    exec 9>"$folder.lock"
    flock 9
    if [ ! "$folder/complete" -nt "$lake/complete" ]; then
        rm -rf "$folder"
        "$lake/bin/python" -m pip install --quiet --disable-pip-version-check --no-input --no-deps \
            --only-binary :all: --target "$folder" -r "$pins" >&2 ||
            die "pip could not install xtask/s3fs.txt"
        : >"$folder/complete"
    fi
    flock -u 9
    printf '%s\n' "$folder"
}

# Installs the last version of Azurite that runs on Debian's Node.js, into a folder that all clones
# share.
setup_azurite() {
    local version=3.35.0 folder
    folder=${QUORATE_CACHE:-$HOME/.cache/quorate}/azurite-$version
    mkdir -p "${folder%/*}"
    exec 9>"$folder.lock"
    flock 9
    if [ ! -f "$folder/complete" ]; then
        command -v npm >/dev/null || install_packages nodejs npm
        say "installing Azurite $version"
        rm -rf "$folder"
        npm install --silent --no-audit --no-fund --ignore-scripts --omit=optional \
            --prefix "$folder" "azurite@$version" >&2 || die "npm could not install Azurite $version"
        : >"$folder/complete"
    fi
    flock -u 9
    printf '%s\n' "$folder"
}

# Installs the provider of tests/provider with its libraries, into a folder that all clones share.
setup_provider() {
    local source="$root/tests/provider" folder
    folder=${QUORATE_CACHE:-$HOME/.cache/quorate}/provider-$(cat "$source"/* | sha256sum | cut -c 1-12)
    mkdir -p "${folder%/*}"
    exec 9>"$folder.lock"
    flock 9
    if [ ! -f "$folder/complete" ]; then
        command -v npm >/dev/null || install_packages nodejs npm
        say "installing oidc-provider"
        rm -rf "$folder"
        cp -r "$source" "$folder"
        npm ci --silent --no-audit --no-fund --ignore-scripts --prefix "$folder" >&2 ||
            die "npm could not install the packages of tests/provider"
        : >"$folder/complete"
    fi
    flock -u 9
    printf '%s\n' "$folder/provider.mjs"
}

# Installs packages of conda-forge into a folder that all clones share, and prints its path.
# Arguments: the name of the folder, the words for the progress, and the packages.
setup_conda() {
    local folder=${QUORATE_CACHE:-$HOME/.cache/quorate}/$1 what=$2
    shift 2
    mkdir -p "${folder%/*}"
    exec 9>"$folder.lock"
    flock 9
    if [ ! -f "$folder/complete" ]; then
        command -v micromamba >/dev/null || die "$what need micromamba, which is missing"
        say "installing $what"
        rm -rf "$folder"
        micromamba create --yes --quiet --prefix "$folder" --override-channels -c conda-forge \
            "$@" >&2 || die "micromamba could not install $what"
        : >"$folder/complete"
    fi
    flock -u 9
    printf '%s\n' "$folder"
}

# Installs Trino and MinIO.
setup_engines() {
    local trino=434 minio=2025.01.20.14.49.07
    setup_conda "engines-$trino-$minio" "Trino $trino and MinIO" \
        "trino-server=$trino" "minio-server=$minio"
}

# Installs Java with its compiler, and Maven.
setup_java() {
    command -v javac >/dev/null || install_packages default-jdk-headless
    command -v mvn >/dev/null || install_packages maven
}

# Runs a goal of Maven's plugin for dependencies. Arguments: the goal, and its options.
maven_dependency() {
    mvn --batch-mode --quiet "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:$1" \
        "${@:2}" >&2 || die "Maven could not download: ${*:2}"
}

# Installs PySpark into a folder that all clones share, for the module path of any Python. Iceberg's
# libraries lie among Spark's own, so no session has to copy them.
setup_spark() {
    local spark=4.1.4 py4j=0.10.9.9 iceberg=1.12.0 folder python library
    folder=${QUORATE_CACHE:-$HOME/.cache/quorate}/spark-$spark-$iceberg
    mkdir -p "${folder%/*}"
    exec 9>"$folder.lock"
    flock 9
    setup_java
    if [ ! -f "$folder/complete" ]; then
        python=$(setup_python)
        say "installing Spark $spark with Iceberg $iceberg (550 MB to download)"
        rm -rf "$folder"
        "$python" -m venv "$folder/installer"
        "$folder/installer/bin/python" -m pip install --quiet --disable-pip-version-check \
            --no-input --no-deps --no-cache-dir --no-compile --use-pep517 --target "$folder" \
            "pyspark==$spark" "py4j==$py4j" >&2 || die "pip could not install PySpark $spark"
        rm -r "$folder/installer"
        for library in "spark-runtime-${spark%.*}_2.13" aws-bundle; do
            maven_dependency copy "-Dartifact=org.apache.iceberg:iceberg-$library:$iceberg" \
                "-DoutputDirectory=$folder/pyspark/jars"
        done
        : >"$folder/complete"
    fi
    flock -u 9
    printf '%s\n' "$folder"
}

# Downloads the libraries of tests/flink into a folder that all clones share.
setup_flink() {
    local pins="$root/tests/flink/pom.xml" folder
    folder=${QUORATE_CACHE:-$HOME/.cache/quorate}/flink-$(sha256sum "$pins" | cut -c 1-12)
    mkdir -p "$folder"
    exec 9>"$folder.lock"
    flock 9
    setup_java
    if [ ! -f "$folder/complete" ]; then
        say "installing Flink with Iceberg (170 MB to download)"
        cp "$pins" "$folder"
        maven_dependency copy-dependencies --file "$folder/pom.xml" "-DoutputDirectory=$folder"
        : >"$folder/complete"
    fi
    flock -u 9
    printf '%s\n' "$folder"
}

# Installs the libraries of two Hive Metastores into the folders `2` and `4`. Spark has release 2.3,
# and Hadoop for both.
setup_hive() {
    local pins="$root/tests/hive/pom.xml" thrift=0.25.0 spark lake folder
    spark=$(setup_spark) && lake=$(setup_lake) || exit
    folder=${spark%/*}/hive-${spark##*/}-$thrift-$(sha256sum "$pins" | cut -c 1-12)
    mkdir -p "$folder"
    exec 9>"$folder.lock"
    flock 9
    if [ ! -f "$folder/complete" ]; then
        say "installing Hive Metastore"
        cp "$pins" "$folder"
        maven_dependency copy-dependencies --file "$folder/pom.xml" "-DoutputDirectory=$folder/4"
        ln -sfn "$spark/pyspark/jars" "$folder/2"
        ln -sf "$spark"/pyspark/jars/{hadoop-client,commons-cli}-*.jar "$folder/4"
        "$lake/bin/python" -m pip install --quiet --disable-pip-version-check --no-input --no-deps \
            --upgrade --target "$folder/python" "thrift==$thrift" >&2 ||
            die "pip could not install Thrift $thrift"
        : >"$folder/complete"
    fi
    flock -u 9
    printf '%s\n' "$folder"
}

# Installs Iceberg's REST fixture into `fixture`, Nessie as `nessie.jar`, and the Java of both.
setup_rivals() {
    local sources="$root/tests/rivals" nessie=0.99.0 java folder
    install_packages postgresql
    java=$(setup_conda java-21 "the tools of Java 21" openjdk=21) || exit
    folder=${java%/*}/rivals-$nessie-$(cat "$sources"/* | sha256sum | cut -c 1-12)
    mkdir -p "$folder"
    exec 9>"$folder.lock"
    flock 9
    if [ ! -f "$folder/complete" ]; then
        setup_java
        say "installing Iceberg's REST fixture and Nessie $nessie (330 MB to download)"
        cp "$sources/pom.xml" "$folder"
        maven_dependency copy-dependencies --file "$folder/pom.xml" \
            "-DoutputDirectory=$folder/fixture"
        maven_dependency copy "-DoutputDirectory=$folder" \
            "-Dartifact=org.projectnessie.nessie:nessie-quarkus:$nessie:jar:runner"
        mv "$folder/nessie-quarkus-$nessie-runner.jar" "$folder/nessie.jar"
        ln -sf "$java/bin/java" "$folder/java"
        "$java/bin/javac" -proc:none -cp "$folder/fixture/*" -d "$folder/fixture" \
            "$sources"/*.java >&2 || die "could not compile tests/rivals"
        : >"$folder/complete"
    fi
    flock -u 9
    printf '%s\n' "$folder"
}

# Installs SeaweedFS, which has an Iceberg catalog of its own.
setup_seaweedfs() {
    local version=4.18
    setup_conda "seaweedfs-$version" "SeaweedFS $version" "seaweedfs=$version"
}

# Installs Helm and the control plane of Kubernetes.
setup_kubernetes() {
    local kubernetes=1.34.3 helm=4.2.0 etcd=3.4.16 compose=5.5.1 folder
    command -v openssl >/dev/null || install_packages openssl
    folder=$(setup_conda "kubernetes-$kubernetes-$helm-$etcd-$compose" \
        "Kubernetes $kubernetes and Helm $helm" \
        "kubernetes-server=$kubernetes" "kubernetes-client=$kubernetes" \
        "kubernetes-helm=$helm" "etcd=$etcd" "docker-compose=$compose") || exit
    printf '%s\n' "$folder/bin"
}

# Installs rustberg into a folder that all clones share.
setup_rustberg() {
    local version=0.3.0 folder
    folder=${QUORATE_CACHE:-$HOME/.cache/quorate}/rustberg-$version-s3
    install_packages postgresql
    if [ ! -x "$folder/bin/rustberg" ]; then
        say "installing rustberg $version from source"
        cargo install --quiet --locked --root "$folder" --no-default-features \
            --features cli,catalog-postgres,storage-s3 "rustberg@$version" >&2 ||
            die "could not install rustberg $version"
    fi
    printf '%s\n' "$folder"
}

parts=()
while [ "$#" != 0 ] && [ "$1" != -- ]; do
    parts+=("$1")
    shift
done
meanwhile=("${@:2}")
[ "${#parts[@]}" = 0 ] && parts=(host guest)
for part in "${parts[@]}"; do
    case "$part" in
    host) setup_host ;;
    guest) setup_guest ;;
    c) setup_c ;;
    component) setup_component ;;
    client) install_packages mariadb-client xz-utils e2fsprogs curl patch minisign iproute2 ;;
    tests) setup_tests ;;
    package) install_packages binutils dpkg-dev ;;
    profdata) setup_profdata ;;
    image) install_packages umoci jq binutils ca-certificates ;;
    kubernetes) setup_kubernetes ;;
    python) setup_python ;;
    ruff) setup_ruff ;;
    wheel) setup_wheel ;;
    deny) setup_cargo_command deny 0.19.0 ;;
    console) setup_console ;;
    node) setup_node ;;
    chromium) install_packages chromium fonts-inter fonts-dejavu-core ;;
    mdbook) setup_rust_program mdbook 0.5.2 ;;
    lychee) setup_rust_program lychee 0.23.0 ;;
    nginx) setup_nginx ;;
    promtool) setup_promtool ;;
    engines) setup_engines ;;
    spark) setup_spark ;;
    flink) setup_flink ;;
    hive) setup_hive ;;
    qemu) install_packages qemu-user ;;
    etcd) install_packages etcd-server ;;
    pods) install_packages dnsmasq-base ;;
    lake) setup_lake ;;
    s3fs) setup_s3fs ;;
    lake-tools) setup_beside_lake tools "Zamboni, dbt and Polars" ;;
    lake-clients) setup_beside_lake clients "Polars, Sail and dlt" ;;
    dagster) setup_beside_lake dagster "Dagster and its libraries" ;;
    generators) setup_generators ;;
    iceberg-go) setup_iceberg_go ;;
    azurite) setup_azurite ;;
    provider) setup_provider ;;
    seaweedfs) setup_seaweedfs ;;
    rustberg) setup_rustberg ;;
    rivals) setup_rivals ;;
    *) die "unknown part '$part'; the head of this script lists the parts" ;;
    esac
done
