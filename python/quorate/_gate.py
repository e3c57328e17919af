"""Decides whether a branch may be merged. An incomplete diff counts against the branch."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass

from quorate._gate_check import Check, CheckResult, run_check
from quorate.diff import Diff, TableDiff
from quorate.results import MergePlan


@dataclass(frozen=True)
class Gate:
    check: Check | None
    may_empty: Collection[str]
    allow_warnings: bool

    def review(self, diff: Diff, plan: MergePlan) -> CheckResult:
        found = [*diff.problems, *self._to_tables(diff), *self.objections_to_plan(plan)]
        return CheckResult(found) if found or self.check is None else run_check(self.check, diff)

    def _to_tables(self, diff: Diff) -> Iterator[str]:
        for table in diff.tables:
            if table.problem:
                yield f"{table.name}: {table.problem}"
            elif table.name in self.may_empty or _is_spared(table):
                continue
            elif table.rows_after == 0 and table.rows_before:
                yield f"{table.name} loses all its rows"
            else:
                yield f"{table.name} may lose all its rows; if that is right, name it in may_empty"

    def objections_to_plan(self, plan: MergePlan) -> Iterator[str]:
        passing = {None, "remark", "warning"} if self.allow_warnings else {None, "remark"}
        failing = [one for one in plan.changes if one.finding not in passing]
        for one in failing:
            name = ".".join(filter(None, (one.database, one.name)))
            verdict = None if one.rules == "passed" else one.rules
            yield f"{name}: {verdict or f'{one.finding}: {one.conflict or one.note}'}"
        if not failing and not self.allow_warnings:
            yield from plan.warnings


def _is_spared(table: TableDiff) -> bool:
    """Tells whether the diff proves that a table still has a row, or has lost none."""
    if table.kind == "view" or table.has_rows_after:
        return True
    # Such a table is compared with the earlier holder of its name, and not with its own past.
    has_taken_name = table.change == "replaced" and table.renamed_from is not None
    return table.deleted == 0 and not has_taken_name
