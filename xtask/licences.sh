#!/usr/bin/env bash
# Prints name, version and licence of each library in the program, and the files with the texts of
# the licences, each text once.
#
# Usage: xtask/licences.sh [TARGET]
# TARGET is the program's Rust target, by default that of this machine.
set -euo pipefail
cd "$(dirname "$0")/.."

declare -A seen
tree() { cargo tree --locked -e normal --prefix none --format '{p}: {l}' "$@"; }
# The program contains the runtime for TypeScript, with QuickJS and the C library of wasi-sdk.
libraries=$({
    tree -p quorate ${1:+--target "$1"}
    tree -p quorate-script --target wasm32-unknown-unknown
} | sed -E 's/ \(\*\)$//; s/ \((proc-macro|\/[^)]*)\)//g' | sort -u)
printf 'Libraries in the program quorate, with their licences:\n\n%s\n' "$libraries"
folders=$(cargo metadata --locked --format-version 1 |
    grep -oE '"manifest_path":"[^"]+/Cargo.toml"' | sed -E 's/.*:"(.*)\/Cargo.toml"/\1/')
while read -r folder; do
    # Folders are called name-version.
    grep -qF "$(sed -E 's/.*\/(.+)-([0-9]+\.[0-9]+\.[0-9].*)$/\1 v\2:/' <<<"$folder")" \
        <<<"$libraries" || continue
    while read -r file; do
        sum=$(sha256sum "$file" | cut -c 1-64)
        [ -z "${seen[$sum]:-}" ] || continue
        seen[$sum]=yes
        printf '\n======== %s\n\n' "${folder##*/}/${file#"$folder"/}"
        cat "$file"
    done < <(find "$folder" -maxdepth 3 -type f \
        \( -iname 'LICEN[CS]E*' -o -iname 'NOTICE*' -o -iname 'COPYRIGHT*' \) | sort)
done <<<"$folders"
printf '\nLibraries in the console:\n\n'
cat host/console/web/vendor/licences.txt
