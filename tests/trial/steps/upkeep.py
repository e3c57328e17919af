"""Engines and the catalog expire snapshots, remove orphans and merge files in the present."""

import os
import time
from concurrent.futures import ThreadPoolExecutor

from model import Excepted, without
from stores import below, local
from tools import sql

from steps import step
from steps.rows import some_rows
from steps.tables import alter


@step(2)
def rest(history):
    """Files and snapshots grow old, and maintenance gets its turn."""
    seconds = round(history.age * history.random.uniform(0.3, 1.5))
    history.say(seconds, "s")
    time.sleep(seconds)


@step(3)
def expire(history, table=None):
    table, model = table or history.table(), history.model
    before = history.versions[table.uuid]
    alter(history, table, "expire", history.choose([0, history.age]))
    # PyIceberg deletes no files.
    if history.by != "pyiceberg":
        history.forget_other_histories(table.uuid)
    after = history.db.load(table.name)
    left = after.snapshots.keys() - (after.expired - before.expired)
    if gone := [(uuid, id) for uuid, id in model.replaced if uuid == table.uuid and id not in left]:
        model.replaced = without(model.replaced, *gone)
        model.excepted[Excepted.EXPIRY] += 1


@step(3)
def remove_orphans(history):
    """The engine deletes all old files in the folder that the table does not name."""
    table, model = history.table(), history.model
    before = below(local(history.versions[table.uuid].metadata["location"]))
    alter(history, table, "remove_orphans", history.age)
    history.forget_other_histories(table.uuid)
    version = history.db.load(table.name)
    unnamed = before - set(map(local, [version.location, *version.log]))
    gone = {file for file in unnamed if not os.path.exists(file)}
    writers = [writer for writer in model.writers if gone.isdisjoint(writer.held)]
    left = (model.foreign - gone, writers)
    if left != (model.foreign, model.writers):
        model.foreign, model.writers = left
        model.excepted[Excepted.ORPHANS] += 1


@step(3)
def compact(history):
    alter(history, history.table(), history.choose(["compact", "compact", "rewrite_manifests"]))


@step(2)
def run_task(history):
    table, task = history.table(), history.choose(["expire_snapshots", "remove_orphan_files"])
    history.say(task)
    history.change(lambda: sql(f"ALTER TABLE lake.db.{table.name} EXECUTE {task}()"))


def order_merge(table):
    return sql(f"ALTER TABLE lake.db.{table.name} EXECUTE rewrite_data_files()")[0]["Message"]


@step(3)
def merge(history):
    """A worker compacts a table, with the wheel's compactor or with Trino."""
    table = history.table(formats=[2])
    history.change(lambda: history.say(order_merge(table)))


@step(1)
def merge_beside_delete(history):
    """An engine deletes rows while a worker compacts their files."""
    table = history.table(formats=[2])
    engine, (rows, ids) = history.engine("delete", table), some_rows(history, table)
    with ThreadPoolExecutor() as pool:
        merged = pool.submit(order_merge, table)
        time.sleep(history.random.uniform(0, 3))
        history.write(lambda: engine.delete(table.name, ids), table, table.rows - rows)
        history.succeeds(lambda: history.say(merged.result()))
