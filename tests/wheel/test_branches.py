"""Branches, tags and restores as methods."""

import os
import subprocess
from datetime import UTC, datetime
from pathlib import Path

import pyarrow as pa
import pytest
import quorate
from pages import BLOCK, FILE
from quorate import QuorateError
from waiting import SECONDS_MAX

GUIDE = Path(__file__).resolve().parents[2] / "docs/use/branches.md"


@pytest.fixture
def table(lake, db):
    lake.duckdb.sql(f"CREATE TABLE lake.{db}.t AS SELECT 1::BIGINT AS n")
    return f"{db}.t"


def numbers(state, table):
    return sorted(state.catalog.load_table(table).scan().to_arrow()["n"].to_pylist())


def append(state, table, n):
    state.catalog.load_table(table).append(pa.table({"n": pa.array([n], pa.int64())}))


def test_a_block_publishes_the_writes_of_both_clients_at_its_end(lake, db, table):
    with lake.branch(f"{db}-run") as b:
        b.duckdb.sql(f"INSERT INTO lake.{table} VALUES (2)")
        append(b, table, 3)
        assert (numbers(b, table), numbers(lake, table)) == ([1, 2, 3], [1])
        plan = b.plan_merge()
        assert [(one.name, one.rows_on_branch) for one in plan.changes] == [("t", 3)]
        assert plan.is_clean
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


def test_a_block_that_drops_its_branch_merges_nothing(lake, db, table):
    with lake.branch(db) as b:
        append(b, table, 2)
        b.drop()
    assert (numbers(lake, table), b.merged) == ([1], None)
    with pytest.raises(QuorateError, match="does not exist"):
        lake.open_branch(db)


def test_an_open_transaction_stops_the_merge(lake, db, table):
    with pytest.raises(QuorateError, match="COMMIT"), lake.branch(db) as b:
        b.duckdb.execute(f"BEGIN; INSERT INTO lake.{table} VALUES (2)")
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


def test_the_diff_of_a_dbt_run_shows_changed_prices_and_an_emptied_table(quorate_lake, tmp_path):
    (tmp_path / "models").mkdir()
    for _, code in BLOCK.findall(GUIDE.read_text("utf-8")):
        if name := FILE.match(code):
            (tmp_path / name[1]).write_text(code.replace("http://127.0.0.1:8181", quorate_lake.uri))
    quorate_lake.duckdb.sql("""CREATE SCHEMA lake.raw; CREATE TABLE lake.raw.orders AS
        FROM (VALUES (1, 'Mon', 'asia', 50, 5), (2, 'Mon', 'europe', 30, 0))
        AS orders (id, day, region, price, discount)""")
    # These are the models of the night before. A second run of dbt would double the test's time.
    quorate_lake.duckdb.sql("""CREATE SCHEMA lake.marts; USE lake.marts;
        CREATE TABLE sales AS SELECT id, day, region, price - discount AS revenue FROM raw.orders;
        CREATE TABLE by_day AS SELECT day, sum(revenue) AS revenue FROM sales GROUP BY day;
        CREATE TABLE by_region AS SELECT region, sum(revenue) AS revenue FROM sales GROUP BY 1""")
    (tmp_path / "models/by_region.sql").write_text("FROM lake.marts.by_region WHERE false")
    dbt = [os.environ["QUORATE_DBT"], "build"]
    there = {"cwd": tmp_path, "env": os.environ | {"DO_NOT_TRACK": "1"}, "timeout": SECONDS_MAX}

    lake = quorate.connect(quorate_lake.console)
    with pytest.raises(SystemExit), lake.branch("nightly") as b:
        b.duckdb.sql("UPDATE lake.raw.orders SET price = price * 100 WHERE id = 2")
        subprocess.run(dbt, check=True, **there)
        diff = b.diff(keys={"raw.orders": "id", "marts.sales": "id", "marts.by_day": "day"})
        if any(table.rows_after == 0 for table in diff.tables):
            raise SystemExit(str(diff))

    assert str(diff).splitlines()[1:] == [
        "table marts.by_day: replaced, 1 -> 1 rows, +1 -1 (1 updated)",
        "  ~ day='Mon': revenue 75 -> 3045",
        "table marts.by_region: replaced, 2 -> 0 rows, +0 -2",
        "  - region='asia', revenue=45",
        "  - region='europe', revenue=30",
        "table marts.sales: changed, 2 -> 2 rows, +1 -1 (1 updated)",
        "  ~ id=2: revenue 30 -> 3000",
        "table raw.orders: changed, 2 -> 2 rows, +1 -1 (1 updated)",
        "  ~ id=2: price 30 -> 3000",
    ]
    assert lake.duckdb.sql("SELECT sum(revenue) FROM lake.marts.by_region").fetchall() == [(75,)]
