"""Writers race with each other, or commit many steps after they have written their files."""

import os
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from pathlib import Path
from random import Random

from engines import DuckDb, PyIceberg
from history import Skip
from model import Finding, Writer
from ports import MEMBERS
from pyiceberg.io.pyarrow import _dataframe_to_data_files
from rest import main_is, move_main, remove_ref
from stores import bucket, create_file, failing, local

from steps import step

WRITERS_MAX = 3


def data_files(loaded, data):
    return list(_dataframe_to_data_files(loaded.metadata, data, loaded.io))


def settle_appends(history, table, appends):
    """Takes the rows of each append, with whether it was acknowledged."""
    outcomes = [table.rows]
    for rows, acknowledged in appends:
        outcomes = ([] if acknowledged else outcomes) + [outcome | rows for outcome in outcomes]
    history.settle([history.model.having(table.holding(rows)) for rows in outcomes])


def append_together(history, table, meanwhile=lambda: None, around=nullcontext):
    """Appends through each frontend at the same time."""
    jobs = []
    for frontend in MEMBERS:
        history.frontend = frontend
        jobs.append((history.engine("append", table), history.new_rows(table)))
    history.by = None

    def append(engine, rows):
        return rows, history.succeeds(lambda: engine.append(table.name, rows))

    with around(), ThreadPoolExecutor(len(jobs)) as threads:
        running = [threads.submit(append, *job) for job in jobs]
        meanwhile()
    settle_appends(history, table, [one.result() for one in running])


@step(3)
def race(history):
    append_together(history, history.table())


@step(4)
def store_fails(history):
    """Writers race while the bucket fails for the frontends."""
    if not bucket():
        raise Skip
    table, dice = history.table(), Random(history.random.random())
    hit = history.choose([("PUT", ".json"), ("PUT", ".avro"), ("GET", ".avro"), ("GET", ".json")])
    fate = history.choose(["refused", "unanswered", "slow"])
    history.say(f"({' '.join(hit)}: {fate})")

    def fault(method, path):
        return fate if (method, Path(path).suffix) == hit and dice.random() < 0.6 else None

    append_together(history, table, around=lambda: failing(fault))


@step(2)
def share_handle(history):
    """Plays two threads with one `Table` of PyIceberg: one commits while the other writes."""
    table, engine = history.table(formats=[2]), PyIceberg(history.frontend)
    outer, inner, appends = history.new_rows(table), history.new_rows(table), []

    def both():
        loaded, data = engine.prepare(table.name, outer)
        _, other = engine.prepare(table.name, inner)
        with loaded.transaction() as transaction:
            with transaction.update_snapshot().fast_append() as snapshot:
                for file in data_files(loaded, data):
                    snapshot.append_data_file(file)
                appends.append((inner, history.succeeds(lambda: loaded.append(other))))

    appends.append((outer, history.succeeds(both)))
    settle_appends(history, table, appends)


def begin(history, formats=(2,)):
    if len(history.model.writers) >= WRITERS_MAX:
        raise Skip
    table = history.table(formats=formats)
    return table, history.new_rows(table)


@step(3)
def begin_pyiceberg(history):
    open_transaction(history, *begin(history))


def open_transaction(history, table, rows):
    def write():
        loaded, data = PyIceberg(history.frontend).prepare(table.name, rows)
        transaction = loaded.transaction()
        transaction.append(data)
        root = transaction.table_metadata.current_snapshot().manifest_list

        def commit():
            was_gone = not os.path.exists(local(root))
            head = transaction.commit_transaction().current_snapshot()
            if was_gone and head.manifest_list == root:
                raise Finding(f"the catalog has accepted a snapshot without its list {root}")

        history.model.writers.append(Writer(table, rows, commit))

    history.change(write)


@step(1)
def begin_duckdb(history):
    table, rows = begin(history, DuckDb.formats)
    if not DuckDb.can("append", table):
        raise Skip
    engine = DuckDb(history.frontend)

    def write():
        engine.run("BEGIN")
        engine.append(table.name, rows)
        history.model.writers.append(Writer(table, rows, lambda: engine.run("COMMIT"), "duckdb"))

    history.change(write)


@step(1)
def begin_branch(history):
    """Writes to a branch. The commit moves `main` there, unless that has moved meanwhile."""
    (table, rows), branch = begin(history), history.fresh("audit")
    if not (base := history.versions[table.uuid].head):
        raise Skip

    def write():
        loaded, data = PyIceberg(history.frontend).prepare(table.name, rows)
        loaded.manage_snapshots().create_branch(base, branch).commit()
        loaded.append(data, branch=branch)
        updates = move_main(loaded.refs()[branch].snapshot_id), remove_ref(branch)

        def commit():
            history.db.commit(table.name, *updates, requirements=[main_is(base)])

        history.model.writers.append(Writer(table, rows, commit))

    history.change(write)


@step(1)
def begin_stream(history):
    """Plays a job of Flink. It commits one checkpoint, and pauses with the files of the next."""
    (table, first), engine = begin(history), PyIceberg(history.frontend)
    pending, job, operator = history.new_rows(table), uuid.uuid4().hex, uuid.uuid4().hex

    def checkpoint(number, files):
        summary = {"flink.job-id": job, "flink.operator-id": operator}
        summary["flink.max-committed-checkpoint-id"] = str(number)
        with engine.load(table.name).transaction() as transaction:
            with transaction.update_snapshot(summary).fast_append() as snapshot:
                for file in files:
                    snapshot.append_data_file(file)

    def write():
        checkpoint(1, data_files(*engine.prepare(table.name, first)))
        loaded, data = engine.prepare(table.name, pending)
        files = data_files(loaded, data)
        manifest = local(f"{loaded.location()}/metadata/{job}-{operator}-00000-0-2-00002.avro")
        with create_file(manifest) as out:
            out.write(b"Only the job reads this file.")
        held = [manifest, *(local(file.file_path) for file in files)]
        history.files.held.update(held)
        history.model.writers.append(
            Writer(table, pending, lambda: checkpoint(2, files), held=held)
        )

    history.write(write, table, table.rows | first)


@step(12)
def finish_write(history):
    model = history.model
    writer = history.choose(model.writers)
    # Streams pause for longer.
    if writer.held and history.chance(0.7):
        raise Skip
    model.writers.remove(writer)
    table, history.by = model.tables[writer.table.uuid], writer.engine
    history.say(table.name, f"+{sorted(id for id, _ in writer.rows)}")
    history.write(writer.commit, table, table.rows | writer.rows)
