"""Lets many processes append to one table at the same time, and compares it with their answers."""

import subprocess
import sys
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import cache
from itertools import count, pairwise
from pathlib import Path
from typing import NamedTuple

import pyarrow.parquet as parquet
from clients import duck, pyiceberg
from pyiceberg.table import Table
from tools import sql
from trino import Trino
from writer import ACKNOWLEDGED, REFUSED, UNKNOWN

MERGING = {"commit.merge-appends": "true"}
# From 100 manifests on, each append of Trino folds them. Such an append is never merged, and may
# lose each race against writers whose appends are.
MERGING_FOR_TRINO = MERGING | {"commit.manifest-merge.enabled": "false"}
# The number of snapshots of a table that each engine reads. The files of all are read directly.
SAMPLES = 4


class Answer(NamedTuple):
    engine: str
    outcome: str
    error: str


class Finding(NamedTuple):
    what: str
    measured: str
    violations: int


class Crowd:
    """A new table, and the answer that the writer of each row got."""

    def __init__(self, name: str, properties: dict[str, str], format: int = 2) -> None:
        self.name, self.format = name, format
        self.answers: dict[int, Answer] = {}
        self.ids = count()
        properties = properties | {"format-version": str(format)}
        listed = ", ".join(f"'{key}' = '{value}'" for key, value in properties.items())
        sql(
            f"CREATE DATABASE IF NOT EXISTS lake.{name.split('.')[0]}",
            f"CREATE TABLE lake.{name} (id BIGINT, total DOUBLE) PROPERTIES ({listed})",
        )

    @contextmanager
    def writing(
        self, engines: list[str], goes_on: Callable[[int], bool], *options: str
    ) -> Iterator[None]:
        """Starts a process for each engine, at the frontends in turn. They begin together, and
        each appends while `goes_on` holds for the number of its attempts. Waits for their end.
        `options` are for DuckDB's `ATTACH`."""

        def feed(engine: str, process: subprocess.Popen) -> None:
            for attempts in count():
                if not goes_on(attempts):
                    return
                id = next(self.ids)
                print(id, file=process.stdin, flush=True)
                outcome, error = hear(engine, process).split("\t")
                self.answers[id] = Answer(engine, outcome, error)

        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        script = [sys.executable, str(Path(__file__).with_name("writer.py"))]
        with ExitStack() as stack:
            writers = []
            for at, engine in enumerate(engines):
                process = subprocess.Popen([*script, engine, self.name, str(at), *options], **pipes)
                writers.append((engine, stack.enter_context(process)))
            for writer in writers:
                hear(*writer)
            pool = stack.enter_context(ThreadPoolExecutor(len(writers)))
            feeds = [pool.submit(feed, *writer) for writer in writers]
            yield
            for one in feeds:
                one.result()

    def write(self, engines: list[str], appends: int) -> None:
        """Lets each of these processes try a number of appends."""
        with self.writing(engines, lambda attempts: attempts < appends):
            pass

    def rows(self, outcome: str) -> set[int]:
        """Returns the ids of the rows with an outcome."""
        return {id for id, answer in self.answers.copy().items() if answer.outcome == outcome}

    def errors(self) -> list[str]:
        return [answer.error for answer in self.answers.copy().values() if answer.error]

    def tally(self) -> str:
        done, refused, unknown = (len(self.rows(one)) for one in (ACKNOWLEDGED, REFUSED, UNKNOWN))
        return f"{done} of {len(self.answers)}, {refused} refused, {unknown} unknown"

    def table(self) -> Table:
        return pyiceberg(0).load_table(self.name)

    def merged(self) -> int:
        """Returns the number of snapshots that the catalog has merged."""
        return sum(bool(one.summary["quorate.merged-from"]) for one in self.table().snapshots())

    def check(self, readers: list[str]) -> list[Finding]:
        """Compares the table with the answers, as its files and these engines show it."""
        table = self.table()
        contents = contents_of(table)
        findings = [check_history(table, contents)]
        ids = list(contents)
        samples = ids[-2 :: -max(1, len(ids) // SAMPLES)]
        for engine in readers:
            read = reader(engine, table)
            found = read(None)
            lost = len(self.rows(ACKNOWLEDGED) - found.keys())
            twice = found.total() - len(found)
            foreign = len(found.keys() - self.rows(ACKNOWLEDGED) - self.rows(UNKNOWN))
            wrong = sum(read(id) != contents[id] for id in samples)
            measured = (
                f"{found.total()}: {lost} LOST, {twice} DUP, {foreign} PHANTOM; "
                f"{wrong} of {len(samples)} older snapshots differ"
            )
            findings.append(Finding(f"rows in {engine}", measured, lost + twice + foreign + wrong))
        if self.format > 2:
            findings.append(check_row_ids(table, samples))
        return findings


def hear(engine: str, process: subprocess.Popen) -> str:
    line = process.stdout.readline()
    if not line:
        raise RuntimeError(f"a writer with {engine} has ended, see above")
    return line.removesuffix("\n")


def contents_of(table: Table) -> dict[int, Counter]:
    """Returns the ids in the files of each snapshot, the oldest snapshot first."""
    manifests = {}

    @cache
    def in_file(url: str) -> list[int]:
        with table.io.new_input(url).open() as file:
            return parquet.read_table(file, columns=["id"])["id"].to_pylist()

    @cache
    def in_manifest(url: str) -> list[int]:
        entries = manifests[url].fetch_manifest_entry(table.io)
        return [id for entry in entries for id in in_file(entry.data_file.file_path)]

    contents = {}
    for snapshot in sorted(table.snapshots(), key=lambda one: one.sequence_number):
        listed = snapshot.manifests(table.io)
        manifests |= {one.manifest_path: one for one in listed}
        ids = (id for one in listed for id in in_manifest(one.manifest_path))
        contents[snapshot.snapshot_id] = Counter(ids)
    return contents


def check_history(table: Table, contents: dict[int, Counter]) -> Finding:
    """Each snapshot must follow the one before it, and have its rows and one more."""
    snapshots = {one.snapshot_id: one for one in table.snapshots()}
    wrong = len(snapshots) - len({one.sequence_number for one in snapshots.values()})
    for (parent, before), (id, after) in pairwise([(None, Counter()), *contents.items()]):
        total = snapshots[id].summary["total-records"]
        wrong += not (
            snapshots[id].parent_snapshot_id == parent
            and before <= after
            and len(after) == after.total() == before.total() + 1
            and total in (None, str(after.total()))
        )
    return Finding("snapshots", f"{len(contents)}, {wrong} WRONG", wrong)


def check_row_ids(table: Table, samples: list[int]) -> Finding:
    """Each row must have a row id of its own, and the same one in older snapshots."""
    connection, query = duck(-1), f"SELECT id, _row_id FROM lake.{'.'.join(table.name())}"
    found = connection.sql(query).fetchall()
    valid = {row_id for _, row_id in found if row_id in range(table.metadata.next_row_id)}
    older = (connection.sql(f"{query} AT (VERSION => {id})").fetchall() for id in samples)
    changed = len({pair for pairs in older for pair in pairs} - set(found))
    measured = f"{len(valid)} for {len(found)} rows, {changed} CHANGED"
    return Finding("row ids", measured, len(found) - len(valid) + changed)


def reader(engine: str, table: Table) -> Callable[[int | None], Counter]:
    """Returns a function that reads the ids of a snapshot, or of the present one."""
    if engine == "PyIceberg":
        return lambda id: Counter(table.scan(snapshot_id=id).to_arrow()["id"].to_pylist())
    name = ".".join(table.name())
    if engine == "DuckDB":
        connection, name, at = duck(-1), f"lake.{name}", "AT (VERSION => {})"

        def run(query: str) -> list[tuple]:
            return connection.sql(query).fetchall()
    else:
        run, at = Trino(), "FOR VERSION AS OF {}"

    def read(id: int | None) -> Counter:
        query = f"SELECT id FROM {name} {'' if id is None else at.format(id)}"
        return Counter(row for (row,) in run(query))

    return read
