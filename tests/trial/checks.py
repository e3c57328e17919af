"""Compares the lake with the model.

Maintenance goes on during a check. So a failed read counts only if its promise holds after it.
"""

import os
import time
from collections import Counter
from contextlib import contextmanager

from files import Unreadable
from model import Excepted, Finding, Replaced
from rest import Database, Refused

SHOWN_ROWS = 8
# Maximum number of times that maintenance replaces a table while one check reads it.
RELOADS = 10


def difference(found, expected):
    """Describes how a list of rows differs from a set. Returns an empty text if it does not."""
    lost, extra = expected - set(found), Counter(found) - Counter(expected)
    kinds = {
        "lost": lost,
        "doubled": extra.keys() & expected,
        "unexpected": extra.keys() - expected,
    }
    shown = {kind: sorted(rows, key=str)[:SHOWN_ROWS] for kind, rows in kinds.items() if rows}
    return ", ".join(f"{len(kinds[kind])} {kind} rows {rows}" for kind, rows in shown.items())


def expect(found, expected):
    if text := difference(found, expected):
        raise Unreadable(text)


@contextmanager
def promised(history, what, uuid=None, holds=lambda: True):
    """Turns a failed read into a finding, unless the promise has ended or has an exception."""
    try:
        yield
    except (Unreadable, Refused) as error:
        if uuid in history.model.ruined or not holds():
            return
        if not getattr(error, "late", False):
            raise Finding(f"{what}: {error}") from None
        history.log(f"excepted, {Excepted.SLOW_WRITER.value}: {what}: {error}")
        history.model.ruin(uuid, Excepted.SLOW_WRITER)


def read_head(history, name):
    """Returns the present version of a table, and its rows."""
    for left in reversed(range(RELOADS)):
        asked, version = time.time(), history.db.load(name)
        try:
            if version.head or not history.branch:
                history.files.require(version.location)
            rows = history.files.rows(version)
        except Unreadable:
            if left and history.db.load(name).location != version.location:
                continue
            raise
        if version.head:
            state = Replaced(frozenset(rows), asked + history.age, version)
            history.model.replaced[version.uuid, version.head] = state
        return version, rows


def mismatch(history, tables):
    """Describes how the present differs from these tables. Returns an empty text if it does not."""
    found, expected = history.db.names(), sorted(table.name for table in tables.values())
    if found != expected:
        return f"it has the tables {found} instead of {expected}"
    for table in history.sound(tables):
        with promised(history, f"{table.name} in the present", table.uuid):
            version, rows = read_head(history, table.name)
            history.versions[version.uuid] = version
            if version.uuid != table.uuid:
                return f"{table.name} is another table"
            if text := difference(rows, table.rows):
                return f"{table.name} has {text}"
    return ""


def present(history):
    if text := mismatch(history, history.model.tables):
        raise Finding(f"the present: {text}")


def state(history, what, frontend, warehouse, tables, holds):
    """Checks a moment, or the present of a restored cluster."""
    with promised(history, what, holds=holds):
        db = Database(frontend, warehouse)
        found, expected = db.names(), sorted(table.name for table in tables.values())
        if found != expected:
            raise Unreadable(f"it has the tables {found} instead of {expected}")
        for table in history.sound(tables):
            with promised(history, f"{table.name} in {what}", table.uuid, holds):
                expect(history.files.rows(db.load(table.name)), table.rows)


def moments(history):
    model = history.model
    model.moments = [moment for moment in model.moments if time.time() < moment.until]
    for names, tables, _, until in model.moments:
        name = f"lake@{history.random.choice(names)}"
        state(history, name, history.frontend, name, tables, lambda end=until: time.time() < end)


def branches(history) -> None:
    for name, branch in history.model.branches.items():
        warehouse = f"lake@{name}"
        state(history, warehouse, history.frontend, warehouse, branch.tables, lambda: True)


def backups(history):
    def read(rows, version, *others):
        try:
            history.files.require(version.location)
            expect(history.files.rows(version), rows)
        except Unreadable:
            if not others:
                raise
            read(rows, *others)

    model = history.model
    model.backups = [backup for backup in model.backups if backup.file.exists()]
    for backup in model.backups:
        for table in history.sound(backup.tables):
            what = f"{table.name} in the backup {backup.file.name}"
            with promised(history, what, table.uuid, backup.file.exists):
                read(table.rows, *backup.versions[table.uuid])
        for name, table, version in backup.forks:
            what = f"{table.name} on {name} in the backup {backup.file.name}"
            with promised(history, what, table.uuid, backup.file.exists):
                read(table.rows, version)


def replaced(history):
    model = history.model
    model.replaced = {key: one for key, one in model.replaced.items() if time.time() < one.until}
    for (uuid, snapshot), (rows, until, then, displaced) in model.replaced.items():
        if table := model.tables.get(uuid):
            what = f"{table.name} as it was less than {history.age} s ago"
            with promised(history, what, uuid, lambda end=until: time.time() < end):
                version = then if displaced else history.versions[uuid]
                expect(history.files.rows(version, snapshot), rows)


def paused_writers(history):
    for writer in history.model.writers:
        with promised(history, f"the paused stream to {writer.table.name}", writer.table.uuid):
            history.files.require(*writer.held)


def foreign_files(history):
    if gone := sorted(file for file in history.model.foreign if not os.path.exists(file)):
        raise Finding(f"files of another program are gone: {gone}")


def everything(history):
    history.cluster.check_alive()
    for check in (present, replaced, moments, branches, backups, paused_writers, foreign_files):
        check(history)
