"""The rows of the benchmark. They run in this order, on the same servers.

A new row is a call of `query` or `select`, or a function with `@feature`.
"""

import csv
import random
import statistics
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from subprocess import DEVNULL
from urllib.request import urlopen

from bench import Bench, Times, checked, seconds_of, steps
from clients import Arguments, Client, Http
from processes import HERE, run, running, tool, until
from servers import FRONTENDS
from services import CONVERTED, INDEXED

type Measure = Callable[[Bench, str], Times]

SHIPPED = ("TypeScript", "Python")
CALLERS = (*SHIPPED, "HTTP", "gRPC", "MySQL", "CLI")
SELECTORS = ("Python", "gRPC", "MySQL", "CLI")
IN_FLIGHT = 256
IMPORTED_ROWS_MAX = 100_000
JOBS_MAX = 10_000
RANGES_MAX = 20_000
QUERIES_PER_STREAM = 256
ORDERS = "SELECT owner, shop, cents, note FROM width.orders"
PEOPLE = "SELECT email, name, born, biography FROM width.people"
TOTALS = "SELECT COUNT(*), SUM(cents), SUM(owner) FROM width.orders"
RING = """WITH timer AS (DELETE FROM timers WHERE id = ANY(ARRAY(SELECT id FROM timers
    WHERE due <= now() ORDER BY due, id LIMIT %s FOR UPDATE SKIP LOCKED)) RETURNING id)
    UPDATE tally SET runs = runs + (SELECT COUNT(*) FROM timer),
    total = total + (SELECT SUM(id) FROM timer)"""
#: With one job in a transaction, the peer would only show how long the disk takes to sync.
JOBS_PER_TRANSACTION = 100


@dataclass(frozen=True)
class Feature:
    name: str
    interfaces: tuple[str, ...]
    peer: str
    measure: Measure


FEATURES: list[Feature] = []


def feature(name: str, *interfaces: str, peer: str = "PostgreSQL") -> Callable[[Measure], None]:
    return lambda measure: FEATURES.append(Feature(name, interfaces, peer, measure))


def query(name: str, call: str, arguments: Arguments, statement: str) -> None:
    """Adds a query of the service that returns the rows of a statement."""
    feature(name, *CALLERS)(
        lambda bench, via: bench.beside_postgres(via, statement, "call", call, arguments)
    )


def select(name: str, statement: str, *interfaces: str) -> None:
    feature(name, *interfaces or ["MySQL"])(
        lambda bench, via: bench.beside_postgres(via, statement)
    )


def ordered(name: str, pattern: str) -> None:
    """Adds a statement on an indexed column, beside PostgreSQL and beside the same on the key."""
    statements = pattern.format("owner"), pattern.format("id")
    select(f"{name} by key", statements[1])
    select(f"{name} by index", statements[0])

    @feature(f"{name} by index, to by key", "MySQL", peer="by key")
    def _(bench: Bench, via: str) -> Times:
        by_index, by_key = (bench.read(bench.client(via), one) for one in statements)
        return by_index, by_key


def check_totals(bench: Bench) -> None:
    checked(bench.client("MySQL").time("select", TOTALS), bench.postgres.client.select(TOTALS))


@feature("import", "Python")
def _(bench: Bench, _: str) -> Times:
    check_totals(bench)
    return bench.import_times


@feature("join of a follower", "CLI")
def _(bench: Bench, _: str) -> Times:
    cluster, postgres, ports = bench.cluster, bench.postgres, bench.cluster.ports(FRONTENDS)
    follower, last = f'FOLLOWER "127.0.0.1:{ports["edit_log_port"]}"', bench.rows - 1
    settings = {"meta_dir": cluster.folder / "new", "bind_address": "127.0.0.1", **ports}
    options = [f"--set={name}={value}" for name, value in settings.items()]
    options += ["--set=insecure=true", "--helper", cluster.address]
    cluster.command("backup", "create")
    with ExitStack() as stack:
        cluster.sql(f"ALTER SYSTEM ADD {follower}")
        start = time.perf_counter()
        frontend = stack.enter_context(running(cluster.program, "start", *options, stderr=DEVNULL))
        stack.callback(cluster.sql, f"ALTER SYSTEM DROP {follower}")

        def votes() -> bool:
            if frontend.poll() is not None:
                raise RuntimeError(f"the follower has ended with code {frontend.returncode}")
            return all(
                row["Alive"] == row["Join"] == "true" for row in cluster.sql("SHOW FRONTENDS")
            )

        until(votes)
        until(Http(stack, ports["http_port"]).is_ready)
        answer = Http(stack, ports["rest_port"]).call("scattered", {"ids": [last]})
        ours = checked((time.perf_counter() - start, answer), last % 997)
    copy = ("-d", postgres.address, "--checkpoint=fast", "-D", postgres.folder / "copy")
    return ours, seconds_of(run, postgres.bin / "pg_basebackup", *copy)


@feature("publish of unchanged tables", "CLI", peer="no rows")
def _(bench: Bench, _: str) -> Times:
    seconds = bench.publish("--stamp")
    check_totals(bench)
    return seconds, bench.empty_publish_seconds


query("query: a lone read", "by_key", {"low": 7, "high": 8}, f"{ORDERS} WHERE id = 7")
for count in (100, 10_000):
    first_rows = f"{ORDERS} WHERE id < {count} ORDER BY id"
    query(f"query: up to {count:,} rows", "by_key", {"low": 0, "high": count}, first_rows)
query(
    "query: 1,000 rows by index", "by_index", {"rows": 1000}, f"{ORDERS} ORDER BY owner LIMIT 1000"
)

select("SELECT: a row", f"{ORDERS} WHERE id = 7", *SELECTORS)
select("SELECT: COUNT", "SELECT COUNT(*) FROM width.orders")
select("SELECT: SUM", "SELECT SUM(cents) FROM width.orders")
select("SELECT: GROUP BY", "SELECT shop, SUM(cents) FROM width.orders GROUP BY shop ORDER BY shop")
select(
    "SELECT: JOIN",
    "SELECT region, SUM(cents) FROM width.orders o JOIN width.shops s ON s.id = o.shop "
    "GROUP BY region ORDER BY region",
)
ordered("SELECT: first 10", ORDERS + " ORDER BY {} DESC LIMIT 10")
ordered("SELECT: MIN", "SELECT MIN({}) FROM width.orders")
ordered("SELECT: MAX", "SELECT MAX({}) FROM width.orders")
select("SELECT: first 10 with a rare filter", f"{ORDERS} WHERE cents = -1 ORDER BY owner LIMIT 10")
select("SELECT of texts: a row", f"{PEOPLE} WHERE email = 'p7@example.org'")
select("SELECT of texts: a row by index", f"{PEOPLE} WHERE name = 'n2654435761'")
select("SELECT of texts: first 10 by index", f"{PEOPLE} ORDER BY name DESC LIMIT 10")
select("SELECT of texts: a page by key", f"{PEOPLE} WHERE email > 'p5' ORDER BY email LIMIT 100")
select("SELECT of texts: a prefix by index", f"{PEOPLE} WHERE name LIKE 'n2654%' ORDER BY born")
select("SELECT of texts: search", "SELECT COUNT(*) FROM width.people WHERE biography LIKE '%77%'")
select("export", "SELECT * FROM width.orders ORDER BY id", *SELECTORS)


@feature("query: 1,000 random rows beyond the cache", "HTTP")
def _(bench: Bench, via: str) -> Times:
    def read(client: Client, *action: str) -> float:
        ids = chance.sample(range(bench.rows), 1000)
        timed = client.time(*action, ids if action[0] == "select" else {"ids": ids})
        return checked(timed, sum(id % 997 for id in ids))

    # The cache gets a twentieth of the bytes of the rows.
    bench.cluster.restart(QUORATE_ROW_CACHE_BYTES=str(bench.rows * 5))
    chance, statement = random.Random(0), "SELECT SUM(cents) FROM orders WHERE id = ANY(%s::int[])"
    try:
        ours = bench.sample(lambda: read(bench.client(via), "call", "scattered"))
    finally:
        bench.cluster.restart()
    return ours, bench.sample(lambda: read(bench.postgres.client, "select", statement))


def build_index(bench: Bench, _: str) -> Times:
    ours = bench.activate(INDEXED)
    peers, _rows = bench.postgres.client.time("select", "CREATE INDEX ON orders (cents)")
    bench.read(bench.client("MySQL"), f"{TOTALS} WHERE cents = 7")
    return ours, peers


feature("index build", "Python")(build_index)


@feature("conversion", "Python")
def _(bench: Bench, via: str) -> Times:
    if bench.version != INDEXED:
        build_index(bench, via)
    ours, change = bench.activate(CONVERTED), "ALTER cents TYPE int USING cents + 1"
    peers, _rows = bench.postgres.client.time("select", f"ALTER TABLE orders {change}")
    check_totals(bench)
    return ours, peers


def lone_write(name: str, size: int) -> None:
    @feature(f"command: a lone write of {name}", *CALLERS, peer="etcd")
    def _(bench: Bench, via: str) -> Times:
        def write(client: Client) -> float:
            [note] = bench.notes(1, size)
            seconds = checked(client.time("call", "put", note), note["id"])
            checked(client.time("call", "note", {"id": note["id"]}), note["note"])
            return seconds

        return bench.sample(lambda: write(bench.client(via))), bench.sample(
            lambda: write(bench.etcd)
        )


def many_writes(bench: Bench, client: Client, action: str, count: int, *options: int) -> float:
    """Returns the seconds for each command. Each must get its own answer."""

    def write() -> float:
        notes = bench.notes(count)
        return checked(client.time(action, "put", notes, *options), [one["id"] for one in notes])

    return bench.sample(write) / count


lone_write("100 B", 100)
lone_write("500 kB", 500_000)


@feature(f"command: each of {IN_FLIGHT} in flight", *SHIPPED, "gRPC", peer="etcd")
def _(bench: Bench, via: str) -> Times:
    count = 16 * IN_FLIGHT
    ours = many_writes(bench, bench.client(via), "flood", count, IN_FLIGHT)
    return ours, bench.sample(lambda: checked(bench.etcd.load(count, IN_FLIGHT), count)) / count


@feature("command: each of a batch of 100", *SHIPPED, "HTTP")
def _(bench: Bench, via: str) -> Times:
    ours = many_writes(bench, bench.client(via), "batch", 100)
    return ours, many_writes(bench, bench.postgres.client, "batch", 100)


@feature(f"module import: each of up to {IMPORTED_ROWS_MAX:,} rows", "CLI", peer="batches by hand")
def _(bench: Bench, _: str) -> Times:
    client, count = bench.client("HTTP"), min(bench.rows, IMPORTED_ROWS_MAX)
    notes = bench.notes(count)
    file = bench.cluster.folder / f"notes-{notes[0]['id']}.csv"
    with file.open("w", newline="") as out:
        writer = csv.DictWriter(out, ["id", "note"])
        writer.writeheader()
        writer.writerows(notes)
    ours = seconds_of(bench.cluster.command, "module", "import", "width", "put", file)
    checked(client.time("call", "note", {"id": notes[-1]["id"]}), notes[-1]["note"])

    def by_hand(notes: list[Arguments]) -> float:
        return checked(client.time("batch", "put", notes), [one["id"] for one in notes])

    peers = sum(by_hand(bench.notes(len(step))) for step in steps(count))
    return ours / count, peers / count


def flood_with_jobs(client: Client, count: int) -> float:
    """Lets many jobs become due at once, and returns that time."""

    def schedule(due: float) -> None:
        for ids in steps(count):
            arguments = {"low": ids.start, "high": ids.stop, "due_ms": int(due * 1000)}
            client.time("call", "schedule", arguments)

    # A rehearsal tells how far ahead the time must lie.
    margin = 3 * seconds_of(schedule, time.time() + 3600) + 0.5
    schedule(due := time.time() + margin)
    if time.time() > due:
        raise TimeoutError("the first jobs were due before the last were put; use a quiet machine")
    time.sleep(due - time.time())
    return due


def jobs_run(client: Client) -> int:
    return int(client.time("call", "tally", {})[1]["runs"])


@feature(f"job: each of up to {JOBS_MAX:,} due", "Python")
def _(bench: Bench, via: str) -> Times:
    client, peer, count = bench.client(via), bench.postgres.client, min(bench.rows, JOBS_MAX)
    tally = [(count, sum(range(count)))]
    due = flood_with_jobs(client, count)
    until(lambda: jobs_run(client) >= count)
    ours = checked((time.time() - due, client.time("call", "tally", {})[1]), tally)

    peer.select("INSERT INTO timers SELECT id, now() FROM generate_series(0, %s - 1) id", count)
    peer.select("ANALYZE timers")
    transactions = steps(count, JOBS_PER_TRANSACTION)
    seconds = sum(peer.time("select", RING, len(jobs))[0] for jobs in transactions)
    return ours / count, checked((seconds, peer.select("TABLE tally")), tally) / count


@feature("command: a lone write beside a flood of jobs", "HTTP", peer="of calls")
def _(bench: Bench, via: str) -> Times:
    client, count = bench.client(via), min(bench.rows, JOBS_MAX)

    def write_until(has_ended: Callable[[], bool]) -> float:
        waits: list[float] = []
        while not waits or not has_ended():
            [note] = bench.notes(1)
            waits.append(checked(client.time("call", "put", note), note["id"]))
        return statistics.median(waits)

    runs = jobs_run(client) + count
    flood_with_jobs(bench.client("Python"), count)
    beside_jobs = write_until(lambda: jobs_run(client) >= runs)
    with ThreadPoolExecutor() as pool:
        flood = ("flood", "put", bench.notes(count), IN_FLIGHT)
        calls = pool.submit(bench.client("TypeScript").time, *flood)
        beside_calls = write_until(calls.done)
        calls.result()
    return beside_jobs, beside_calls


@feature(f"outbox: each of up to {JOBS_MAX:,} requests", "Python", peer="a job")
def _(bench: Bench, via: str) -> Times:
    client, count = bench.client(via), min(bench.rows, JOBS_MAX)
    before, start = client.time("call", "tally", {})[1], time.perf_counter()
    for ids in steps(count):
        client.time("call", "ping", {"low": ids.start, "high": ids.stop})
    until(lambda: jobs_run(client) >= before["runs"] + count)
    tally = [(before["runs"] + count, before["total"] + count)]
    ours = checked((time.perf_counter() - start, client.time("call", "tally", {})[1]), tally)

    due = flood_with_jobs(client, count)
    until(lambda: jobs_run(client) >= before["runs"] + 2 * count)
    return ours / count, (time.time() - due) / count


@feature("outbox: from an answer until its request", "HTTP", peer="a write")
def _(bench: Bench, via: str) -> Times:
    client = bench.client(via)

    def delay() -> float:
        runs, id = jobs_run(client), next(bench.ids)
        client.time("call", "ping", {"low": id, "high": id + 1})
        answered = time.time()
        until(lambda: jobs_run(client) > runs)
        with urlopen(bench.cluster.receiver_url) as arrival:
            return float(arrival.read()) - answered

    return bench.sample(delay), bench.sample(lambda: client.time("call", "put", *bench.notes(1))[0])


@feature("events: 1,000 of a command", *SHIPPED)
def _(bench: Bench, via: str) -> Times:
    def receive(client: Client) -> float:
        return bench.sample(lambda: checked(client.time("events", 1000), list(range(1000))))

    return receive(bench.client(via)), receive(bench.postgres.client)


def watched_write(bench: Bench, client: Client) -> float:
    """Returns the seconds from a command until a live query shows it."""
    [note] = bench.notes(1)
    client.time("watch", note["id"])
    return checked(client.time("change", note), note["note"])


@feature("live query: a write until its result", *SHIPPED, peer="a write")
def _(bench: Bench, via: str) -> Times:
    client = bench.client(via)
    ours = bench.sample(lambda: watched_write(bench, client))
    return ours, bench.sample(lambda: client.time("call", "put", *bench.notes(1))[0])


@feature(f"live query: 500 rows beside up to {RANGES_MAX:,} ranges", "Python", peer="no ranges")
def _(bench: Bench, via: str) -> Times:
    def write() -> float:
        # Ranges are matched after the answer, so the time ends when a later write is seen.
        low = 2**30 + next(bench.ids) * 500
        return bench.fill(range(low, low + 500)) + seconds_of(
            watched_write, bench, bench.client(via)
        )

    alone = bench.sample(write)
    with ExitStack() as stack:
        # The ranges are wide and empty, and lie below the new rows, as ranges of past times do.
        for step in steps(min(bench.rows, RANGES_MAX), QUERIES_PER_STREAM):
            ranges: list[Arguments] = [{"low": 2**28 + at, "high": 2**29 + at} for at in step]
            Http(stack, bench.cluster.ports(0)["rest_port"]).hold("by_key", ranges)
        return bench.sample(write), alone


# This row stays the last one, because the other clients have no password.
@feature("command: a user's write beside a flood of visitors", "HTTP", peer="a lone write")
def _(bench: Bench, _: str) -> Times:
    cluster, port = bench.cluster, bench.cluster.ports(0)["rest_port"]
    cluster.sql("CREATE USER writer")
    cluster.sql("GRANT USE MODULE ON MODULE width TO writer")
    [created] = cluster.sql("CREATE TOKEN FOR writer")
    cluster.command("sql", "SET PASSWORD = PASSWORD('a long secret')")

    with ExitStack() as stack:
        client = Http(stack, port, str(created["Token"]))

        def write() -> float:
            [note] = bench.notes(1)
            return checked(client.time("call", "put", note), note["id"])

        alone = bench.sample(write)
        flood = stack.enter_context(running(tool("node"), HERE / "visitors.js", port))
        assert flood.stdout
        flood.stdout.readline()
        beside = bench.sample(write)
        if flood.poll() is not None:
            raise RuntimeError("the flood has ended; its messages above say why")
        return beside, alone
