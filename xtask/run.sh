#!/usr/bin/env bash
# Starts the cluster of `make run`: three frontends with the sample and the compactor. Writes the
# file target/env, which gives a shell the program, and a Python with PyIceberg, DuckDB and the
# package `quorate`.
#
# Usage: xtask/run.sh PROGRAM [ARGUMENT OF `quorate dev`]...
set -euo pipefail
program=$(realpath "${1:?usage: xtask/run.sh PROGRAM [ARGUMENT]...}")
root=$(cd "$(dirname "$0")/.." && pwd)
shift

mkdir -p target/bin
ln -sf "$program" target/bin/quorate
folders=$PWD/target/bin
if clients=$("$root/xtask/setup.sh" lake-tools); then
    folders+=:$clients/bin
    printf '#!/usr/bin/env bash\nPYTHONPATH=%q exec %q "$@"\n' "$root/python" \
        "$clients/bin/quorate-compact" >target/bin/quorate-compact
    printf '#!/usr/bin/env bash\nPYTHONPATH=%q exec %q -BP -m quorate._diff.command "$@"\n' \
        "$root/python" "$clients/bin/python" >target/bin/quorate-diff
    printf '#!/usr/bin/env bash\nPYTHONPATH=%q${PYTHONPATH:+:$PYTHONPATH} exec %q -B "$@"\n' \
        "$root/python" "$clients/bin/python" >target/bin/python
    ln -sf python target/bin/python3
    chmod +x target/bin/{quorate-compact,quorate-diff,python}
    target/bin/python -m quorate.install_extensions ||
        echo 'DuckDB will try to download its extensions when you first use them.' >&2
else
    echo 'The cluster starts without the compactor, and target/env has no Python clients and no diff.' >&2
fi
printf 'export PATH=%q:"$PATH"\n' "$folders" >target/env
. target/env
printf 'In another terminal, `. target/env` gives you quorate, and python with the clients.\n' >&2

defaults=()
[[ " $* " == *" --frontends"* ]] || defaults+=(--frontends 3)
[[ " $* " == *" --sample "* || " $* " == *" --module"* ]] || defaults+=(--sample)
exec "$program" dev "${defaults[@]}" "$@"
