"""Branches, tags and restores as methods."""

from datetime import UTC, datetime, timedelta

import pyarrow as pa
import pytest
from quorate import QuorateError
from waiting import SECONDS_MAX


@pytest.fixture
def table(lake, db):
    lake.duckdb.sql(f"CREATE TABLE lake.{db}.t AS SELECT 1::BIGINT AS n")
    return f"{db}.t"


def numbers(state, table):
    return sorted(state.catalog.load_table(table).scan().to_arrow()["n"].to_pylist())


def append(state, table, n):
    state.catalog.load_table(table).append(pa.table({"n": pa.array([n], pa.int64())}))


def test_a_block_publishes_the_writes_of_both_clients_at_its_end(lake, db, table):
    with lake.branch(f"{db}-run", expire_after=timedelta(days=1)) as b:
        b.duckdb.sql(f"INSERT INTO lake.{table} VALUES (2)")
        append(b, table, 3)
        assert (numbers(b, table), numbers(lake, table)) == ([1, 2, 3], [1])
        plan = b.plan_merge()
        assert [(one.name, one.rows_on_branch) for one in plan.changes] == [("t", 3)]
        assert plan.is_clean
        assert str(plan).splitlines()[1].split()[:5] == [table, "change", "1", "3", "passed"]
    assert (numbers(lake, table), b.merged.changed) == ([1, 2, 3], 1)
    assert b.name not in lake.branches()
    lake.sql(b.merged.undo)
    assert numbers(lake, table) == [1]


def test_a_failed_block_keeps_its_branch_until_a_run_replaces_it(lake, db, table):
    with pytest.raises(ZeroDivisionError), lake.branch(db) as b:
        append(b, table, 2)
        raise ZeroDivisionError
    assert (numbers(lake.open_branch(db), table), numbers(lake, table)) == ([1, 2], [1])
    with pytest.raises(QuorateError, match="replace=True") as refusal:
        lake.branch(db)
    assert refusal.value.code == 1007
    with lake.branch(db, replace=True) as b:
        append(b, table, 3)
    assert numbers(lake, table) == [1, 3]


def test_a_look_at_a_branch_publishes_nothing(lake, db, table):
    lake.branch(db).duckdb.sql(f"DELETE FROM lake.{table}")
    with lake.open_branch(db) as b:
        assert b.diff()[table].rows_after == 0
        b.plan_merge()
    assert (numbers(lake, table), b.merged, db in lake.branches()) == ([1], None, True)


def test_a_block_publishes_an_opened_branch_only_with_a_gate_or_a_merge(lake, db, table):
    lake.branch(db)
    with pytest.raises(QuorateError, match="not merged"), lake.open_branch(db) as b:
        append(b, table, 2)
    assert (numbers(b, table), numbers(lake, table)) == ([1, 2], [1])

    with pytest.raises(QuorateError, match="not merged"), lake.open_branch(db) as b:
        b.merge()
        append(b, table, 3)
    assert (numbers(b, table), numbers(lake, table)) == ([1, 2, 3], [1, 2])

    with lake.open_branch(db) as b:
        b.gate()
    assert (numbers(lake, table), db in lake.branches()) == ([1, 2, 3], False)

    lake.branch(db)
    with lake.open_branch(db) as b:
        append(b, table, 4)
        b.merge()
    assert (numbers(lake, table), db in lake.branches()) == ([1, 2, 3, 4], False)


def test_a_second_merge_after_an_undo_fails_and_leaves_the_rows_on_the_branch(lake, db, table):
    b = lake.branch(db)
    append(b, table, 2)
    (restored,) = lake.sql(b.merge().undo)
    with pytest.raises(QuorateError, match="undone") as refusal:
        b.merge()
    assert (refusal.value.code, numbers(b, table), numbers(lake, table)) == (1020, [1, 2], [1])
    lake.sql(restored["Undo"])
    assert (b.merge().changed, numbers(lake, table)) == (0, [1, 2])


def test_a_block_that_drops_its_branch_merges_nothing(lake, db, table):
    with lake.branch(db) as b:
        append(b, table, 2)
        b.drop()
    assert (numbers(lake, table), b.merged) == ([1], None)
    with pytest.raises(QuorateError, match="does not exist"):
        lake.open_branch(db)


def test_an_open_transaction_stops_the_merge(lake, db, table):
    with pytest.raises(QuorateError, match="COMMIT"), lake.branch(db) as b:
        b.duckdb.execute(f"USE lake.{db}; BEGIN; INSERT INTO lake.{table} VALUES (2)")
    b.duckdb.execute("COMMIT")
    assert (b.merge().changed, numbers(lake, table)) == (1, [1, 2])


def test_a_conflict_has_its_code_and_keeps_the_branch(lake, db, table):
    with pytest.raises(QuorateError) as refusal, lake.branch(db) as b:
        append(b, table, 2)
        append(lake, table, 3)
        plan = b.plan_merge()
    assert (refusal.value.code, plan.is_clean) == (1020, False)
    assert plan.changes[0].conflict
    lake.open_branch(db, with_appends=True).merge()
    assert numbers(lake, table) == [1, 2, 3]


def test_a_broken_rule_stops_the_merge(lake, db, table):
    lake.sql(f"ALTER TABLE {table} SET ('rule.rows' = 'n > 0')")
    with pytest.raises(QuorateError) as refusal, lake.branch(db) as b:
        append(b, table, -1)
        assert not b.plan_merge().is_clean
    assert (refusal.value.code, numbers(lake, table)) == (3819, [1])


def test_a_large_merge_ends_within_the_block(quorate_lake):
    lake = quorate_lake
    lake.sql("ALTER CATALOG lake SET ('restore.step-size' = '1')")
    with lake.branch("many") as b:
        b.sql("CREATE DATABASE d")
        for name in "abc":
            b.sql(f"CREATE TABLE d.{name} (n INT)")
    assert (b.merged.changed, len(lake.catalog.list_tables("d"))) == (4, 3)


def test_a_tag_is_read_branched_and_restored(lake, db, table):
    tag = lake.tag(db)
    assert tag in lake.tags() and abs(datetime.now(UTC) - tag.time).total_seconds() < SECONDS_MAX
    append(lake, table, 2)
    assert lake.at(tag).duckdb.sql(f"FROM lake.{table}").fetchall() == [(1,)]
    assert numbers(lake.branch(f"{db}-old", at=db, expire_after="1h"), table) == [1]
    assert [row["RowsThen"] for row in lake.plan_restore(tag, database=db)] == [1]
    assert numbers(lake, table) == [1, 2]
    assert (lake.restore(tag, table=table).changed, numbers(lake, table)) == (1, [1])
    lake.drop_tag(db)
    with pytest.raises(QuorateError) as refusal:
        lake.at(db)
    assert refusal.value.code == 1049


def test_a_moment_can_be_a_time_with_a_zone(quorate_lake):
    lake = quorate_lake
    before = datetime.now(UTC)
    assert lake.diff(before).is_empty
    with pytest.raises(ValueError, match="astimezone"):
        lake.diff(before.replace(tzinfo=None))


def test_quotes_in_names_stay_in_the_names(lake, db):
    odd = "a`b'c\"; --"
    lake.catalog.create_table((db, odd), pa.schema({"n": pa.int64()}))
    tag = lake.tag(db)
    append(lake, (db, odd), 1)
    assert lake.diff(tag)[f"{db}.{odd}"].added == 1
    assert lake.restore(tag, database=db, table=odd).changed == 1
    with pytest.raises(QuorateError):
        lake.drop_tag(f"{db}` ON CATALOG lake -- ")
    assert tag in lake.tags()


@pytest.mark.parametrize(
    "name",
    [
        "feature/abc-1",
        "v1.2.0",
        "0b7e6f0c-3d1a-4c52-9f0e-5a1d2c3b4e5f",
        "shop/scheduled__2026-12-30T00:00:00+00:00",
    ],
)
def test_the_names_that_teams_use_work_in_each_client(lake, table, name):
    with lake.branch(name) as b:
        b.duckdb.sql(f"INSERT INTO lake.{table} VALUES (2)")
        append(b, table, 3)
        assert (numbers(b, table), numbers(lake, table)) == ([1, 2, 3], [1])
        assert lake.open_branch(name).diff()[table].added == 2
    assert numbers(lake, table) == [1, 2, 3] and name not in lake.branches()
