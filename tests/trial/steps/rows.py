"""Engines write and read rows."""

import time

import checks
from history import Skip
from model import Excepted, Finding
from rest import main_is, move_main
from servers import ATTEMPTS, insist
from tools import sql

from steps import step


def some_rows(history, table):
    """Chooses rows for the engine of this step to delete or replace."""
    if history.by == "duckdb" and len(history.versions[table.uuid].metadata["partition-specs"]) > 1:
        history.model.excepted[Excepted.PARTITIONING] += 1
        raise Skip
    ordered = sorted(table.rows)
    rows = {history.choose(ordered) for _ in range(3)}
    ids = sorted(id for id, _ in rows)
    history.say(ids)
    return rows, ids


def raised(rows):
    return {(id, None if v is None else v + 1) for id, v in rows}


@step(12)
def append(history):
    table = history.table()
    engine, rows = history.engine("append", table), history.new_rows(table)
    history.write(lambda: engine.append(table.name, rows), table, table.rows | rows)


@step(4)
def overwrite(history, table=None):
    table = table or history.table()
    engine, rows = history.engine("overwrite", table), history.new_rows(table)
    history.write(lambda: engine.overwrite(table.name, rows), table, rows)


@step(1)
def replace(history):
    table = history.table()
    engine, rows = history.engine("replace", table), history.new_rows(table)
    history.write(lambda: engine.replace(table.name, rows), table, rows)


@step(4)
def delete(history):
    table = history.table()
    engine, (rows, ids) = history.engine("delete", table), some_rows(history, table)
    history.write(lambda: engine.delete(table.name, ids), table, table.rows - rows)


@step(3)
def update(history):
    table = history.table()
    engine, (rows, ids) = history.engine("update", table), some_rows(history, table)
    history.write(lambda: engine.update(table.name, ids), table, table.rows - rows | raised(rows))


@step(3)
def upsert(history):
    table = history.table()
    engine, (old, _) = history.engine("upsert", table), some_rows(history, table)
    rows = raised(old) | history.new_rows(table)
    history.write(lambda: engine.upsert(table.name, rows), table, table.rows - old | rows)


@step(2)
def roll_back(history):
    table, replaced = history.table(), history.model.replaced
    head = history.versions[table.uuid].head
    target = history.choose(id for uuid, id in replaced if uuid == table.uuid and id != head)
    history.say("to", target)

    def commit():
        history.db.commit(table.name, move_main(target), requirements=[main_is(head)])

    def statement():
        history.say("in SQL")
        sql(f"ALTER TABLE lake.db.{table.name} EXECUTE rollback_to_snapshot({target})")

    history.write(history.choose([commit, statement]), table, replaced[table.uuid, target].rows)


@step(3)
def count_rows(history):
    """A count that the catalog calls exact is the number of rows that engines read."""
    table = history.table()
    query = f"SELECT * FROM lake.db.`{table.name}$snapshots` WHERE is_current = 1"
    for head in insist(query, frontend=history.frontend):
        counted, is_exact = head["total_rows"], head["rows_exact"] == "1"
        history.say("has" if is_exact else "has about", counted)
        if is_exact and counted != str(len(table.rows)):
            raise Finding(f"{table.name} has {len(table.rows)} rows, but the catalog shows {head}")


@step(10)
def read(history):
    """The checks read with PyIceberg. Here any engine reads, under any name of the warehouse."""
    moment = history.choose([None, *history.model.moments])
    table, found = history.table(moment and moment.tables), []
    engine = history.engine("read", table, moment and f"lake@{history.choose(moment.names)}")
    avoids = []
    if history.succeeds(lambda: avoids.append(engine.avoids(table.name))) and any(avoids):
        raise Skip
    for _ in range(ATTEMPTS):
        if history.change(lambda: found.extend(engine.read(table.name))):
            if text := checks.difference(found, table.rows):
                raise Finding(f"{history.by} reads {text} in {table.name}")
            return
    checks.everything(history)
    if table.uuid not in history.model.ruined and (not moment or time.time() < moment.until):
        raise Finding(f"{history.by} cannot read {table.name}: {history.errors[-1]}")
