#!/usr/bin/env bash
# Runs targets of tests/fuzz with cargo-fuzz, each for some seconds. Inputs that were found stay in
# the target folder, and the next run begins with them. The target `sandbox` runs generated modules
# instead, from the seed in SEED on. Without SEED, the clock gives the first seed.
#
# Usage: xtask/fuzz.sh SECONDS [sandbox|sql|metadata|avro|mysql]...
set -euo pipefail

cd "$(dirname "$0")/.."
seconds=${1:?usage: xtask/fuzz.sh SECONDS [TARGET]...}
shift
[ "$#" != 0 ] || set -- sandbox sql metadata avro mysql

parsers=()
for target in "$@"; do
    if [ "$target" = sandbox ]; then
        QUORATE_FUZZ_SECONDS=$seconds QUORATE_FUZZ_SEED=${SEED:-$(date +%s)000} \
            cargo test --locked -p quorate-machine --features fault-injection --lib -- \
            --nocapture wasm::tests::generated::
    else
        parsers+=("$target")
    fi
done
[ "${#parsers[@]}" != 0 ] || exit 0

folder=$(realpath -m "${CARGO_TARGET_DIR:-target}/fuzz")
command -v cargo-fuzz >/dev/null || cargo install --locked --debug cargo-fuzz

# The first inputs: statements of the parser's tests, and the files that engines have written.
if [ ! -d "$folder/inputs" ]; then
    mkdir -p "$folder"/inputs/{sql,metadata,avro,mysql} "$folder/files"
    grep -hv '^--' sql/tests/starrocks/*.sql | split -l 1 -a 4 - "$folder/inputs/sql/"
    tar --no-same-owner -C "$folder/files" -xJf tests/fixtures/49c0d13/warehouse.tar.xz
    find "$folder/files" -name '*.avro' -exec cp -t "$folder/inputs/avro" {} +
    count=0
    while read -r commit; do
        for document in $(find "$folder/files" -name '*.metadata.json'); do
            count=$((count + 1))
            { cat "$document" && printf '\0%s' "$commit"; } >"$folder/inputs/metadata/$count"
        done
    done <tests/fuzz/commits.jsonl
fi

# The parsers have no unsafe code, so they need no sanitizer, and the stable compiler suffices.
for target in "${parsers[@]}"; do
    cargo fuzz run --fuzz-dir tests/fuzz --target-dir "$folder" --dev --sanitizer none \
        --features link "$target" "$folder/inputs/$target" -- -max_total_time="$seconds" \
        -timeout=10 -max_len=16384 -artifact_prefix="$folder/$target-" -print_final_stats=1
done
