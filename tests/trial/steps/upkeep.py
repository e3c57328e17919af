"""Engines and the catalog expire snapshots, remove orphans and merge files in the present."""

import os
import time

from model import Excepted, without
from stores import below, local
from tools import sql

from steps import step
from steps.tables import alter


@step(2)
def rest(history):
    """Files and snapshots grow old, and maintenance gets its turn."""
    seconds = round(history.age * history.random.uniform(0.3, 1.5))
    history.say(seconds, "s")
    time.sleep(seconds)


@step(3)
def expire(history):
    table, model = history.table(), history.model
    alter(history, table, "expire", history.choose([0, history.age]))
    # PyIceberg deletes no files.
    if history.by != "pyiceberg":
        history.forget_other_histories(table.uuid)
    left = history.db.load(table.name).snapshots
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
    table, tasks = history.table(), ["expire_snapshots", "remove_orphan_files"]
    if "trino" in history.options.engines and table.format == 2:
        tasks.append("rewrite_data_files")
    task = history.choose(tasks)
    history.say(task)
    history.change(lambda: sql(f"ALTER TABLE lake.db.{table.name} EXECUTE {task}()"))
