"""Readers, writers and creators can do their work, and no more."""

from contextlib import contextmanager, suppress

from clients import pyiceberg
from engines import PyIceberg
from history import Skip
from model import Finding
from pyiceberg.exceptions import ForbiddenError
from servers import insist
from stores import PROPERTIES

from steps import step
from steps.tables import TABLES_MAX, add_table, free_name

PASSWORD = "password-of-guest"


@contextmanager
def guest(history, right):
    """Yields PyIceberg with the login of a new user who has only this right."""
    user, engine = history.fresh("guest"), PyIceberg(history.frontend)
    history.say("with", right)
    insist(
        f"CREATE USER IF NOT EXISTS {user} IDENTIFIED BY '{PASSWORD}'",
        f"GRANT {right} TO USER {user}",
        frontend=history.frontend,
    )
    login = {"type": "basic", "basic": {"username": user, "password": PASSWORD}}
    properties = PROPERTIES | {"py-io-impl": "engines.NotingIO", "auth": login}
    engine.lake = pyiceberg(history.frontend, **properties)
    yield engine
    insist(f"DROP USER IF EXISTS {user}")


def expect_allowed(history):
    if denied := [error for error in history.errors if isinstance(error, ForbiddenError)]:
        raise Finding(f"a user with the right for it is refused: {denied[0]}")


@step(1)
def reader_or_writer(history):
    table, role = history.table(formats=[2]), history.choose(["READER", "WRITER"])
    place, rows = history.choose(["DATABASE lake.db", "CATALOG lake"]), history.new_rows(table)
    with guest(history, f"{role} ON {place}") as engine:
        history.change(lambda: engine.read(table.name))
        if role == "WRITER":
            history.write(lambda: engine.overwrite(table.name, rows), table, rows)
        expect_allowed(history)
        if role == "READER" and history.change(lambda: engine.append(table.name, rows)):
            raise Finding(f"a reader has written to {table.name}")


@step(1)
def creator(history):
    """The user fills a table of its own, and cannot load another one."""
    if len(history.model.tables) >= TABLES_MAX:
        raise Skip
    other, name = history.table(), free_name(history)
    with guest(history, "CREATE TABLE ON DATABASE lake.db") as engine:
        if add_table(history, name, lambda: engine.create(name)):
            table = history.model.named(name)
            rows = history.new_rows(table)
            history.write(lambda: engine.append(name, rows), table, rows)
        expect_allowed(history)
        with suppress(Exception):
            engine.load(other.name)
            raise Finding(f"the creator of {name} has loaded {other.name}")
