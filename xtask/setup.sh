#!/usr/bin/env bash
# Installs the missing tools and libraries for a build. Does nothing if all are installed.
#
#   host       clang, libclang (bindgen for RocksDB), and RocksDB itself as a static library
#   guest      Rust's targets wasm32-unknown-unknown and wasm32-wasip1, with rustup
#   arm64      the tools of `host`, and RocksDB for arm64. On x86-64 also the Rust target, the cross
#              compiler and qemu-aarch64. Prints the folder of RocksDB
#   client     tools for tests: the mariadb client, xz, mkfs.ext4, btrfs, curl, patch, minisign, ip
#   tests      cargo-nextest, which runs the tests, and git, mount and strace, which some call
#   package    tools that make Debian packages
#   profdata   llvm-profdata for the LLVM of the Rust compiler, for xtask/pgo.sh. Prints its path
#   image      umoci, which makes container images without a daemon, and CA certificates
#   kubernetes helm, kubectl, kube-apiserver, kube-controller-manager, etcd and docker-compose, from
#              conda-forge. Needs micromamba. Prints the folder of the programs
#   c          a clang for C23, and the linker lld, which build the modules in C
#   component  `cargo component`, with which authors can build modules, from source
#   python     the Python of .python-version. Needs micromamba if that is missing. Prints its path
#   ruff       the linter for Python. Prints its path
#   wheel      wheel, auditwheel and mypy. Prints their folder
#   deny       cargo-deny, which checks the dependencies
#   console    the linter, type checker and browser driver of the console, with Node.js. Links them
#              as host/console/node_modules
#   typescript the packages of the modules in TypeScript that tests build. Prints their folder
#   node       Node.js 26 or later. Needs micromamba if that is missing. Prints its path
#   chromium   the browser for the tests of the console, and a font for its pictures
#   mdbook     mdBook, which builds the manual as a site. Prints its path
#   typedoc    TypeDoc, which writes the site's reference for TypeScript. Prints its script
#   lychee     the checker of that site's links. Prints its path
#   nginx      Debian's nginx, for the test of a proxy. Prints its path
#   promtool   Prometheus' tool that tests the alert rules. Prints its path
#   qemu       qemu-x86_64, which emulates old processors
#   etcd       Debian's etcd, and strace, for the comparison in `make prove name=pauses`
#   newest-etcd  the etcd of `make bench`, from source. Needs Go, or else micromamba. Prints its path
#   etcd-load  that etcd's own load generator. Prints its path
#   postgres   Debian's PostgreSQL, for the benchmarks. Prints the folder of its programs
#   width      the Python packages of `make bench name=width`. Prints their folder
#   pods       dnsmasq, the name server for the pods of `make prove name=kubernetes`
#   lake       PyIceberg, DuckDB and an S3 server, for tests and the demo (150 MB to download, 540
#              MB installed). Prints their folder
#   s3fs       the files of PyIceberg for remote signing. Prints their folder
#   lake-tools the same with the compactor, dbt and Polars. Prints their folder
#   lake-clients  the same with Polars' own planner, Sail and dlt. Prints their folder
#   dagster    the same with Dagster. Prints their folder
#   generators Schemathesis, and the generators of clients in Python and TypeScript. Prints their
#              folder
#   go-generator  OpenAPI Generator with Java, and Go with the library that its clients need. Prints
#              their folder
#   iceberg-go the program of tests/clients/go. Needs Go, or else micromamba. Prints its path
#   azurite    Microsoft's emulator of Azure Blob Storage, for a test (190 MB installed). Prints its
#              folder
#   provider   an OpenID Connect provider, for tests of logins. Prints the path of its script
#   engines    Trino with Java, and MinIO, from conda-forge (1.5 GB installed). Needs micromamba.
#              Prints their folder
#   seaweedfs  the object store SeaweedFS, from conda-forge. Needs micromamba. Prints its path
#   spark      Spark with Iceberg's libraries and Java 21, and Maven. Needs micromamba. Prints its
#              folder
#   flink      the libraries of tests/clients/flink, and Java and Maven. Prints their folder
#   kit        Iceberg's REST Compatibility Kit, and Java and Maven. Prints its folder
#   hive       Hive Metastore 2.3 and 4, and Thrift for PyIceberg. Prints their folder
#   rivals     Iceberg's REST fixture and Nessie, with Java 21 and PostgreSQL, for `make bench name=lake`.
#              Needs micromamba. Prints their folder
#
# RocksDB is compiled once for all clones of a user, into QUORATE_CACHE (default ~/.cache/quorate).
# This script writes the file that `.cargo/config.toml` includes, which makes Cargo link that
# library. Otherwise Cargo compiles RocksDB itself, file by file, which takes much longer.
#
# setup/root.sh has all that runs as root, setup/build.sh the parts of `make run`, and setup/tools.sh
# the other parts.
#
# Usage: xtask/setup.sh [PART]... [-- COMMAND...]
# Without a part, it sets up host and guest. COMMAND runs only if RocksDB must be compiled, and at
# the same time. It cannot link RocksDB yet.
set -euo pipefail
shopt -s inherit_errexit

root=$(cd "$(dirname "$0")/.." && pwd)

say() { printf '\033[1m==> %s\033[0m\n' "$*" >&2; }
die() {
    printf 'setup: %s\n' "$*" >&2
    exit 1
}

for file in root once build tools; do . "$root/xtask/setup/$file.sh"; done

# Runs a command that sets `folder`, and prints the path $1 within that folder.
show() {
    "${@:2}"
    printf '%s\n' "$folder$1"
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
    arm64) setup_arm64 ;;
    c) setup_c ;;
    component) setup_component ;;
    client) install_client_packages ;;
    tests) setup_tests ;;
    package) install_packages binutils dpkg-dev ;;
    profdata) setup_profdata ;;
    image) install_packages umoci jq binutils ca-certificates ;;
    kubernetes) show /bin install_kubernetes ;;
    python) setup_python ;;
    ruff) show /bin/ruff install_ruff ;;
    wheel) show '' install_wheel ;;
    deny) setup_cargo_command deny 0.19.0 ;;
    console) setup_console ;;
    typescript) show '' install_typescript ;;
    node) setup_node ;;
    chromium) install_packages chromium fonts-inter fonts-dejavu-core ;;
    mdbook) show /bin/mdbook install_rust_program mdbook 0.5.2 ;;
    typedoc) show /node_modules/typedoc/bin/typedoc setup_typedoc ;;
    lychee) show /bin/lychee install_rust_program lychee 0.23.0 ;;
    nginx) show /nginx install_nginx ;;
    promtool) show /promtool install_once promtool promtool fill_promtool ;;
    qemu) install_packages qemu-user ;;
    etcd) install_packages etcd-server strace ;;
    newest-etcd) show /etcd install_newest_etcd etcd go.etcd.io/etcd/server/v3 ;;
    etcd-load) show /etcd-load install_newest_etcd etcd-load go.etcd.io/etcd/v3/tools/benchmark ;;
    postgres) setup_postgres ;;
    pods) install_packages dnsmasq-base ;;
    lake-tools) show '' install_beside_lake tools "Zamboni, dbt and Polars" ;;
    lake-clients) show '' install_beside_lake clients "Polars, Sail and dlt" ;;
    dagster) show '' install_beside_lake dagster "Dagster and its libraries" ;;
    go-generator) show '' install_go_generator ;;
    iceberg-go) show /iceberg-go install_iceberg_go ;;
    seaweedfs) show /bin/weed install_seaweedfs ;;
    provider) show /provider.mjs install_provider ;;
    lake | s3fs | generators | azurite | engines | spark | flink | kit | hive | rivals | width)
        show '' "install_$part"
        ;;
    *) die "unknown part '$part'; the head of this script lists the parts" ;;
    esac
done
