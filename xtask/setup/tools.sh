# The tools of tests, linters, packages and benchmarks. `make run` needs none of them. A function
# install_NAME sets `folder`, and fill_NAME fills that folder, with the variables of its caller.

setup_component() {
    local version=0.21.1
    setup_guest
    cargo component --version 2>/dev/null | grep -qF "$version" && return 0
    pkg-config --exists openssl 2>/dev/null || install_packages pkg-config libssl-dev
    say "installing cargo-component $version from source"
    cargo install --quiet --locked --debug "cargo-component@$version" ||
        die "could not install cargo-component $version"
}

# Installs a program that is written in Rust: conda-forge's build, or else its source. Arguments: the
# name and the version.
install_rust_program() { install_once "$1-$2" "$1 $2" fill_with_rust_program "$@"; }

fill_with_rust_program() {
    command -v micromamba >/dev/null && fill_with_conda "$1=$2" && return 0
    say "compiling $1 $2 from source"
    rm -rf "$folder"
    fill_with_cargo --debug "$1@$2"
}

# Links a command of Cargo among Cargo's programs, unless this version or a later one is there.
# Arguments: the name of the command, and its version.
setup_cargo_command() {
    local name=$1 version=$2 found programs=${CARGO_HOME:-$HOME/.cargo}/bin
    found=$(cargo "$name" --version 2>/dev/null | sed -nE '1s/^[^ ]+ ([0-9.]+).*/\1/p') || true
    printf '%s\n' "$version" "${found:-0}" | sort --version-sort --check=quiet && return 0
    install_rust_program "cargo-$name" "$version"
    mkdir -p "$programs"
    ln -sf "$folder/bin/cargo-$name" "$programs"
}

setup_tests() {
    command -v git >/dev/null || install_packages git
    command -v mount >/dev/null || install_packages mount
    [ "$(uname)" != Linux ] || command -v strace >/dev/null || install_packages strace
    setup_cargo_command nextest 0.9.132
}

# Installs a clang that knows C23, and its linker, under names that xtask/src/clang.rs knows.
setup_c() {
    if clang -std=c23 -fsyntax-only -x c /dev/null 2>/dev/null; then
        compgen -c wasm-ld | grep -qxE 'wasm-ld(-[0-9]+)?' || install_packages lld
    else
        install_packages clang-22 lld-22
    fi
}

# Prints an llvm-profdata of the compiler's release of LLVM: those of others cannot read its counts.
# It is rustup's when rustup can provide it, and otherwise Debian's.
setup_profdata() {
    local llvm of_rustup
    llvm=$(rustc -vV | sed -nE 's/^LLVM version: ([0-9]+).*/\1/p')
    of_rustup=$(rustc --print sysroot)/lib/rustlib/$(rustc --print host-tuple)/bin/llvm-profdata
    command -v "$of_rustup" || command -v "llvm-profdata-$llvm" && return 0
    if command -v rustup >/dev/null; then
        timeout 120 rustup component add llvm-tools >/dev/null 2>&1 || true
    fi
    command -v "$of_rustup" && return 0
    (install_packages "llvm-$llvm") && command -v "llvm-profdata-$llvm" ||
        die "install llvm-profdata-$llvm, or leave out PGO=yes"
}

install_ruff() {
    local version=0.17.9
    install_once "ruff-$version" "ruff $version" fill_with_pip "ruff==$version"
}

install_wheel() {
    local pins="$root/xtask/wheel.txt"
    install_once "wheel-$(digest "$pins" "$root/.python-version")" "wheel, auditwheel and mypy" \
        fill_with_pip --no-compile -r "$pins"
}

setup_console() {
    local console="$root/host/console"
    install_once "console-$(digest "$console/package-lock.json")" "the tools for the console" \
        fill_with_npm "$console"/package{,-lock}.json
    # A folder of that name is from `npm install` by hand, and has the same packages.
    [ -d "$console/node_modules" ] && [ ! -L "$console/node_modules" ] ||
        ln -sfn "$folder/node_modules" "$console/node_modules"
}

install_typescript() {
    local source="$root/tests/typescript"
    install_once "typescript-$(digest "$source/package-lock.json")" "the tools for TypeScript" \
        fill_with_npm "$source"/package{,-lock}.json
}

# TypeDoc has its own TypeScript, because it cannot use the compiler of the other tools.
setup_typedoc() {
    local source="$root/xtask/typedoc"
    install_once "typedoc-$(digest "$source/package-lock.json")" TypeDoc \
        fill_with_npm "$source"/package{,-lock}.json
    ln -sfn "$folder/node_modules" "$source/node_modules"
}

# Prints the path of Node.js 26 or later.
setup_node() {
    node -e 'process.exit(+(parseInt(process.versions.node) < 26))' 2>/dev/null &&
        command -v node && return 0
    install_once node-26 "Node.js 26" fill_with_conda nodejs=26
    echo "$folder/bin/node"
}

# The libraries of nginx are those of the base system and of openssl.
install_nginx() {
    install_packages openssl
    install_once nginx nginx fill_from_package nginx /usr/sbin/nginx
}

# Since Debian 13, promtool has a package of its own.
fill_promtool() {
    local package=prometheus
    update_package_lists
    ! apt-cache show promtool 2>/dev/null | grep '^Version:' >/dev/null || package=promtool
    fill_from_package "$package" /usr/bin/promtool
}

install_generators() {
    local source="$root/tests/clients/applications"
    install_once "generators-$(digest "$source"/{requirements.txt,package-lock.json})" \
        "Schemathesis and the generators of clients" fill_generators
}

fill_generators() {
    fill_with_pip -r "$source/requirements.txt"
    fill_with_npm "$source"/package{,-lock}.json
}

install_go_generator() {
    local version=7.27.0 go
    setup_java
    find_go
    install_once "go-generator-$version" "OpenAPI Generator $version" fill_go_generator
    ln -sfn "$(command -v "$go")" "$folder/go"
}

fill_go_generator() {
    maven_dependency copy "-Dartifact=org.openapitools:openapi-generator-cli:$version" \
        "-DoutputDirectory=$folder" -Dmdep.stripVersion
    GOMODCACHE=$folder/modules "$go" -C "$folder" mod download -modcacherw gopkg.in/validator.v2@v2.0.1
}

install_iceberg_go() {
    local source="$root/tests/clients/go" go
    find_go
    install_once "iceberg-go-$(digest "$source"/*)" "a client with iceberg-go" fill_iceberg_go
}

fill_iceberg_go() { CGO_ENABLED=0 "$go" -C "$source" build -buildvcs=false -o "$folder/iceberg-go"; }

# Sets `go` to a Go command, and installs one if needed.
find_go() {
    go=go
    # Since 1.21, Go fetches the version that a module needs.
    if ! go version 2>/dev/null | grep -qE 'go1\.(2[1-9]|[3-9][0-9])'; then
        install_once go-1.27 Go fill_with_conda go-nocgo=1.27
        go=$folder/bin/go
    fi
}

# Debian's etcd is several releases behind, so a comparison with it would say little about etcd.
# Arguments: the name of one of etcd's programs, and its package.
install_newest_etcd() {
    local version=3.7.5 go
    find_go
    install_once "$1-$version" "$1 $version" fill_newest_etcd "$@"
}

# `go install` refuses etcd's module for its `replace` lines. Go ignores them in a dependency, so an
# empty module requires etcd and builds its program.
fill_newest_etcd() {
    "$go" -C "$folder" mod init newest-etcd
    "$go" -C "$folder" get "$2@v$version"
    CGO_ENABLED=0 "$go" -C "$folder" build -buildvcs=false -o "$folder/$1" "$2"
}

setup_postgres() {
    install_packages postgresql >&2
    printf '%s\n' /usr/lib/postgresql/*/bin | sort --version-sort | tail -n 1
}

install_width() {
    local pins="$root/tests/width/requirements.txt"
    install_once "width-$(digest "$pins" "$root/.python-version")" "the clients of the benchmark" \
        fill_with_pip -r "$pins"
}

# These packages get a folder of their own, because they need an older botocore.
install_s3fs() {
    install_lake
    local pins="$root/xtask/s3fs.txt" lake=$folder
    install_once "s3fs-${lake##*/}-$(digest "$pins")" s3fs fill_s3fs
}

fill_s3fs() { pip_install "$lake/bin/python" --no-deps --only-binary :all: --target "$folder" -r "$pins"; }

install_azurite() {
    local version=3.38.0
    install_once "azurite-$version" "Azurite $version" fill_azurite
}

fill_azurite() {
    command -v npm >/dev/null || install_packages nodejs npm
    npm install --silent --no-audit --no-fund --ignore-scripts --omit=optional --prefix "$folder" \
        "azurite@$version"
}

install_provider() {
    local source="$root/tests/stubs/provider"
    install_once "provider-$(digest "$source"/*)" oidc-provider fill_with_npm "$source"/*
}

install_engines() {
    local trino=434 minio=2025.01.20.14.49.07
    install_once "engines-$trino-$minio" "Trino $trino and MinIO" \
        fill_with_conda "trino-server=$trino" "minio-server=$minio"
}

install_seaweedfs() {
    local version=4.18
    install_once "seaweedfs-$version" "SeaweedFS $version" fill_with_conda "seaweedfs=$version"
}

# Installs Java with its compiler, and Maven.
setup_java() {
    command -v javac >/dev/null || install_packages default-jdk-headless
    command -v mvn >/dev/null || install_packages maven
}

# Runs a goal of Maven's plugin for dependencies. Arguments: the goal, and its options.
maven_dependency() {
    mvn --batch-mode --quiet "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:$1" "${@:2}"
}

# Downloads the libraries of the POM $1 into the folder $2.
maven_libraries() {
    cp "$1" "$folder"
    maven_dependency copy-dependencies --file "$folder/pom.xml" "-DoutputDirectory=$2"
}

# The Hadoop in Spark 4.1 and in Hive calls functions that Java 24 has removed.
install_java_21() { install_once java-21 "Java 21" fill_with_conda openjdk=21; }

# The folder has PySpark, for the module path of any Python, and the home of its Java as `java`.
# Iceberg's libraries lie among Spark's own, so no session has to copy them. Iceberg has none for a
# later Spark.
install_spark() {
    local spark=4.1.4 py4j=0.10.9.9 iceberg=1.12.0 java
    setup_java
    install_java_21
    java=$folder
    install_once "spark-$spark-$iceberg-${java##*/}" \
        "Spark $spark with Iceberg $iceberg (550 MB to download)" fill_spark
}

fill_spark() {
    local python library
    python=$(setup_python)
    "$python" -m venv "$folder/installer"
    pip_install "$folder/installer/bin/python" --no-deps --no-cache-dir --no-compile --use-pep517 \
        --target "$folder" "pyspark==$spark" "py4j==$py4j"
    rm -r "$folder/installer"
    ln -s "$java/lib/jvm" "$folder/java"
    for library in "spark-runtime-${spark%.*}_2.13" aws-bundle; do
        maven_dependency copy "-Dartifact=org.apache.iceberg:iceberg-$library:$iceberg" \
            "-DoutputDirectory=$folder/pyspark/jars"
    done
}

install_flink() {
    local pins="$root/tests/clients/flink/pom.xml"
    setup_java
    install_once "flink-$(digest "$pins")" "Flink with Iceberg (170 MB to download)" fill_flink
}

fill_flink() { maven_libraries "$pins" "$folder"; }

install_kit() {
    local pins="$root/tests/kit/pom.xml"
    setup_java
    install_once "kit-$(digest "$pins")" "Iceberg's REST Compatibility Kit" fill_kit
}

fill_kit() { maven_libraries "$pins" "$folder"; }

# The libraries of two Hive Metastores are in the folders `2` and `4`. Spark has release 2.3, and
# Hadoop and Java for both.
install_hive() {
    local pins="$root/tests/stubs/hive/pom.xml" thrift=0.25.0 spark lake
    install_spark
    spark=$folder
    install_lake
    lake=$folder
    install_once "hive-${spark##*/}-$thrift-$(digest "$pins")" "Hive Metastore" fill_hive
}

fill_hive() {
    maven_libraries "$pins" "$folder/4"
    ln -s "$spark/pyspark/jars" "$folder/2"
    ln -s "$spark/java" "$folder/java"
    ln -sf "$spark"/pyspark/jars/{hadoop-client,commons-cli}-*.jar "$folder/4"
    pip_install "$lake/bin/python" --no-deps --target "$folder/python" "thrift==$thrift"
}

# The folder has Iceberg's REST fixture in `fixture`, Nessie as `nessie.jar`, and the Java of both.
install_rivals() {
    local sources="$root/tests/src/bench/java" nessie=0.99.0 java
    install_packages postgresql
    install_java_21
    java=$folder
    install_once "rivals-$nessie-$(digest "$sources"/*)" \
        "Iceberg's REST fixture and Nessie $nessie (330 MB to download)" fill_rivals
}

fill_rivals() {
    setup_java
    maven_libraries "$sources/pom.xml" "$folder/fixture"
    maven_dependency copy "-DoutputDirectory=$folder" \
        "-Dartifact=org.projectnessie.nessie:nessie-quarkus:$nessie:jar:runner"
    mv "$folder/nessie-quarkus-$nessie-runner.jar" "$folder/nessie.jar"
    ln -s "$java/bin/java" "$folder/java"
    "$java/bin/javac" -proc:none -cp "$folder/fixture/*" -d "$folder/fixture" "$sources"/*.java
}

install_kubernetes() {
    local kubernetes=1.34.3 helm=4.2.0 etcd=3.4.16 compose=5.5.1
    command -v openssl >/dev/null || install_packages openssl
    install_once "kubernetes-$kubernetes-$helm-$etcd-$compose" "Kubernetes $kubernetes and Helm $helm" \
        fill_with_conda "kubernetes-server=$kubernetes" "kubernetes-client=$kubernetes" \
        "kubernetes-helm=$helm" "etcd=$etcd" "docker-compose=$compose"
}
