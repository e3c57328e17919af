"""Frontends lose the documents in their memory, or keep those that are no longer current."""

from pathlib import Path

import checks
from engines import DuckDb, PyIceberg
from model import Finding
from ports import MEMBERS
from rest import send
from servers import insist, persist

from steps import step


def turn_to(history, frontend):
    history.frontend = history.db.frontend = frontend % len(MEMBERS)


def read_everywhere(history):
    """Each frontend must give the present, and has its documents afterwards."""
    for _ in MEMBERS:
        turn_to(history, history.frontend + 1)
        checks.present(history)


def write_at(history, frontend, uuid):
    """Changes the number of rows, by which the catalog checks the next append."""
    turn_to(history, frontend)
    table = history.model.tables[uuid]
    engine = (PyIceberg if table.format == 2 else DuckDb)(history.frontend)
    rows = history.new_rows(table)
    if table.format == 2 and history.chance(0.3):
        history.write(lambda: engine.overwrite(table.name, rows), table, rows)
    else:
        history.write(lambda: engine.append(table.name, rows), table, table.rows | rows)


def miss_commits(history, absence):
    """A frontend is away while the others commit. It gets the first request after that."""
    table, away = history.table(), history.frontend
    history.say(f"(frontend {away})")
    write_at(history, away, table.uuid)
    with absence(away):
        for other in range(1, len(MEMBERS)):
            write_at(history, away + other, table.uuid)
    turn_to(history, away)
    if history.chance(0.5):
        checks.present(history)
    write_at(history, away, table.uuid)
    read_everywhere(history)


@step(2)
def restart_frontend(history):
    miss_commits(history, history.cluster.killed)


@step(2)
def pause_frontend(history):
    miss_commits(history, history.cluster.paused)


@step(1)
def register_again(history):
    """A table is dropped, and comes back with the same name, UUID and metadata file."""
    table, model, alias = history.table(), history.model, history.fresh("former")
    read_everywhere(history)
    # Other dropped tables may have had its name.
    history.cluster.once(f"ALTER TABLE lake.db.{table.name} RENAME {alias}")
    insist(f"DROP TABLE IF EXISTS lake.db.{alias}")
    # Maintenance may have committed since the last load.
    dropped = insist(f"SELECT * FROM quorate.warehouse_tables WHERE Name = 'lake.db.{alias}'")
    if not dropped:
        raise Finding(f"the catalog has forgotten the files of {alias}")
    file = max((row["MetadataLocation"] for row in dropped), key=lambda url: Path(url).name)

    def register():
        if table.name not in history.db.names():
            body = {"name": table.name, "metadata-location": file}
            send(history.frontend, "POST", "lake/namespaces/db/register", json=body)

    persist(register)
    model.change_history(table.uuid)
    write_at(history, history.frontend + 1, table.uuid)
    read_everywhere(history)
