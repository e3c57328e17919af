# Installs a tool once for all clones of a user, with pip, npm, micromamba or Cargo.

cache=${QUORATE_CACHE:-$HOME/.cache/quorate}

# Sets `folder` to a folder of the cache, and lets a command fill that folder unless the command has
# succeeded there before. The command finds the folder empty. A second process waits for the first.
#
# Arguments: the name of the folder, the words for the progress, and the command. The name has the
# version of the content, so another version gets another folder.
install_once() {
    local what=$2
    folder=$cache/$1
    shift 2
    [ ! -f "$folder/complete" ] || return 0
    mkdir -p "$cache"
    (
        flock 9
        [ ! -f "$folder/complete" ] || exit 0
        say "installing $what"
        rm -rf "$folder"
        mkdir "$folder"
        # Any step that fails ends this shell, so the folder stays without its mark.
        trap 'echo "setup: could not install $what; the messages above say why" >&2' EXIT
        "$@" >&2
        trap - EXIT
        : >"$folder/complete"
    ) 9>"$folder.lock"
}

# Prints a short digest of files.
digest() { cat "$@" | sha256sum | cut -c 1-12; }

# Installs packages with the Python $1.
pip_install() {
    "$1" -m pip install --quiet --disable-pip-version-check --no-input "${@:2}"
}

# Makes `folder` a virtual environment. The arguments are those of pip.
fill_with_pip() {
    local python
    python=$(setup_python)
    "$python" -m venv "$folder"
    pip_install "$folder/bin/python" --only-binary :all: "$@"
}

# Copies files to `folder`, among them a package-lock.json, and installs the packages of that file.
fill_with_npm() {
    command -v npm >/dev/null || install_packages nodejs npm
    cp -r "$@" "$folder"
    npm ci --silent --no-audit --no-fund --ignore-scripts --prefix "$folder"
}

# Makes `folder` an environment with these packages of conda-forge.
fill_with_conda() {
    command -v micromamba >/dev/null || die "$* need micromamba, which is missing"
    rmdir "$folder"
    micromamba create --yes --quiet --prefix "$folder" --override-channels -c conda-forge "$@"
}

# Compiles a program into `folder`. The arguments are those of `cargo install`.
fill_with_cargo() {
    command -v cc >/dev/null || install_packages g++
    cargo install --quiet --locked --root "$folder" "$@"
}

# Takes the program at the path $2 out of the Debian package $1. An installation of the package would
# start a server.
fill_from_package() {
    update_package_lists
    (cd "$folder" && apt-get download -qq "$1")
    dpkg-deb --fsys-tarfile "$folder"/*.deb | tar -x -C "$folder" --transform 's|.*/||' ".$2"
    rm "$folder"/*.deb
}
