"""Prints a diff, or the plan of a merge, for people."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from quorate.diff import Change, Diff, RowChange, TableDiff
    from quorate.results import MergePlan

VALUE_CHARS_MAX = 60
# A long value that was updated is shown from this many characters before its first difference.
CONTEXT_CHARS = 15


def of_diff(diff: Diff) -> Iterator[str]:
    ending = ": no differences" if diff.is_empty else ""
    yield _inert(f"{diff.before} -> {diff.after}{ending}")
    yield from (_inert(f"database {name}: created") for name in diff.created_databases)
    yield from (_inert(f"database {name}: dropped") for name in diff.dropped_databases)
    for name, changes in diff.changed_databases.items():
        yield _inert(f"database {name}: changed")
        yield from (_inert(f"  {_change('property ', one)}") for one in changes)
    for table in diff.tables:
        yield from str(table).split("\n")
    yield from (_inert(f"! {problem}") for problem in diff.problems)
    if diff.unseen and not diff.problems:
        yield f"note: you may not see {diff.unseen:,} of the changed objects in the catalog"
    if not diff.is_complete:
        yield "This diff is incomplete: see the lines with !"


def of_table(table: TableDiff) -> Iterator[str]:
    change = f"renamed from {table.renamed_from}" if table.renamed_from else table.change
    if table.renamed_from and table.change == "replaced":
        change = f"replaced by {table.renamed_from}"
    yield _inert(f"{table.kind} {table.name}: {', '.join([change, *_numbers(table)])}")
    yield from (f"  {_inert(line)}" for line in _details(table))


def of_plan(plan: MergePlan) -> Iterator[str]:
    rows = [["Object", "Change", "Rows in main", "Rows on branch", "Verdict", "Details"]]
    for one in plan.changes:
        name = one.database if one.name is None else f"{one.database}.{one.name}"
        verdict = f"conflict: {one.conflict}" if one.conflict else one.rules
        cells = name, one.change, one.rows_in_lake, one.rows_on_branch, verdict, one.details
        rows.append(["" if cell is None else _inert(str(cell)) for cell in cells])
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    yield from ("  ".join(map(str.ljust, row, widths, strict=True)).rstrip() for row in rows)
    yield from (_inert(f"warning: {warning}") for warning in plan.warnings)
    yield from (_inert(f"remark: {one.note}") for one in plan.changes if one.finding == "remark")


def _numbers(table: TableDiff) -> Iterator[str]:
    if table.added == table.deleted == 0:
        yield "no row differs"
        return
    if table.rows_before is not None and not table.may_rebase:
        yield f"{table.rows_before:,} -> {table.rows_after:,} rows"
    if table.added is not None:
        updates = f" ({table.updated:,} updated)" if table.updated else ""
        yield f"+{table.added:,} -{table.deleted:,}{updates}"


def _details(table: TableDiff) -> Iterator[str]:
    yield from (_change("column ", one) for one in table.columns)
    yield from (_change("", one) for one in table.definition)
    yield from (_change("property ", one) for one in table.properties)
    yield from (_row(one, table.key) for one in table.sample)
    if table.rows_not_shown:
        yield f"... {table.rows_not_shown:,} more not shown"
    yield from (f"note: {note}" for note in table.notes)
    if table.may_rebase:
        yield "note: the merge adds these rows to the rows that main has by then"
    if table.changed_in_lake:
        yield "note: main has changed it too since the branch began"
    if table.problem:
        yield f"! {table.problem}"


def _change(label: str, change: Change) -> str:
    if change.before is None:
        return f"{label}{change.name} added: {change.after}"
    if change.after is None:
        return f"{label}{change.name} removed: {change.before}"
    return f"{label}{change.name}: {change.before} -> {change.after}"


def _row(row: RowChange, key: tuple[str, ...]) -> str:
    before, after = row.before or {}, row.after or {}
    if row.before is None or row.after is None:
        return f"{'+' if after else '-'} {_pairs((after or before).items())}"
    texts = ((name, _value(before[name]), _value(after[name])) for name in after)
    changes = (f"{name} {_update(old, new)}" for name, old, new in texts if old != new)
    return f"~ {_pairs((name, _part(after, name)) for name in key)}: {', '.join(changes)}"


def _part(values: dict[str, Any] | None, name: str) -> object:
    """Returns a column, or a field of a struct by its name with dots."""
    if values is None or name in values:
        return values and values[name]
    structs = (one for one, value in values.items() if isinstance(value, dict))
    outer = next((one for one in structs if name.startswith(f"{one}.")), None)
    return outer and _part(values[outer], name.removeprefix(f"{outer}."))


def _pairs(values: Iterable[tuple[str, object]]) -> str:
    return ", ".join(f"{name}={_short(_value(value))}" for name, value in values)


def _update(old: str, new: str) -> str:
    if max(len(old), len(new)) > VALUE_CHARS_MAX:
        differing = (at for at, (a, b) in enumerate(zip(old, new, strict=False)) if a != b)
        start = next(differing, min(len(old), len(new))) - CONTEXT_CHARS
        if start > 0:
            old, new = f"...{old[start:]}", f"...{new[start:]}"
    return f"{_short(old)} -> {_short(new)}"


def _short(text: str) -> str:
    return text if len(text) <= VALUE_CHARS_MAX else f"{text[:VALUE_CHARS_MAX]}..."


def _value(value: object) -> str:
    match value:
        case None:
            return "NULL"
        case str():
            return repr(value)
        case bytes():
            return f"0x{value.hex()}"
        case dict():
            return "{" + ", ".join(f"{name}: {_value(one)}" for name, one in value.items()) + "}"
        case tuple():
            return ": ".join(map(_value, value))
        case list():
            return f"[{', '.join(map(_value, value))}]"
    return str(value)


def _inert(line: str) -> str:
    """Escapes line ends and codes for terminals, with which a name could fake other lines."""
    return "".join(one if one.isprintable() else repr(one)[1:-1] for one in line)
