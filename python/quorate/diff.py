"""The result of a comparison of two states of a catalog, and its limits."""

from __future__ import annotations

import json
import math
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field, fields
from datetime import date, time
from typing import Any, Literal

from quorate._diff import text as diff_text

#: The column or columns that identify a row, by table: {"shop.orders": "order_id"}.
Keys = Mapping[str, str | Sequence[str]]


@dataclass(frozen=True, kw_only=True)
class DiffLimits:
    """The limits of a diff. All but the first hold for each table."""

    #: Tables and views whose content is compared. Further ones are only named.
    tables: int = 1000
    #: Differing rows that are shown.
    sample: int = 10
    #: Manifests, data files and delete files that are read.
    files: int = 10_000
    #: The size of these files together.
    bytes: int = 2 << 30
    #: The rows in these files together.
    rows: int = 50_000_000
    #: Files that the manifests list. Each takes a few hundred bytes of memory.
    listed_files: int = 500_000
    #: DuckDB's memory, and the temporary files into which it moves the rest.
    memory_bytes: int = 1 << 30
    disk_bytes: int = 16 << 30

    def __post_init__(self) -> None:
        for limit in fields(self):
            if not isinstance(value := getattr(self, limit.name), int) or value < 0:
                raise ValueError(f"the limit {limit.name} is {value!r}; give a whole number from 0")


@dataclass(frozen=True)
class Change:
    """A column, property or part of a definition. None means that it is absent on that side."""

    name: str
    before: str | None
    after: str | None


@dataclass(frozen=True)
class RowChange:
    """A row that was added (no `before`), deleted (no `after`), or updated."""

    before: dict[str, Any] | None
    after: dict[str, Any] | None


@dataclass(frozen=True)
class TableDiff:
    """The changes of a table or view. A number is exact, or None if it is not known."""

    #: The name with its database, such as "shop.orders".
    name: str
    kind: Literal["table", "view"]
    #: "replaced" is another object under the name of an old one, with which it is compared.
    change: Literal["created", "dropped", "renamed", "replaced", "changed"]
    renamed_from: str | None = None
    columns: tuple[Change, ...] = ()
    properties: tuple[Change, ...] = ()
    #: All other metadata, such as partitioning, sort order, a table's tags, or a view's query.
    definition: tuple[Change, ...] = ()
    #: The sizes can be None under equality deletes or beyond a limit, unless all rows have gone.
    rows_before: int | None = None
    rows_after: int | None = None
    #: An updated row counts as added and as deleted.
    added: int | None = None
    deleted: int | None = None
    #: The pairs of a deleted and an added row with one key. None without a key.
    updated: int | None = None
    key: tuple[str, ...] = ()
    sample: tuple[RowChange, ...] = ()
    #: The reason why a part of the comparison is missing.
    problem: str | None = None
    notes: tuple[str, ...] = ()
    #: Main has changed this table too, since the branch began.
    changed_in_lake: bool = False
    #: Whether a row remains. This can be known although `rows_after` is not.
    has_rows_after: bool | None = None
    #: The merge adds the new rows to whatever rows main has by then, so the totals can be outdated.
    may_rebase: bool = False

    @property
    def rows_not_shown(self) -> int | None:
        """The number of differing rows that the sample lacks."""
        if self.added is None or self.deleted is None:
            return None
        return self.added + self.deleted - (self.updated or 0) - len(self.sample)

    def __str__(self) -> str:
        return "\n".join(diff_text.of_table(self))


@dataclass(frozen=True)
class Diff:
    """The differences between two states of a catalog. Print it, or call `to_json`."""

    #: The two states, as names of warehouses.
    before: str
    after: str
    tables: tuple[TableDiff, ...]
    created_databases: tuple[str, ...] = ()
    dropped_databases: tuple[str, ...] = ()
    #: The changed properties of the databases that both states have.
    changed_databases: Mapping[str, tuple[Change, ...]] = field(default_factory=dict, hash=False)
    #: The number of changed databases, tables and views that the user may not see.
    unseen: int = 0
    #: The reasons why the diff as a whole is incomplete.
    problems: tuple[str, ...] = ()
    #: The version of the compared branch, which `merge` takes.
    version: str | None = None

    @property
    def is_empty(self) -> bool:
        """Tells whether nothing differs. A table that could not be compared counts as differing."""
        databases = self.created_databases, self.dropped_databases, self.changed_databases
        return not (self.tables or any(databases) or self.problems)

    @property
    def is_complete(self) -> bool:
        """Tells whether neither the diff nor a table has a problem."""
        return not self.problems and not any(table.problem for table in self.tables)

    def __contains__(self, name: str) -> bool:
        return any(table.name == name for table in self.tables)

    def __getitem__(self, name: str) -> TableDiff:
        """Returns the changes of a table. A dropped one yields to the next holder of its name."""
        named = [table for table in self.tables if table.name == name]
        if not named:
            raise KeyError(f"{name} does not differ, or is no table; test with `in` first")
        return min(named, key=lambda table: table.change == "dropped")

    def __str__(self) -> str:
        return "\n".join(diff_text.of_diff(self))

    def to_dict(self) -> dict[str, Any]:
        """Returns only values of JSON. Decimals, times, NaN and bytes (in hex) become text."""
        tables = [asdict(one) | {"rows_not_shown": one.rows_not_shown} for one in self.tables]
        whole = vars(self) | {"tables": tables, "is_complete": self.is_complete}
        return {name: _plain(value) for name, value in whole.items()}

    def to_json(self, indent: int | None = None) -> str:
        return json.dumps(self.to_dict(), indent=indent, allow_nan=False)


def _plain(value: object) -> object:
    match value:
        case Change():
            return asdict(value)
        case dict():
            return {name: _plain(one) for name, one in value.items()}
        case list() | tuple():
            return [_plain(one) for one in value]
        case float() if not math.isfinite(value):
            return json.dumps(value)
        case None | int() | float() | str():
            return value
        case bytes():
            return value.hex()
        case date() | time():
            return value.isoformat()
    return str(value)
