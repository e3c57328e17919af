"""The systems of one run, and the means to time them."""

import itertools
import statistics
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from clients import Arguments, Client
from processes import say, until
from servers import Cluster, Postgres, start_etcd
from services import PLAIN

#: The seconds of Quorate, and those of the peer.
type Times = tuple[float, float]

ROWS_PER_COMMAND = 500
#: A longer first attempt counts, and is not repeated.
WARM_UP_SECONDS_MAX = 3
FILL = """INSERT INTO orders SELECT id, id * 2654435761 %% 4294967296, id %% 1000, id %% 997,
    lpad(id::text, 80, '0') FROM generate_series(%s::bigint, %s - 1) id"""
#: The second table has keys of text, and rows that are ten times as long.
ORDERS_PER_PERSON = 10
ENROL = """INSERT INTO people SELECT 'p' || id || '@example.org',
    'n' || lpad((id * 2654435761 %% 4294967296)::text, 10, '0'), -id,
    'é' || lpad(id::text, 900, '0') FROM generate_series(0::bigint, %s - 1) id"""


def table(result: Any) -> list[tuple[str, ...]]:
    """Gives the results of all interfaces one form."""
    rows: Any = result if isinstance(result, list | Iterator) else [result]
    cells = (row.values() if isinstance(row, dict) else row for row in rows)
    return [(str(row),) if isinstance(row, int | str) else tuple(map(str, row)) for row in cells]


def checked(timed: tuple[float, object], expected: object) -> float:
    """Returns the seconds of an action, unless its result is wrong."""
    found, wanted = table(timed[1]), table(expected)
    if found != wanted:
        one, other = next(pair for pair in itertools.zip_longest(found, wanted) if len({*pair}) > 1)
        raise ValueError(f"a wrong answer: {one!r:.120} in place of {other!r:.120}")
    return timed[0]


def seconds_of(work: Callable[..., object], *arguments: object) -> float:
    start = time.perf_counter()
    work(*arguments)
    return time.perf_counter() - start


def steps(count: int, size: int = ROWS_PER_COMMAND) -> list[range]:
    return [range(low, min(low + size, count)) for low in range(0, count, size)]


class Bench:
    """New servers of each system. Quorate and PostgreSQL have the same `rows` orders."""

    def __init__(
        self, stack: ExitStack, program: Path, project: Path, rows: int, seconds: float, port: int
    ) -> None:
        self.project, self.rows, self.seconds = project, rows, seconds
        self.ids, self.version = itertools.count(), PLAIN
        self.postgres, self.etcd = Postgres(stack), start_etcd(stack)
        self.cluster = Cluster(stack, program, project / f"{PLAIN}.wasm", port)

        # The first publish compiles the stamped version, so that no timed one does.
        self.publish("--stamp")
        self.empty_publish_seconds = self.publish()

        say(f"importing {rows:,} rows")
        ours = sum(self.fill(step) for step in steps(rows))
        insert = self.postgres.client.time
        peers = sum(insert("select", FILL, step.start, step.stop)[0] for step in steps(rows))
        self.import_times = ours, peers
        for step in steps(rows // ORDERS_PER_PERSON):
            self.fill(step, "enrol")
        self.postgres.client.select(ENROL, rows // ORDERS_PER_PERSON)
        self.postgres.client.select("VACUUM ANALYZE")
        self.postgres.client.select("CHECKPOINT")

    def client(self, interface: str) -> Client:
        return self.cluster.clients[interface]

    def sample(self, attempt: Callable[[], float]) -> float:
        """Repeats an attempt for the time of a row, and returns the median of its seconds."""
        first = attempt()
        if first > WARM_UP_SECONDS_MAX:
            return first
        deadline, samples = time.monotonic() + self.seconds, [attempt()]
        while time.monotonic() < deadline:
            samples.append(attempt())
        return statistics.median(samples)

    def beside_postgres(self, interface: str, statement: str, *action: object) -> Times:
        """Times an action that must give the rows of PostgreSQL's statement."""
        peer = self.postgres.cli if interface == "CLI" else self.postgres.client
        return self.read(self.client(interface), statement, *action), self.read(peer, statement)

    def read(self, client: Client, statement: str, *action: object) -> float:
        expected = self.postgres.client.select(statement)
        name, *arguments = action or ("select", statement)
        return self.sample(lambda: checked(client.time(str(name), *arguments), expected))

    def notes(self, count: int, size: int = 100) -> list[Arguments]:
        return [{"id": id, "note": f"{id:0{size}}"} for id in itertools.islice(self.ids, count)]

    def fill(self, ids: range, command: str = "fill") -> float:
        arguments = {"low": ids.start, "high": ids.stop}
        return checked(self.client("Python").time("call", command, arguments), ids.stop)

    def publish(self, *options: str) -> float:
        words = ("module", "publish", self.project / f"{PLAIN}.wasm", "--limit", 0, *options)
        return seconds_of(self.cluster.command, *words)

    def activate(self, version: str) -> float:
        """Times an activation with its work on the rows, but without the compilation."""
        cluster, statement = self.cluster, f"ACTIVATE MODULE 'width@{version}'"
        self.version = version
        cluster.command("module", "install", self.project / f"{version}.wasm")
        plan = f"EXPLAIN {statement}"
        until(lambda: all(row["Property"] != "MissingVoter" for row in cluster.sql(plan)))

        def is_complete() -> bool:
            [row] = (row for row in cluster.sql("SHOW MODULES") if row["Version"] == version)
            if (
                row["State"] not in ("ACTIVE", "MIGRATING", "SCHEDULED")
                or row["MigrationState"] == "STOPPED"
            ):
                raise RuntimeError(f"the activation has failed: {row}")
            return row["State"] == "ACTIVE" and row["MigrationState"] is None

        return seconds_of(cluster.sql, statement) + seconds_of(until, is_complete)
