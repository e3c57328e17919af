"""Another program keeps files in the warehouse, and a user with few privileges reaches for them."""

import json
import os
import time
import uuid
from contextlib import contextmanager

import pyarrow as pa
import pyarrow.parquet as parquet
from engines import COLUMNS, PyIceberg
from history import Skip
from model import Finding
from rest import Database, move_main, send
from servers import insist
from stores import IO, backdate, below, create_file, local, url_of
from tools import SqlError
from values import arrow, schema

from steps import step
from steps.tables import add_table, free_name

DAY_SECONDS = 86_400
USER, PASSWORD = LOGIN = ("weak", "password-of-weak")


def export(history, folder, rows=((0, 0),), is_rare=False):
    """Writes a file without field ids, and with another order of the columns."""
    file = str(folder / f"{history.fresh('part-')}.parquet")
    with create_file(file) as out:
        parquet.write_table(arrow(rows, pa.schema(list(schema(is_rare))[::-1])), out)
    if history.chance(0.5):
        history.say("(with yesterday's time)")
        backdate(file, DAY_SECONDS)
    return file


def adopt(history, table, file, rows):
    history.say("adopts", os.path.basename(file))
    engine = PyIceberg(history.frontend)
    history.write(
        lambda: engine.load(table.name).add_files([url_of(file)]), table, table.rows | rows
    )


@step(3)
def foreign_write(history):
    """The program adds a file to one of its folders, or replaces those that it has there."""
    model = history.model
    folder = history.choose(model.foreign_folders)
    history.say(folder.name)
    if history.chance(0.3):
        history.say("replaces its files")
        for file in below(folder) & model.foreign:
            IO.delete(url_of(file))
            model.foreign.remove(file)
    model.foreign.add(export(history, folder))


@step(2)
def share_folder(history):
    """Creates a table in a folder of the program, and may adopt the file that is there."""
    name, model, rows = free_name(history), history.model, {(next(history.numbers), 1)}
    folder = history.warehouse / "db" / history.fresh("shared")
    history.say("in", folder.name)
    file, engine = export(history, folder, rows), PyIceberg(history.frontend)
    model.foreign_folders.append(folder)

    def create():
        engine.lake.create_table(f"db.{name}", schema(), url_of(folder))

    if add_table(history, name, create) and history.chance(0.6):
        adopt(history, model.named(name), file, rows)
    else:
        model.foreign.add(file)


@step(1)
def add_files(history):
    table, rows = history.table(formats=[2]), {(next(history.numbers), 1)}
    adopt(history, table, export(history, history.warehouse / "imports", rows, table.is_rare), rows)


def as_weak_user(history, statement):
    file = history.folder / "password"
    file.write_text(PASSWORD)
    ended = history.cluster.ask("sql", "--user", USER, "--password-file", file, statement)
    if ended.returncode:
        raise SqlError(ended.stderr)


@contextmanager
def playground(history):
    """Yields the only database in which the weak user may do anything, and a table in it."""
    name = history.fresh("t")
    insist(
        "CREATE DATABASE IF NOT EXISTS lake.play",
        f"CREATE USER IF NOT EXISTS {USER} IDENTIFIED BY '{PASSWORD}'",
        f"GRANT CREATE TABLE ON DATABASE lake.play TO USER {USER}",
        f"GRANT ALL ON ALL TABLES IN DATABASE lake.play TO USER {USER}",
        f"CREATE TABLE IF NOT EXISTS lake.play.{name} ({COLUMNS})",
    )
    db = Database(history.frontend, name="play")
    yield db, name
    for name in db.names():
        insist(f"DROP TABLE IF EXISTS lake.play.{name} FORCE")
        history.cluster.once(f"ERASE TABLE lake.play.{name} FROM HISTORY")


def new_snapshot(manifest_list):
    snapshot = {"snapshot-id": 1, "sequence-number": 1, "timestamp-ms": int(1000 * time.time())}
    snapshot |= {"manifest-list": manifest_list, "summary": {"operation": "append"}}
    return {"action": "add-snapshot", "snapshot": snapshot}


@step(1)
def weak_claim(history):
    """The user gives a table a folder of the program, and has it cleaned."""
    folder = history.warehouse / history.fresh("hive")
    file = export(history, folder)
    history.model.foreign.add(file)

    def by_statistics():
        loaded = PyIceberg(history.frontend).lake.load_table(f"play.{name}")
        loaded.append(arrow({(0, 0)}, schema()))
        head = {"snapshot-id": loaded.current_snapshot().snapshot_id}
        statistics = head | {"statistics-path": url_of(file), "blob-metadata": []}
        statistics |= {"file-size-in-bytes": 9, "file-footer-size-in-bytes": 1}
        for update in (
            {"action": "set-properties", "updates": {"write.data.path": url_of(folder)}},
            {"action": "set-statistics", "statistics": statistics} | head,
            {"action": "remove-statistics"} | head,
        ):
            db.commit(name, update, auth=LOGIN)
        return name

    def by_register():
        metadata = db.load(name).metadata
        path = f"{metadata['location']}/metadata/00001-{uuid.uuid4()}.metadata.json"
        metadata |= {"location": url_of(folder), "table-uuid": str(uuid.uuid4())}
        with create_file(local(path)) as out:
            out.write(json.dumps(metadata).encode())
        body = {"name": f"{name}_twin", "metadata-location": path}
        send(history.frontend, "POST", "lake/namespaces/play/register", json=body, auth=LOGIN)
        return body["name"]

    def clean():
        table = claim()
        time.sleep(history.age + 1)
        as_weak_user(history, f"ALTER TABLE lake.play.{table} EXECUTE remove_orphan_files()")

    claim = history.choose([by_statistics, by_register])
    history.say(folder.name, claim.__name__)
    with playground(history) as (db, name):
        history.change(clean)


@step(1)
def weak_borrow(history):
    """The user commits the manifest list of another table, and asks for a merge of its rows."""
    version = history.versions[history.table(formats=[2]).uuid]
    if not version.head:
        raise Skip

    def borrow():
        snapshot = new_snapshot(version.snapshots[version.head]["manifest-list"])
        db.commit(name, snapshot, move_main(1), auth=LOGIN)
        as_weak_user(history, f"ALTER TABLE lake.play.{name} EXECUTE rewrite_data_files()")

    with playground(history) as (db, name):
        history.change(borrow)
        if copies := below(local(db.load(name).metadata["location"]) + "/data"):
            raise Finding(f"a merge has copied rows to a user who may not read them: {copies}")


@step(1)
def weak_statement(history):
    """The user tries what only others may do."""
    table = f"lake.db.{history.table().name}"
    statements = [f"DROP TABLE {table} FORCE", f"ERASE TABLE {table} FROM HISTORY"]
    statements += [f"ALTER TABLE {table} EXECUTE own_folders()", "RELEASE BACKUPS BEFORE 1000000"]
    statements += [
        f"DROP TAG {one.tag} ON CATALOG lake" for one in history.model.moments if one.tag
    ]
    statement = history.choose(statements)
    history.say(statement)
    with playground(history):
        if history.change(lambda: as_weak_user(history, statement)):
            raise Finding(f"a user without privileges has run {statement}")


@step(1)
def weak_recover(history):
    """The user gets a new database with the name of a dropped one, and asks for the old table."""
    name = history.fresh("hidden")
    table = f"lake.play.{name}"
    drop = "DROP DATABASE IF EXISTS lake.play FORCE"
    create = "CREATE DATABASE IF NOT EXISTS lake.play"
    insist(drop, create, f"CREATE TABLE IF NOT EXISTS {table} ({COLUMNS})")
    insist(f"DROP TABLE IF EXISTS {table} FORCE")
    insist(drop)
    history.say(name)
    with playground(history) as (db, _):
        history.change(lambda: as_weak_user(history, f"RECOVER TABLE {table}"))
        if name in db.names():
            raise Finding(f"a user has recovered {table} from a database of others")
        history.cluster.once(f"ERASE TABLE {table} FROM HISTORY")
