# Kills the leader and replaces the catalog module, while Python appends rows.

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

step "Kill the leader, and replace the catalog, while Python appends one row after the other"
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
"$program" start --set insecure=true --set meta_dir="$work/fe$first/meta" \
    --set edit_log_port="$(port "$first" 0)" --set rpc_port="$(port "$first" 1)" \
    --set query_port="$(port "$first" 2)" --set http_port="$(port "$first" 3)" \
    --set rest_port="$(port "$first" 4)" >>"$work/fe$first/fe.log" 2>&1 &
restarted=$!
until_ok is_whole "$second" || die "frontend $first does not start again"
printf 'frontend %s is back\n\n' "$first"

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

step "Every append is there once, and all frontends have the same state"
printf 'Python appended %s rows one by one, after the first three\n' "$(wc -l <"$work/appends")"
counts=$(duckdb "$third" "SELECT count(*) AS rows, count(DISTINCT id) AS ids FROM lake.shop.orders")
printf '%s\n' "$counts"
rows=$(($(wc -l <"$work/appends") + 3))
[[ $counts == *" $rows "*" $rows "* ]] || die "the table does not have each of $rows rows once"
until_ok agree "$third" || die "the frontends do not agree"
on "$third" "SELECT Role, EditLogPort, Alive, Term, AppliedLsn, StateDigest, Module FROM quorate.frontends"
on "$third" "SHOW MODULE HISTORY"
