#!/usr/bin/env bash
# Copies the libraries that package.json pins, with their licences, into web/vendor. The program
# contains these copies, so its build needs no Node.js.
#
# Usage: host/console/vendor.sh [--check]
# With --check, it only compares. `xtask/setup.sh console` installs the packages.
set -euo pipefail
cd "$(dirname "$0")"
copies=$(mktemp -d)
trap 'rm -rf "$copies"' EXIT

# Browsers cannot resolve the name of a package, and the source maps are not copied.
copy() {
    sed -e 's|from"preact"|from"./preact.js"|' -e '/^\/\/# sourceMappingURL=/d' \
        "node_modules/$1" >"$copies/$2"
}
copy preact/dist/preact.mjs preact.js
copy preact/hooks/dist/hooks.mjs hooks.js
copy htm/dist/htm.mjs htm.js
copy uplot/dist/uPlot.esm.js uplot.js
copy uplot/dist/uPlot.min.css uplot.css
copy fflate/esm/browser.js fflate.js
copy fzstd/esm/index.mjs fzstd.js
copy hyparquet-compressors/src/lz4.js lz4.js
mkdir "$copies/hyparquet"
cp node_modules/hyparquet/src/*.js "$copies/hyparquet"
rm "$copies/hyparquet/node.js"
echo 'export * from "fflate";' >"$copies/fflate.d.ts"
echo 'export * from "fzstd";' >"$copies/fzstd.d.ts"
echo 'export { decompressLz4, decompressLz4Raw } from "hyparquet-compressors";' >"$copies/lz4.d.ts"
echo 'export * from "hyparquet";' >"$copies/hyparquet/index.d.ts"
echo 'export * from "hyparquet/src/column.js";' >"$copies/hyparquet/column.d.ts"
echo 'export * from "preact";' >"$copies/preact.d.ts"
echo 'export * from "preact/hooks";' >"$copies/hooks.d.ts"
echo 'export { default } from "htm";' >"$copies/htm.d.ts"
echo 'export { default } from "uplot";' >"$copies/uplot.d.ts"
for name in preact htm uplot hyparquet hyparquet-compressors fflate fzstd; do
    printf '======== %s %s\n\n' "$name" "$(node -p "require('./node_modules/$name/package.json').version")"
    cat "node_modules/$name/LICENSE"
    echo
done >"$copies/licences.txt"

if [ "${1:-}" = --check ]; then
    diff -rq "$copies" web/vendor || { echo 'run host/console/vendor.sh' >&2 && exit 1; }
else
    rm -rf web/vendor && mkdir web/vendor && cp -r "$copies"/* web/vendor
fi
