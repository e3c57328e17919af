#!/usr/bin/env bash
# Demonstrates Iceberg tables on a cluster of three frontends. A MySQL client creates a table,
# Python appends rows and DuckDB reads them, each through another frontend. A job damages two
# tables, and one statement restores them. Then the leader is killed, and the catalog module
# replaced, while Python appends more rows. A rule of our own refuses a table without owner. At last
# dbt builds three models on a branch, and one merge publishes them.
# Prints all statements and answers.
#
# Usage: xtask/demo.sh PROGRAM CATALOG_2.WASM CLIENTS RULE.WASM TOOLS
# CLIENTS and TOOLS are the folders that `xtask/setup.sh` prints for `lake` and `lake-tools`.
set -euo pipefail

program=$1
catalog_2=$2
clients=$3
rule=$4
tools=$5
work=$(mktemp -d)
base_port=${DEMO_BASE_PORT:-27000}
dev=
loop=
restarted=

cleanup() {
    [ -z "$loop" ] || kill "$loop" 2>/dev/null || true
    [ -z "$dev" ] || kill -INT "$dev" 2>/dev/null || true
    [ -z "$restarted" ] || kill "$restarted" 2>/dev/null || true
    wait 2>/dev/null || true
    rm -rf "$work"
}
trap cleanup EXIT

say() { printf '\n\033[1m# %s\033[0m\n' "$*"; }
die() {
    printf 'demo: %s\n' "$*" >&2
    tail -n 5 "$work"/*/fe.log "$work/appends.err" >&2 || true
    exit 1
}
# Runs a command until it succeeds, for up to three minutes.
until_ok() {
    for _ in $(seq 1800); do
        "$@" && return 0
        sleep 0.1
    done
    return 1
}

# Prints a port of frontend $1. $2 selects it: 0 for other frontends, 1 gRPC, 2 MySQL, 3 HTTP,
# 4 Iceberg.
port() { echo $((base_port + 5 * ($1 - 1) + $2)); }
value() { # frontend, statement that returns one value
    mariadb --no-defaults -h 127.0.0.1 -P "$(port "$1" 2)" -u root --batch --skip-column-names -e "$2"
}
on() { # frontend, statements: prints the statements and runs them
    printf 'mariadb[fe%s]> %s\n' "$1" "$2"
    mariadb --no-defaults -h 127.0.0.1 -P "$(port "$1" 2)" -u root --table -e "$2"
}
# Runs a Python script in the environment of the clients.
python() { HOME="$clients/home" no_proxy='*' "$clients/bin/python" "$@"; }
duckdb() { # frontend, query, warehouse if it is not `lake`: prints the query and runs it
    printf 'duckdb[fe%s]> %s\n' "$1" "$2"
    python - "$(port "$1" 4)" "$2" "${3:-lake}" <<'END'
import sys
import duckdb

port, query, warehouse = sys.argv[1:]
options = f"TYPE iceberg, ENDPOINT 'http://127.0.0.1:{port}', AUTHORIZATION_TYPE 'none'"
duckdb.sql("INSTALL iceberg; LOAD iceberg")
duckdb.sql(f"""ATTACH '{warehouse}' AS "{warehouse}" ({options})""")
duckdb.sql(query).show()
END
}
leader() { # frontend to ask: prints the number of the leader
    local port
    port=$(value "$1" "SELECT EditLogPort FROM quorate.frontends WHERE Role = 'LEADER'")
    echo $(((port - base_port) / 5 + 1))
}
is_ready() {
    grep -q 'Ctrl-C' "$work/dev.out" && return 0
    kill -0 "$dev" 2>/dev/null || die "the cluster did not start: $(cat "$work/dev.out")"
    return 1
}
is_appended() { # number of rows
    kill -0 "$loop" 2>/dev/null || die "an append failed"
    [ "$(wc -l <"$work/appends")" -ge "$1" ]
}
is_whole() { # frontend to ask
    [ 3 = "$(value "$1" "SELECT count(*) FROM quorate.frontends WHERE Alive = 'true'" 2>/dev/null)" ]
}
is_compiled() { # frontend to ask, module
    local plan
    plan=$(value "$1" "EXPLAIN ACTIVATE MODULE '$2'") && ! grep -q '^MissingVoters.*[0-9]' <<<"$plan"
}
agree() {
    [ 1 = "$(value "$1" "SELECT count(*) = 3 AND count(DISTINCT AppliedLsn) = 1 AND \
count(DISTINCT StateDigest) = 1 FROM quorate.frontends WHERE Alive = 'true'" 2>/dev/null)" ]
}

say "1. Start three frontends"
"$program" dev --frontends 3 --dir "$work" --base-port "$base_port" >"$work/dev.out" 2>&1 &
dev=$!
until_ok is_ready || until_ok is_ready || die "the cluster did not start in time"
sed "s#$work#DIR#" "$work/dev.out"

first=$(leader 1)
second=$((first % 3 + 1))
third=$((second % 3 + 1))

say "2. Create a table with a MySQL client, on frontend $first"
on "$first" "CREATE DATABASE lake.shop"
on "$first" "CREATE TABLE lake.shop.orders (id BIGINT NOT NULL, total DOUBLE)"

say "3. Append rows with Python, through frontend $second"
cat >"$work/orders.py" <<END
import pyarrow as pa
from pyiceberg.catalog import load_catalog

lake = load_catalog("lake", uri="http://127.0.0.1:$(port "$second" 4)", warehouse="lake")
orders = lake.load_table("shop.orders")


def append(*rows):
    rows = [{"id": id, "total": total} for id, total in rows]
    orders.append(pa.Table.from_pylist(rows, orders.schema().as_arrow()))
END
cat >"$work/three.py" <<'END'
from orders import append

append((1, 19.9), (2, 5.0), (3, 42.5))
END
cat "$work/orders.py" <(sed 1,2d "$work/three.py")
python "$work/three.py"

say "4. Read them with DuckDB, through frontend $third"
duckdb "$third" "SELECT * FROM lake.shop.orders ORDER BY id"

say "5. The MySQL client sees the same table, and its history"
on "$third" "SHOW TABLES FROM lake.shop; DESC lake.shop.orders"
on "$third" "SHOW CREATE TABLE lake.shop.orders\\G"
on "$third" "SELECT table_name, engine, table_rows FROM lake.information_schema.tables \
WHERE table_schema = 'shop'"
on "$third" "SELECT * FROM lake.shop.\`orders\$snapshots\`"

say "6. A job deletes rows and drops a column in two tables"
on "$first" "CREATE DATABASE lake.books"
python - "$(port "$second" 4)" <<'END'
import sys
import pyarrow as pa
from pyiceberg.catalog import load_catalog

lake = load_catalog("lake", uri=f"http://127.0.0.1:{sys.argv[1]}", warehouse="lake")
for name, rows in {
    "invoices": pa.table({"id": [1, 2, 3], "amount": [120, 80, 45]}),
    "payments": pa.table({"id": [1, 2, 3], "amount": [120, 80, 20]}),
}.items():
    lake.create_table(f"books.{name}", rows.schema).append(rows)
END
# Prints both tables side by side, as the warehouse $1 has them.
books() {
    duckdb "$third" "FROM \"$1\".books.invoices JOIN \"$1\".books.payments USING (id) ORDER BY id" "$1"
}
good=$(books lake)
printf '%s\n' "$good"
# Shows the tables of the warehouse $1, which must be as before the job.
good_books() {
    local shown
    shown=$(books "$1")
    printf '%s\n' "$shown"
    [ "$(sed 1d <<<"$shown")" = "$(sed 1d <<<"$good")" ] || die "$1 has other rows than before the job"
}
on "$first" "CREATE TAG last_night ON CATALOG lake"
cat >"$work/job.py" <<'END'
from orders import lake

for name in ("books.invoices", "books.payments"):
    table = lake.load_table(name)
    table.delete("id > 1")
    table.update_schema().delete_column("amount").commit()
END
sed 1,2d "$work/job.py"
python "$work/job.py"
books lake

say "7. DuckDB reads both as of before the job, and one statement brings them back"
good_books lake@last_night
on "$first" "EXPLAIN RESTORE DATABASE lake.books TO 'last_night'"
on "$first" "RESTORE DATABASE lake.books TO 'last_night'"
good_books lake

say "8. Kill the leader, and replace the catalog, while Python appends one row after the other"
cat >"$work/appends.py" <<'END'
import os
import sys
import time
from itertools import count

from orders import append

for id in count(4):
    if os.path.exists(sys.argv[1]):
        break
    began = time.monotonic()
    append((id, 1.0))
    print(round(1000 * (time.monotonic() - began)), flush=True)
END
: >"$work/appends"
python "$work/appends.py" "$work/stop" >"$work/appends" 2>"$work/appends.err" &
loop=$!
until_ok is_appended 10 || die "Python appends no rows"
printf 'kill -9 of frontend %s, the leader\n' "$first"
kill -9 "$(cat "$work/fe$first/fe.pid")"
before=$(wc -l <"$work/appends")
until_ok is_appended $((before + 10)) || die "the cluster did not recover"
slowest=$(tail -n +"$((before + 1))" "$work/appends" | sort -n | tail -n 1)
printf 'the slowest append took %s ms, and none failed\n' "$slowest"
"$program" start --set meta_dir="$work/fe$first/meta" \
    --set edit_log_port="$(port "$first" 0)" --set rpc_port="$(port "$first" 1)" \
    --set query_port="$(port "$first" 2)" --set http_port="$(port "$first" 3)" \
    --set rest_port="$(port "$first" 4)" >>"$work/fe$first/fe.log" 2>&1 &
restarted=$!
until_ok is_whole "$second" || die "frontend $first does not start again"
printf 'frontend %s is back\n\n' "$first"

endpoints="127.0.0.1:$(port "$second" 1)"
printf '$ quorate module --endpoints %s install %s\n' "$endpoints" "$(basename "$catalog_2")"
"$program" module --endpoints "$endpoints" install "$catalog_2"
until_ok is_compiled "$third" catalog@2.0.0 || die "a frontend has not compiled the new catalog"
before=$(wc -l <"$work/appends")
on "$third" "ACTIVATE MODULE 'catalog@2.0.0'"
until_ok is_appended $((before + 10)) || die "the cluster did not recover"
slowest=$(tail -n +"$((before + 1))" "$work/appends" | sort -n | tail -n 1)
printf 'the slowest append took %s ms, and none failed\n' "$slowest"
: >"$work/stop"
wait "$loop" || die "an append failed"
loop=

say "9. Every append is there once, and all frontends have the same state"
printf 'Python appended %s rows one by one, after the first three\n' "$(wc -l <"$work/appends")"
duckdb "$third" "SELECT count(*) AS rows, count(DISTINCT id) AS ids FROM lake.shop.orders"
until_ok agree "$third" || die "the frontends do not agree"
on "$third" "SELECT Role, EditLogPort, Alive, Term, AppliedLsn, StateDigest, Module FROM quorate.frontends"
on "$third" "SHOW MODULE HISTORY"

say "10. Add a commit rule of our own: each table needs an owner"
sed '/^#\[cfg(test)\]/,$d' "$(dirname "$0")/../modules/needs-owner/src/lib.rs"
printf '$ quorate module --endpoints %s publish %s\n' "$endpoints" "$(basename "$rule")"
"$program" module --endpoints "$endpoints" publish "$rule"
on "$third" "CREATE COMMIT RULE owner USING 'needs-owner@1.0.0' ON DATABASE lake.shop"
refused=$(on "$third" "CREATE TABLE lake.shop.returns (id BIGINT)" 2>&1) &&
    die "the table was created"
printf '%s\n' "$refused"
[[ $refused == *"needs the property 'owner'"* ]] || die "the rule was not the reason"
on "$third" "CREATE TABLE lake.shop.returns (id BIGINT) PROPERTIES ('owner' = 'jill')"
# The list has a row for each append.
on "$third" "CHECK COMMIT RULE owner" | awk 'NR <= 7; END { print "… and " NR - 8 " more" }'

say "11. dbt builds three models on a branch, and a check of rows stops the merge"
project=$work/dbt
mkdir -p "$project/models"
# The project is that of the guide, where the first line of a block names its file. The guide's
# first model is no part of the project.
sed "s/:8181/:$(port "$second" 4)/" "$(dirname "$0")/../docs/use/pipelines.md" |
    awk -v to="$project" '
    /^```/ { file = "" }
    file { print > file }
    /^(#|--) [a-z_\/]+\.(sql|yml)$/ { file = to "/" $2 }'
rm "$project/models/revenue.sql"
dbt() {
    printf '$ WAREHOUSE=lake@nightly dbt %s\n' "$*"
    (cd "$project" && HOME="$clients/home" no_proxy='*' DO_NOT_TRACK=1 WAREHOUSE=lake@nightly \
        "$tools/bin/dbt" "$@") >"$work/dbt.out" || die "dbt failed: $(cat "$work/dbt.out")"
    grep 'OK created' "$work/dbt.out"
}
on "$second" "CREATE DATABASE lake.raw"
on "$second" "CREATE DATABASE lake.marts PROPERTIES ('rule.rows' = 'revenue IS NOT NULL')"
python - "$(port "$second" 4)" <<'END'
import sys
import pyarrow as pa
from pyiceberg.catalog import load_catalog

lake = load_catalog("lake", uri=f"http://127.0.0.1:{sys.argv[1]}", warehouse="lake")
rows = pa.table({
    "id": [1, 2, 3], "day": ["Mon"] * 3, "region": ["asia", "europe", "europe"],
    "price": [50.0, 30.0, 25.0], "discount": [5.0, 0.0, None],
})
lake.create_table("raw.orders", rows.schema).append(rows)
END
on "$second" "CREATE BRANCH nightly ON CATALOG lake"
(cd "$project" && grep SELECT models/*)
dbt build
refused=$(on "$second" "MERGE BRANCH nightly INTO lake" 2>&1) && die "the wrong rows were merged"
sed -n '1p;$p' <<<"$refused"
[[ $refused == *"revenue IS NOT NULL"* ]] || die "the check was not the reason"
duckdb "$third" 'FROM "lake@nightly".marts.sales ORDER BY id' lake@nightly
[ -z "$(value "$second" "SHOW TABLES FROM lake.marts")" ] || die "the lake has a model"
printf 'the lake has none of the three models\n'

say "12. Repair the model. One merge publishes all three"
sed -i 's/- discount/- coalesce(discount, 0)/' "$project/models/sales.sql"
grep SELECT "$project/models/sales.sql"
dbt build --full-refresh
on "$second" "EXPLAIN MERGE BRANCH nightly INTO lake"
on "$second" "MERGE BRANCH nightly INTO lake"
totals=$(duckdb "$third" "$(cat "$project/totals.sql")")
printf '%s\n' "$totals"
[[ $totals == *100.0*100.0*100.0* ]] || die "the models do not agree"
on "$second" "SELECT Lsn, Action, Object FROM quorate.changes WHERE Object LIKE 'lake.marts.%'"

say "done"
