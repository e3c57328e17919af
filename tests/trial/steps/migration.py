"""A table leaves for another catalog, gets rows there, and is imported again."""

import time
import uuid

import checks
from engines import PyIceberg
from history import History
from model import Table
from pyiceberg.catalog.memory import InMemoryCatalog
from rest import send
from servers import insist, persist
from stores import PROPERTIES, url_of
from tools import becomes_true

from steps import step
from steps.cluster import read_version


def unregister(history: History, table: Table) -> str:
    """Returns the last metadata file of the table."""
    alias, key = history.fresh("former"), {"Idempotency-Key": str(uuid.uuid4())}
    history.cluster.once(f"ALTER TABLE lake.db.{table.name} RENAME {alias}")
    path = f"{history.db.path}/{alias}/unregister"
    return persist(lambda: send(history.frontend, "POST", path, headers=key))["metadata-location"]


def append_elsewhere(history: History, file: str, rows: frozenset) -> str:
    """Commits in a catalog of PyIceberg, and returns the new metadata file."""
    engine = PyIceberg(history.frontend)
    properties = PROPERTIES | {"py-io-impl": "engines.NotingIO"}
    with InMemoryCatalog("other", url_of(history.warehouse), **properties) as engine.lake:
        engine.lake.create_namespace("db")
        engine.lake.register_table("db.guest", file)
        engine.append("guest", rows)
        return engine.load("guest").metadata_location


def read_elsewhere(history: History, table: Table, file: str) -> None:
    with checks.promised(history, f"{table.name} in the other catalog", table.uuid):
        history.files.require(file)
        checks.expect(history.files.rows(read_version(file)), table.rows)


def cleans() -> int:
    rows = insist("SELECT Done FROM quorate.maintenance_counts WHERE Kind = 'clean'")
    return sum(int(row["Done"]) for row in rows)


def clean_all(history: History) -> None:
    """A setting makes a visit of all tables due. A clean that has failed may rest for longer."""
    before = cleans()
    insist("ALTER CATALOG lake SET ('maintenance' = 'on')")
    if not becomes_true(lambda: cleans() > before, history.age, pause=0.5):
        history.errors.append(TimeoutError("no clean has succeeded while the table was away"))


def import_list(history: History, name: str, file: str) -> None:
    listed = history.folder / "tables.csv"
    listed.write_text(f"db,{name},{file}\n")
    command = "lake", "import", "lake", "--from", listed, "--yes"
    persist(lambda: history.cluster.ask(*command).check_returncode())


@step(1)
def leave_and_return(history: History) -> None:
    """The files of the other catalog look like old orphans when a clean meets them."""
    table, model = history.table(), history.model
    file = unregister(history, table)
    if table.format in PyIceberg.formats:
        rows = history.new_rows(table)
        file, table = append_elsewhere(history, file, rows), table.holding(table.rows | rows)
    # After this read, the loss of a file does not pass for the fault of a slow writer.
    read_elsewhere(history, table, file)
    time.sleep(history.age + 1)
    clean_all(history)
    read_elsewhere(history, table, file)
    import_list(history, table.name, file)
    model.adopt(model.having(table))
    model.change_history(table.uuid)
    if table.uuid in model.own_folders:
        insist(f"ALTER TABLE lake.db.{table.name} EXECUTE own_folders()")
