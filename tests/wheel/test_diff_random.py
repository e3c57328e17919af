"""The diff agrees with DuckDB's EXCEPT ALL over random histories. SEEDS=n tries more of them."""

import os

import pytest
from histories import begin
from quorate import DiffLimits

SEEDS = int(os.environ.get("SEEDS", "3"))
STEPS = 12


def check(history, diff, copy):
    sides = history.surplus(history.table, copy), history.surplus(copy, history.table)
    wanted = tuple(sorted(map(repr, rows.to_pylist())) for rows in sides)
    assert diff.is_complete, str(diff)
    if history.name not in diff:
        assert wanted == ([], [])
        return
    found = diff[history.name]
    assert (found.added, found.deleted) == tuple(map(len, wanted))
    assert sorted(repr(row.after) for row in found.sample if row.after) == wanted[0]
    assert sorted(repr(row.before) for row in found.sample if row.before) == wanted[1]
    ((rows,),) = history.run(f"SELECT count(*) FROM {history.table}").fetchall()
    may_be_unknown = history.delete_by_value in history.steps and rows > 0
    assert found.rows_after == rows or (may_be_unknown and found.rows_after is None)


@pytest.mark.parametrize("seed", range(SEEDS))
@pytest.mark.costly
def test_the_diff_has_the_rows_of_except_all(lake, db, seed):
    history, is_branch = begin(lake, db, seed)
    options = {
        "limits": DiffLimits(sample=10_000),
        "keys": {history.name: "id"} if seed % 4 else {},
    }
    tags = []
    for number in range(STEPS):
        if number == 0 or not is_branch:
            history.keep_copy(history.table)
            tags.append(None if is_branch else lake.tag(f"{db}-{number}"))
        step = history.random.choice(history.steps)
        print(step.__name__)
        step()
        if number % 2:
            at = history.random.randrange(len(tags))
            diff = history.state.diff(**options) if is_branch else lake.diff(tags[at], **options)
            check(history, diff, history.copies[at])
