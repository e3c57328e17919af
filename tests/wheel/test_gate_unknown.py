"""A number that the diff does not know lets no branch through the gate."""

import pytest
from commits import delete_equal
from quorate import Diff, GateFailed, MergePlan, TableDiff
from quorate._gate import Gate

UPSERT = {"added": 1, "deleted": 1, "has_rows_after": True}


def objections(check=None, may_empty=(), change="changed", **numbers):
    diff = Diff("a", "b", (TableDiff("d.t", "table", change, **numbers),))
    return "; ".join(Gate(check, may_empty, False).review(diff, MergePlan((), ())).objections)


@pytest.mark.parametrize(
    "numbers",
    [
        {},
        {"added": 0, "deleted": 1},
        {"rows_before": 1},
        {"rows_after": 0},
        # These numbers are those of the name. They do not tell which rows d.u had.
        {"change": "replaced", "renamed_from": "d.u", "deleted": 0, "rows_after": 0},
    ],
)
def test_a_table_that_may_have_lost_all_rows_needs_permission(numbers):
    assert "may_empty" in objections(**numbers)
    assert not objections(may_empty=["d.t"], **numbers)


@pytest.mark.parametrize(
    ("check", "cure"),
    [
        (lambda diff: not diff["d.t"].updated, "keys"),
        (lambda diff: diff["d.t"].updated < 5, "keys"),
        (lambda diff: diff["d.t"].rows_after != 0, "compact"),
        (lambda diff: not diff.to_dict()["tables"][0]["rows_before"], "compact"),
    ],
)
def test_a_check_that_reads_an_unknown_number_fails(check, cure):
    assert cure in objections(check, **UPSERT)


def test_a_check_needs_only_the_numbers_that_it_reads():
    assert not objections(lambda diff: "+1 -1" in str(diff), **UPSERT)
    assert not objections(lambda diff: not diff["d.t"].updated, added=1, deleted=0)
    with pytest.raises(KeyError):
        objections(lambda diff: diff["d.other"], added=1, deleted=0)


def test_a_table_with_equality_deletes_passes_while_it_has_a_row(lake, db):
    name = f"{db}.t"

    def delete(state, *ids):
        for id in ids:
            delete_equal(state.catalog.load_table(name), [{"id": id}], partition=[id // 10])

    lake.duckdb.sql(f"CREATE TABLE lake.{name} (id INT, p INT) PARTITIONED BY (p)")
    lake.duckdb.sql(f"INSERT INTO lake.{name} VALUES (1, 0), (2, 0), (11, 1), (12, 1), (13, 1)")
    delete(lake, 1, 11)
    branch = lake.branch(db)
    delete(branch, 12)
    assert branch.diff()[name].rows_after is None
    branch.gate()
    branch.duckdb.sql(f"INSERT INTO lake.{name} VALUES (14, 1)")
    branch.gate(lambda diff: diff[name].added == 1)
    delete(branch, 2, 13, 14)
    with pytest.raises(GateFailed, match="loses all its rows"):
        branch.gate()
