"""Appends rows to tables on MinIO, and watches how the cluster maintains them.

Usage: maintained.py APPENDS KILLS. Prints the line `kill` when the leader is to be killed, and at
the end a line for each check: its name, what was measured, and the number of violations, separated
by tabs. Progress goes to standard error.
"""

import logging
import sys
import time
from collections import Counter, namedtuple
from itertools import count

import boto3
from clients import COLUMNS, URIS, duck, pyiceberg, rows
from pyiceberg.exceptions import (
    CommitFailedException,
    CommitStateUnknownException,
    ServerError,
    ServiceUnavailableError,
)
from requests import RequestException
from tools import applied_lsn, becomes_true, sql
from trino import Trino

BUCKET = "warehouse"
# The tables take turns. Trino's commit takes longer than an append, so it would lose each time
# against a writer that never leaves a table alone. And PyIceberg slows down with each snapshot.
TABLES = [f"proof.t{number}" for number in range(8)]
TURN = 25
RATE_MAX = 10
SAMPLE_EVERY = 100
SMALL_FILES = 50
TAG = "early"

CATALOG = {
    # Trino must be able to commit the files that it has merged within this time.
    "maintenance.longest-write": "20s",
    "maintenance.min-file-age": "20s",
    "maintenance.interval": "5s",
    "maintenance.clean-interval": "5s",
    "maintenance.min-small-files": SMALL_FILES,
    "history.expire.max-snapshot-age-ms": 10_000,
    "history.retention": "20s",
    "maintenance": "on",
}
TABLE = {
    "commit.manifest-merge.enabled": "true",
    "commit.manifest.min-count-to-merge": "20",
    "write.metadata.previous-versions-max": "10",
}

Size = namedtuple("Size", "snapshots metadata_bytes objects")
# Without maintenance, each append leaves a snapshot, about 800 bytes of metadata and four objects.
# The limits are what the appends of one minute leave, and for the objects those of a minute and a
# half: a killed frontend may have the lease of the only task that deletes them.
LIMITS = Size(60 * RATE_MAX, 60 * RATE_MAX * 800, 90 * RATE_MAX * 4)
SETTLE_SECONDS = 180
# Longer than all times of the catalog.
QUIET_SECONDS = 25

REFUSED = (CommitFailedException, ServiceUnavailableError)
UNANSWERED = (RequestException, CommitStateUnknownException, ServerError)
# A writer that gets nothing through for this long ends the proof.
PATIENCE_SECONDS = 60


class Writer:
    """Tries each row once. After a failure it uses the next frontend."""

    def __init__(self):
        self.lakes = [pyiceberg(frontend) for frontend in range(len(URIS))]
        self.ids = count()
        # The table of the last append, by its name, if that has succeeded.
        self.open = {}
        self.acknowledged, self.refused, self.unanswered = set(), set(), set()

    def persist(self, action):
        """Repeats a function of a catalog until it succeeds."""
        deadline = time.monotonic() + PATIENCE_SECONDS
        while True:
            try:
                return action(self.lakes[0])
            except REFUSED + UNANSWERED:
                if time.monotonic() > deadline:
                    raise
                self.lakes.append(self.lakes.pop(0))
                time.sleep(1 / RATE_MAX)

    def append(self, name):
        """Returns when one more row is acknowledged."""

        def attempt(lake):
            table, row = self.open.pop(name, None) or lake.load_table(name), next(self.ids)
            try:
                table.append(rows(row))
            except REFUSED:
                self.refused.add(row)
                raise
            except UNANSWERED:
                self.unanswered.add(row)
                raise
            self.acknowledged.add(row)
            self.open = {name: table}

        began = time.monotonic()
        self.persist(attempt)
        time.sleep(max(0, began + 1 / RATE_MAX - time.monotonic()))

    def tables(self):
        return self.persist(lambda lake: [lake.load_table(name) for name in TABLES])


class Watch:
    """Samples the size of the lake."""

    def __init__(self, writer):
        self.writer, self.s3 = writer, boto3.client("s3")
        self.sizes, self.merges = [], set()

    def objects(self):
        """Returns the size of each object by its URL."""
        pages = self.s3.get_paginator("list_objects_v2").paginate(Bucket=BUCKET)
        found = (one for page in pages for one in page.get("Contents", []))
        return {f"s3://{BUCKET}/{one['Key']}": one["Size"] for one in found}

    def sample(self):
        tables, objects = self.writer.tables(), self.objects()
        snapshots = [snapshot for table in tables for snapshot in table.snapshots()]
        self.merges |= {one.snapshot_id for one in snapshots if is_merge_by_trino(one)}
        metadata = sum(objects[table.metadata_location] for table in tables)
        self.sizes.append(Size(len(snapshots), metadata, len(objects)))
        progress(f"{len(self.writer.acknowledged)} appends, {len(self.merges)} merges", self.sizes)

    def left_over(self):
        """Returns how many snapshots, small files and objects maintenance has yet to remove."""
        self.sample()
        tables = self.writer.tables()
        # The present snapshot and that of the tag stay.
        snapshots = sum(max(0, len(table.snapshots()) - 2) for table in tables)
        summaries = [table.current_snapshot().summary for table in tables]
        files = sum(max(0, int(one["total-data-files"]) - SMALL_FILES) for one in summaries)
        if snapshots:
            # Maintenance may delete the manifests of these snapshots while they are read.
            return Counter(snapshots=snapshots, files=files)
        needed = {file for table in tables for file in files_of(table)}
        garbage = [url for url in self.objects().keys() - needed if "/.quorate" not in url]
        return Counter(files=files, objects=len(garbage))


def is_merge_by_trino(snapshot):
    summary = snapshot.summary
    return summary.operation.value == "replace" and summary["trino_query_id"] is not None


def files_of(table):
    """Yields the URL of each file that a table needs, as PyIceberg reads its metadata."""
    yield table.metadata_location
    yield from (entry.metadata_file for entry in table.metadata.metadata_log)
    yield from (file.statistics_path for file in table.metadata.statistics)
    for snapshot in table.snapshots():
        yield snapshot.manifest_list
        for manifest in snapshot.manifests(table.io):
            yield manifest.manifest_path
            for entry in manifest.fetch_manifest_entry(table.io):
                yield entry.data_file.file_path


def progress(text, sizes):
    snapshots, metadata, objects = sizes[-1]
    size = f"{snapshots} snapshots, {metadata // 1000} kB of metadata, {objects} objects"
    print(f"{time.strftime('%T')} {text}: {size}", file=sys.stderr)


def report(what, measured, violations):
    print(what, measured, int(violations), sep="\t", flush=True)


def read(warehouse):
    """Returns how often each id is in the tables, for each of three engines."""
    query = " UNION ALL ".join(f"SELECT id FROM {name}" for name in TABLES)
    lake, connection = pyiceberg(1, warehouse), duck(2, warehouse)
    connection.sql("USE lake.proof")
    scans = [lake.load_table(name).scan().to_arrow() for name in TABLES]
    return {
        "PyIceberg": Counter(row for scan in scans for row in scan["id"].to_pylist()),
        "DuckDB": Counter(row for (row,) in connection.sql(query).fetchall()),
        "Trino": Counter(row for (row,) in Trino(warehouse=warehouse)(query)),
    }


def check_rows(warehouse, acknowledged, unanswered):
    for engine, found in read(warehouse).items():
        lost = len(acknowledged - found.keys())
        twice = found.total() - len(found)
        foreign = len(found.keys() - acknowledged - unanswered)
        measured = f"{found.total()}: {lost} LOST, {twice} DUP, {foreign} PHANTOM"
        report(f"rows of {warehouse} in {engine}", measured, lost + twice + foreign)


def log_is_quiet():
    first = applied_lsn()
    return not becomes_true(lambda: applied_lsn() != first, QUIET_SECONDS, pause=1)


def prepare():
    """Creates the tables, and the catalog of Trino that the workers use."""
    Trino(name="lake")
    for name, value in CATALOG.items():
        sql(f"ALTER CATALOG lake SET ('{name}' = '{value}')")
    lake = pyiceberg(0)
    lake.create_namespace("proof")
    for name in TABLES:
        lake.create_table(name, COLUMNS, properties=TABLE)


def main(appends, kills):
    first_round = TURN * len(TABLES)
    prepare()
    writer = Writer()
    watch = Watch(writer)
    kill_at = {first_round + (appends - first_round) * n // kills for n in range(kills)}
    for done in range(appends):
        if done in kill_at:
            print("kill", flush=True)
        writer.append(TABLES[done // TURN % len(TABLES)])
        if done + 1 == first_round:
            sql(f"CREATE TAG {TAG} ON CATALOG lake")
            tagged = set(writer.acknowledged), set(writer.unanswered)
        if (done + 1) % SAMPLE_EVERY == 0:
            watch.sample()

    settled = becomes_true(lambda: not watch.left_over().total(), SETTLE_SECONDS, pause=5)
    quiet = becomes_true(log_is_quiet, SETTLE_SECONDS if settled else 0)
    left = watch.left_over()

    answers = f"{len(writer.refused)} refused, {len(writer.unanswered)} without an answer"
    report("appends", f"{appends} acknowledged, {answers}", 0)
    for name, limit, values in zip(
        Size._fields, LIMITS, zip(*watch.sizes, strict=True), strict=True
    ):
        measured = f"at most {max(values)} (limit {limit}), at the end {values[-1]}"
        report(name.replace("_", " "), measured, sum(value > limit for value in values))
    report("merges by Trino", len(watch.merges), not watch.merges)
    measured = ", ".join(f"{left[name]} {name}" for name in ("snapshots", "files", "objects"))
    report("left to expire, merge, delete", measured, left.total())
    report("the log at the end", f"quiet for {QUIET_SECONDS} s" if quiet else "grows", not quiet)
    check_rows("lake", writer.acknowledged, writer.unanswered)
    check_rows(f"lake@{TAG}", *tagged)
    if not (settled and quiet):
        print(*sql("SELECT * FROM quorate.maintenance"), sep="\n", file=sys.stderr)


if __name__ == "__main__":
    # PyIceberg warns of each commit that it repeats after a merge.
    logging.getLogger("pyiceberg").setLevel(logging.ERROR)
    main(*map(int, sys.argv[1:]))
