#!/usr/bin/env bash
# Runs the linter and `tsc` on the SDK for TypeScript, on its template, on the services of tests,
# and on the client.
#
# Usage: xtask/lint-typescript.sh [--write]
# --write formats the files, and mends what the linter can.
set -euo pipefail
cd "$(dirname "$0")/.."
root=$PWD

# The console has the linter among its tools.
xtask/setup.sh console
check=(ci --error-on-warnings)
[ "${1:-}" != --write ] || check=(check --write)
for folder in guest-sdk/typescript guest-sdk/template-{ts,web} tests/typescript tests/width typescript xtask/typedoc; do
    (cd "$folder" && "$root/host/console/node_modules/.bin/biome" "${check[@]}" \
        --config-path "$root/guest-sdk/biome.json" .)
done
"$(xtask/setup.sh node)" host/console/node_modules/typescript/bin/tsc -p typescript

# `tsc` needs the files in the places that they have in an author's project.
project=$(mktemp -d)
trap 'rm -rf "$project"' EXIT
cp -r guest-sdk/template-ts/. "$project"
cp -r guest-sdk/typescript "$project/sdk"
cp -r tests/typescript/*/ "$project/src"
cp tests/width/service.ts "$project/src/width.ts"
ln -s "$(xtask/setup.sh typescript)/node_modules" "$project/node_modules"
# Authors may choose stricter options than the template has, and these apply to the SDK too.
cat >"$project/all.json" <<JSON
{
  "extends": "./tsconfig.json",
  "compilerOptions": {
    "noUncheckedIndexedAccess": true,
    "exactOptionalPropertyTypes": true,
    "noUnusedLocals": true,
    "noImplicitReturns": true,
    "erasableSyntaxOnly": true
  },
  "include": ["src", "sdk"]
}
JSON
cd "$project"
"$("$root/xtask/setup.sh" node)" node_modules/typescript/bin/tsc -p all.json
