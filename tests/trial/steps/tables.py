"""Tables come and go, and change their names, columns and properties."""

from engines import COLUMNS, PyIceberg
from history import Skip
from model import Excepted, Table, without
from stores import local
from tools import sql
from values import RARE, schema

from steps import step

# There are few names, so that new tables get those of dropped ones.
NAMES = ("a", "b", "c", "d")
TABLES_MAX = 3
PROPERTIES = {
    "commit.merge-appends": ("true", "true", "false"),
    "write.delete.mode": ("merge-on-read", "copy-on-write"),
    "write.merge.mode": ("merge-on-read", "copy-on-write"),
    "write.metadata.previous-versions-max": (2, 100),
    "write.metadata.delete-after-commit.enabled": ("true", "false"),
}


def free_name(history):
    name = history.choose(name for name in NAMES if not history.model.named(name))
    history.say(name)
    return name


def add_table(history, name, action):
    """Runs a request that creates an empty table. Returns its version if it exists then."""
    if not history.succeeds(action):
        history.cluster.fence()
        if name not in history.db.names():
            return None
    version = history.db.load(name)
    table = Table(version.uuid, name, frozenset(), version.metadata["format-version"])
    table = table._replace(is_rare=RARE.keys() <= version.columns.keys())
    history.model.adopt(history.model.having(table))
    history.versions[table.uuid] = version
    return version


@step(5)
def create(history):
    if len(history.model.tables) >= TABLES_MAX:
        raise Skip
    name = free_name(history)
    if history.chance(0.2) and history.model.tables:
        history.say("in format 3")
        table = f"`{history.branch or 'lake'}`.db.{name}"
        statement = f"CREATE TABLE {table} ({COLUMNS}) PROPERTIES ('format-version' = '3')"
        version = add_table(history, name, lambda: sql(statement))
    elif history.chance(0.15):
        history.say("with rare types")
        engine = PyIceberg(history.frontend, history.branch or "lake", is_rare=True)
        version = add_table(history, name, lambda: engine.create(name))
    else:
        engine = history.engine("create")
        version = add_table(history, name, lambda: engine.create(name))
    if version:
        history.model.own_folders[version.uuid] = local(version.metadata["location"])


@step(1)
def rename(history):
    table, name = history.table(), free_name(history)
    engine, renamed = history.engine("rename", table), table._replace(name=name)
    history.change(lambda: engine.rename(table.name, name), history.model.having(renamed))


@step(1)
def drop(history):
    table = history.table()
    engine = history.engine("drop", table)
    history.change(lambda: engine.drop(table.name), without(history.model.tables, table.uuid))


@step(1)
def purge(history):
    table, model = history.table(), history.model
    engine = history.engine("purge", table)
    history.change(lambda: engine.purge(table.name), without(model.tables, table.uuid))
    if history.by == "spark" and table.uuid in model.dropped:
        model.ruin(table.uuid, Excepted.PURGE)


@step(2)
def recover(history):
    model = history.model
    last = {table.name: table for table in model.dropped.values() if not model.named(table.name)}
    table = history.table(last)
    history.change(lambda: sql(f"RECOVER TABLE lake.db.{table.name}"), model.having(table))


@step(1)
def erase(history):
    model = history.model
    name = history.choose(one.name for one in model.dropped.values() if not model.named(one.name))
    history.say(name)
    history.erase(name)


def alter(history, table, method, *arguments):
    """Lets an engine do something that changes no row."""
    history.say(f"{method}({', '.join(map(str, arguments))})")
    engine = history.engine(method, table)
    history.change(lambda: getattr(engine, method)(table.name, *arguments))


@step(3)
def widen(history, table=None):
    table = table or history.table()
    column = history.versions[table.uuid].columns["v"]
    possible = {"widen": column["type"] == "int", "allow_null": column["required"]}
    alter(history, table, history.choose(method for method in possible if possible[method]))


@step(3)
def change_column(history):
    table, new = history.table(), history.fresh("c")
    changes = [("add_column", new)]
    for column in sorted(history.versions[table.uuid].columns.keys() - {*schema(True).names}):
        changes += [("rename_column", column, new), ("drop_column", column)]
    alter(history, table, *history.choose(changes))


@step(1)
def partition(history):
    table = history.table()
    metadata = history.versions[table.uuid].metadata
    fields = {spec["spec-id"]: spec["fields"] for spec in metadata["partition-specs"]}
    alter(history, table, "partition", not fields[metadata["default-spec-id"]])


@step(3)
def set_properties(history):
    table = history.table()
    listed = ", ".join(f"'{key}' = '{history.choose(PROPERTIES[key])}'" for key in PROPERTIES)
    history.say(listed)
    history.change(lambda: sql(f"ALTER TABLE lake.db.{table.name} SET ({listed})"))
