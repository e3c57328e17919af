"""Both diffs and the dry run of the merge give the answers of `diff_cases.py`."""

import json
import os
import subprocess
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from by_hand import HandMade, HandTable
from diff_cases import CASES, Answer
from quorate import Connection, DiffLimits, MergePlan
from waiting import SECONDS_MAX

PRINT_DIFFS = Path(__file__).resolve().parents[2] / "host/console/tests/print-diffs.js"
DATABASES = {name: f"case{at}" for at, name in enumerate(CASES)}
# Python leaves out a table in which nothing differs.
EQUAL = {"problem": None, "rows": [0, 0], "parts": [], "updates": [], "pairs": 0}
Answers = dict[str, Answer | None]


@pytest.fixture(scope="module")
def answers(lake: Connection) -> Answers:
    """Runs the first half of all cases in main, and the second half on the branch `after`."""
    state, made, begun = lake, [], {}

    def make(db: str, definition: str, kind: type = HandTable, **options: int) -> HandMade:
        made.append(kind(state, db, definition, **options))
        return made[-1]

    for name, db in DATABASES.items():
        lake.sql(f"CREATE DATABASE {db}")
        begun[name] = CASES[name](partial(make, db))
        next(begun[name])
    lake.tag("before")
    state = lake.branch("after")
    for one in made:
        one.use(state)
    return {name: next(steps) for name, steps in begun.items()}


@pytest.fixture(scope="module")
def python(lake: Connection, answers: Answers) -> dict[str, Any]:
    keys = {f"{db}.t": "id" for db in DATABASES.values()}
    return {
        one.name: {
            "problem": one.problem,
            "rows": [one.added, one.deleted],
            "pairs": one.updated,
            "parts": [part.name for part in one.columns + one.definition + one.properties],
            "updates": [(row.before, row.after) for row in one.sample if row.before and row.after],
        }
        for one in lake.open_branch("after")
        .diff(keys=keys, limits=DiffLimits(tables=len(keys)))
        .tables
    }


@pytest.fixture(scope="module")
def console(lake: Connection, answers: Answers) -> dict[str, Any]:
    command = [os.environ["QUORATE_NODE"], PRINT_DIFFS, lake.console, "lake@before", "lake@after"]
    return json.loads(subprocess.check_output(command, timeout=SECONDS_MAX))


@pytest.mark.parametrize("name", CASES)
@pytest.mark.parametrize("diff", ["python", "console"])
def test_case(request: pytest.FixtureRequest, answers: Answers, diff: str, name: str) -> None:
    found, wanted = request.getfixturevalue(diff).get(f"{DATABASES[name]}.t", EQUAL), answers[name]
    if diff in wanted.incomplete:
        assert found["problem"] and found["rows"] == [None, None]
        return
    assert (found["problem"], *found["rows"]) == (None, *wanted.rows)
    assert wanted.parts is None or found["parts"] == list(wanted.parts)
    assert (found["pairs"] or 0) == (wanted.pairs or len(wanted.updates))
    updates = {
        (int(old["id"]), column)
        for old, new in found["updates"]
        for column in old
        if repr(old[column]) != repr(new[column])
    }
    assert updates == {(id, one) for id, columns in wanted.updates.items() for one in columns}


@pytest.fixture(scope="module")
def plan(lake: Connection, answers: Answers) -> MergePlan:
    return lake.open_branch("after").plan_merge()


@pytest.mark.parametrize("name", CASES)
def test_the_dry_run_has_the_objects_of_the_diff(
    plan: MergePlan, python: dict[str, Any], answers: Answers, name: str
) -> None:
    db = DATABASES[name]
    planned = next((one for one in plan.changes if one.database == db), None)
    if f"{db}.t" in python:
        # A warning names the properties that no merge carries.
        assert planned or any(f"{db}.t: a merge does not change" in it for it in plan.warnings)
    else:
        assert (planned and planned.details) == answers[name].unseen
