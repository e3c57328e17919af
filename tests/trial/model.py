"""Records what was acknowledged, and what the lake must therefore have."""

import enum
import math
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple


class Finding(BaseException):
    """A promise is broken. No client may take this for a failure of its request."""


class Excepted(enum.Enum):
    """The losses that are no findings. docs/reference/guarantees.md uses these names."""

    PURGE = "purge by an engine"
    EXPIRY = "expiry by an engine"
    ORPHANS = "orphan removal by an engine"
    REGISTERED = "registered again"
    SLOW_WRITER = "slow writer"
    PARTITIONING = "deletes after partition evolution"


class Table(NamedTuple):
    """A table in one state. Each row is `(id, v)`, and no id is used twice in a history.

    The other values of a row follow from its id: see values.py.
    """

    uuid: str
    name: str
    rows: frozenset
    format: int
    # A table that a restored cluster lacks is registered as a new entry, with the same UUID.
    entry: str = ""
    # True if the table also has the types that only some engines support.
    is_rare: bool = False

    def holding(self, rows):
        return self._replace(rows=frozenset(rows))


class Moment(NamedTuple):
    # Each of them can follow `lake@`.
    names: tuple
    tables: dict
    tag: str | None = None
    until: float = math.inf


class Branch(NamedTuple):
    # A merge begins another life under the same name.
    life: str
    base: dict
    tables: dict


class Replaced(NamedTuple):
    """A snapshot that was the head, and stays at least until this time."""

    rows: frozenset
    until: float
    # The table at that time. It is read only if RESTORE has given the table another history since.
    version: tuple
    displaced: bool = False


@dataclass
class Backup:
    file: Path
    tables: dict
    dropped: dict
    moments: list
    # For each table, the version that the backup names. If maintenance committed while the backup
    # was taken, it is one of two.
    versions: dict
    branches: dict
    # Name of the branch, table and version, for each table whose rows a branch has changed.
    forks: list


@dataclass
class Writer:
    """Has written rows, and has not committed them yet."""

    table: Table
    rows: frozenset
    commit: Callable
    engine: str = "pyiceberg"
    # The files that must stay however long it pauses.
    held: list = field(default_factory=list)


class Model:
    """The keys of tables are their UUIDs. Moments share `tables`, so it is never changed."""

    def __init__(self):
        self.tables, self.dropped = {}, {}
        self.moments, self.backups, self.writers = [], [], []
        # By name.
        self.branches = {}
        # By table and snapshot id.
        self.replaced = {}
        # The files of another program, and the folders in which it writes.
        self.foreign, self.foreign_folders = set(), []
        # The folder of each table that was alone in it.
        self.own_folders = {}
        # For each table that was registered, the moments and backups with another history of it.
        self.registered = {}
        # The tables that have no promise any more, with the exception; None after ERASE.
        self.ruined = {}
        # The tables that had lost files before their ERASE, by an engine or by an earlier cluster.
        self.damaged = set()
        self.excepted = Counter()

    def having(self, table):
        return self.tables | {table.uuid: table}

    def named(self, name):
        return next((table for table in self.tables.values() if table.name == name), None)

    def adopt(self, tables):
        self.dropped = without(self.dropped | self.tables, *tables)
        self.tables = tables
        names = {(table.uuid, table.name) for table in tables.values()}
        self.writers = [one for one in self.writers if (one.table.uuid, one.table.name) in names]

    def change_history(self, uuid):
        self.registered[uuid] = [one.names for one in self.moments] + [
            one.file for one in self.backups
        ]
        self.registered[uuid] += [one.life for one in self.branches.values()]

    def ruin(self, uuid, exception):
        self.ruined[uuid] = exception
        self.excepted[exception] += 1

    def erase(self, name):
        gone = [table.uuid for table in self.dropped.values() if table.name == name]
        self.damaged |= self.ruined.keys() & gone
        self.ruined = dict.fromkeys(gone) | self.ruined
        self.dropped = without(self.dropped, *gone)
        self.moments = [one._replace(tables=without(one.tables, *gone)) for one in self.moments]
        for key, (life, base, tables) in self.branches.items():
            self.branches[key] = Branch(life, without(base, *gone), without(tables, *gone))


def without(items, *keys):
    return {key: item for key, item in items.items() if key not in keys}
