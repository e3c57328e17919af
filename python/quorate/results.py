"""The answers to statements."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from quorate._diff import text as diff_text


class Rows(list[dict[str, Any]]):
    """The rows of a statement: a list of dictionaries that also has the warnings."""

    def __init__(
        self,
        rows: Iterable[dict[str, Any]] = (),
        columns: Sequence[str] = (),
        warnings: Sequence[str] = (),
        warning_codes: Sequence[int] = (),
    ) -> None:
        super().__init__(rows)
        self.columns = tuple(columns)
        self.warnings = tuple(warnings)
        #: The number of each warning, as in the manual's list of errors.
        self.warning_codes = tuple(warning_codes)


@dataclass(frozen=True)
class Tag:
    """A name that keeps a point in time of the whole catalog."""

    name: str
    #: The point in time as epoch and LSN, such as "1:4711".
    position: str
    time: datetime


#: A point in time: a tag, its name, a position such as "1:4711", or a time.
Moment = str | datetime | Tag


def moment_text(moment: Moment) -> str:
    """Returns a moment as the cluster spells it."""
    if isinstance(moment, datetime):
        if moment.utcoffset() is None:
            raise ValueError(f"the time {moment} has no time zone; call its astimezone()")
        return moment.isoformat()
    return moment.position if isinstance(moment, Tag) else moment


@dataclass(frozen=True)
class Outcome:
    """The result of a merge or a restore."""

    #: The number of changed tables, views and databases.
    changed: int
    #: The point in time before the change. None if nothing has changed.
    before: str | None
    #: The tag that keeps this point in time, unless the catalog's retention does.
    tag: str | None
    #: The SQL that takes the change back. It fails if a changed table has had a later commit.
    undo: str | None
    warnings: tuple[str, ...]

    @classmethod
    def of(cls, rows: Rows) -> Outcome:
        (row,) = rows
        return cls(row["Changed"], row["Before"], row["Tag"], row["Undo"], rows.warnings)


@dataclass(frozen=True)
class PlannedChange:
    """A row of `EXPLAIN MERGE BRANCH`."""

    database: str
    #: The table or view.
    name: str | None
    kind: str
    #: "create", "replace", "change", "rename", "drop", or "none" if only main has changed it.
    change: str
    rows_in_lake: int | None
    rows_on_branch: int | None
    conflict: str | None
    #: The result of rules and privileges. None if the change was not evaluated.
    rules: str | None
    details: str | None
    #: "conflict", "refusal", "unchecked", "warning", "remark", or None if there is nothing to say.
    finding: str | None = None
    #: The warnings and remarks that no rule has given.
    note: str | None = None


@dataclass(frozen=True)
class MergePlan:
    """The result of the dry run of a merge."""

    changes: tuple[PlannedChange, ...]
    #: If the merge would fail, the first warning has the reason.
    warnings: tuple[str, ...]
    #: The version of the branch that was tried, which `merge` takes.
    version: str | None = None

    @property
    def is_clean(self) -> bool:
        """Tells whether each change was judged and has passed, without any warning."""
        own = (one for one in self.changes if one.change != "none")
        return not self.warnings and all(not one.conflict and one.rules == "passed" for one in own)

    def __str__(self) -> str:
        return "\n".join(diff_text.of_plan(self))

    @classmethod
    def of(cls, rows: Rows) -> MergePlan:
        columns = ("Database", "Name", "Kind", "Change", "RowsInLake", "RowsOnBranch")
        columns_of_verdict = ("Conflict", "Rules", "Details", "Finding", "Note")
        values: Iterable[list[Any]] = (
            [row.get(name) for name in columns + columns_of_verdict] for row in rows
        )
        version = rows[0].get("Version") if rows else None
        return cls(tuple(PlannedChange(*one) for one in values), rows.warnings, version)
