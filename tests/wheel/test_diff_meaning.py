"""Readers can get other rows although no data file is new. A diff shows that, or is incomplete."""

import sys

import duckdb
import pyarrow as pa
import pytest
from by_hand import HandTable, HandView, ref
from commits import commit_refused_delete, delete_equal
from quorate import Change, DiffLimits, RowChange


def replaced(before, after):
    return RowChange(before, None), RowChange(None, after)


@pytest.fixture
def prices(lake, db):
    """A table with one adopted file, under the tag `db`."""
    table = HandTable(lake, db, "(price BIGINT, cost BIGINT)")
    table.overwrite({"price": [10], "cost": [-1], "unused": [7]}, "adopted")
    lake.tag(db)
    return table


def test_a_name_mapping_that_swaps_columns_changes_the_rows(lake, db, prices):
    prices.map([{"field-id": 1, "names": ["cost"]}, {"field-id": 2, "names": ["price"]}])
    (found,) = lake.diff(db).tables
    assert found.sample == replaced({"price": 10, "cost": -1}, {"price": -1, "cost": 10})


def test_a_further_name_in_the_mapping_needs_no_look_at_the_rows(lake, db, prices):
    prices.map([{"field-id": 1, "names": ["price", "p"]}, {"field-id": 2, "names": ["cost"]}])
    (found,) = lake.diff(db, limits=DiffLimits(rows=0)).tables
    assert (found.added, found.problem) == (0, None)


def test_a_column_that_is_dropped_and_added_again_has_lost_its_values(lake, db):
    lake.duckdb.sql(f"CREATE TABLE lake.{db}.t AS SELECT 1 AS id, 10 AS price")
    branch = lake.branch(db)
    branch.sql(f"ALTER TABLE {db}.t DROP COLUMN price")
    branch.sql(f"ALTER TABLE {db}.t ADD COLUMN price INT")
    (found,) = branch.diff().tables
    assert found.sample == replaced({"id": 1, "price": 10}, {"id": 1, "price": None})


@pytest.mark.parametrize(
    ("kind", "default", "shown"),
    [
        ("int", 5, 5),
        (
            "timestamptz_ns",
            "2026-01-02T03:04:05.000000001+00:00",
            "2026-01-02 03:04:05.000000001+00",
        ),
    ],
)
def test_a_new_column_with_an_initial_default_changes_all_rows(
    lake, db, prices, kind, default, shown
):
    field = {"id": 3, "name": "new", "type": kind, "required": False, "initial-default": default}
    prices.edit_fields(lambda fields: fields.append(field))
    (found,) = lake.diff(db).tables
    assert [(row.before or row.after)["new"] for row in found.sample] == [None, shown]


def test_a_file_that_was_written_again_makes_the_diff_incomplete(lake, db, prices):
    prices.overwrite({"price": [10, 11], "cost": [-1, -2]}, "adopted")
    (found,) = lake.diff(db).tables
    assert found.added is None and "was written again" in found.problem


@pytest.mark.parametrize("has_column", [False, True])
def test_a_file_that_moves_to_another_partition_differs(lake, db, has_column):
    table = HandTable(lake, db, "(n BIGINT, part BIGINT) PARTITION BY (part)")
    rows = {"n": [1]} | ({"part": [1]} if has_column else {})
    table.overwrite(rows, "hive", [1])
    lake.tag(db)
    table.overwrite(rows, "hive", [2])
    (found,) = lake.diff(db).tables
    if has_column:
        assert "contradict their file's partition" in found.problem
    else:
        assert found.sample == replaced({"n": 1, "part": 1}, {"n": 1, "part": 2})


def test_a_double_agrees_with_its_partition(lake, db):
    lake.tag(db)
    HandTable(lake, db, "(x DOUBLE) PARTITION BY (x)").overwrite({"x": [0.1]}, partition=[0.1])
    assert lake.diff(db)[f"{db}.t"].sample == (RowChange(None, {"x": 0.1}),)


def test_deletes_on_which_engines_disagree_make_the_diff_incomplete(lake, db):
    lake.duckdb.sql(f"CREATE TABLE lake.{db}.t (n INT, a INT, b INT) PARTITIONED BY (a)")
    lake.duckdb.sql(f"INSERT INTO lake.{db}.t SELECT range, 1, 2 FROM range(3)")
    lake.duckdb.sql(f"ALTER TABLE lake.{db}.t SET PARTITIONED BY (b)")
    branch = lake.branch(db)
    with pytest.raises(duckdb.Error, match="another partition spec"):
        branch.duckdb.sql(f"DELETE FROM lake.{db}.t WHERE n > 0")
    commit_refused_delete(branch.catalog.load_table(f"{db}.t"))
    assert "engines disagree" in branch.diff()[f"{db}.t"].problem


def test_a_table_that_takes_the_name_of_another_is_compared_with_that_one(lake, db):
    for name, rows in ("small", 1), ("large", 5):
        lake.duckdb.sql(f"CREATE TABLE lake.{db}.{name} AS FROM range({rows})")
    branch = lake.branch(db)
    branch.sql(f"ALTER TABLE {db}.large RENAME backup")
    branch.sql(f"ALTER TABLE {db}.small RENAME large")
    assert [str(one).splitlines()[0] for one in branch.diff().tables] == [
        f"table {db}.backup: renamed from {db}.large, no row differs",
        f"table {db}.large: replaced by {db}.small, 5 -> 1 rows, +0 -4",
    ]
    # Reviews look for "dropped" or for 0 rows, so the new holder of the name must hide neither.
    branch.sql(f"DROP TABLE {db}.backup")
    assert {(one.name, one.change, one.rows_after) for one in branch.diff().tables} == {
        (f"{db}.large", "dropped", 0),
        (f"{db}.large", "replaced", 1),
    }


def test_the_tags_and_branches_of_a_table_are_compared(lake, db, prices):
    steps = [
        ("tag audit", ref("audit", "tag", 1)),
        ("tag audit", {"action": "remove-snapshot-ref", "ref-name": "audit"}),
        ("branch main", ref("main", "branch", 1) | {"min-snapshots-to-keep": 2}),
    ]
    for number, (name, update) in enumerate(steps):
        tag = lake.tag(f"{db}-{number}")
        prices.update(update)
        assert [one.name for one in lake.diff(tag)[f"{db}.t"].definition] == [name]


def test_the_pins_and_fences_of_the_catalog_are_no_difference(lake, db, prices):
    prices.overwrite({"price": [11]})
    tag = lake.tag(f"{db}-pinned")
    prices.update(ref("main", "branch", 1))
    prices.update({"action": "remove-snapshots", "snapshot-ids": [2]})
    assert len(prices.metadata()["refs"]) == 2
    assert lake.diff(tag)[f"{db}.t"].definition == ()
    path = f"{prices.metadata()['location']}/statistics"
    file = {"snapshot-id": 1, "statistics-path": path, "file-size-in-bytes": 9}
    statistics = {"action": "set-partition-statistics", "partition-statistics": file}
    prices.update(statistics, ref("audit", "tag", 1))
    branch = lake.branch(f"{db}-b")
    branch.sql(f"ALTER TABLE {db}.t SET ('owner' = 'sales')")
    assert branch.diff()[f"{db}.t"].definition == ()


def test_the_same_query_of_a_view_differs_in_another_namespace(lake, db):
    view = HandView(lake, db, "SELECT * FROM u")
    lake.tag(db)
    view.edit(lambda version: version.update({"default-namespace": ["b"]}))
    assert lake.diff(db)[view.name].definition == (Change("default-namespace", '["a"]', '["b"]'),)


@pytest.mark.parametrize("by_value", [False, True])
def test_an_emptied_table_has_0_rows_also_after_earlier_deletes(lake, db, by_value):
    lake.duckdb.sql(f"CREATE TABLE lake.{db}.t (n INT) PARTITIONED BY (n)")
    lake.duckdb.sql(f"INSERT INTO lake.{db}.t VALUES (1), (2)")
    if by_value:
        delete_equal(lake.catalog.load_table(f"{db}.t"), [{"n": 1}], partition=[1])
    else:
        lake.duckdb.sql(f"DELETE FROM lake.{db}.t WHERE n = 1")
    branch = lake.branch(db)
    branch.duckdb.sql(f"DELETE FROM lake.{db}.t WHERE n = 2")
    (found,) = branch.diff().tables
    assert (found.rows_before, found.rows_after) == (1, 0)


def test_updates_count_although_the_key_is_not_unique(lake, db):
    rows = pa.table({"id": [1, 1, 1], "price": [5, 5, 5]})
    table = lake.catalog.create_table(f"{db}.t", rows.schema)
    table.append(rows)
    lake.tag(db)
    table.overwrite(pa.table({"id": [1, 1], "price": [6, 7]}))
    assert str(lake.diff(db, keys={f"{db}.t": "id"})).splitlines()[1:] == [
        f"table {db}.t: changed, 3 -> 2 rows, +2 -3 (2 updated)",
        "  ~ id=1: price 5 -> 6",
        "  ~ id=1: price 5 -> 7",
        "  - id=1, price=5",
        "  note: the key is not unique: 1 of its values pair rows by chance",
    ]


def test_a_denied_read_names_the_package_for_remote_signing(lake, db, prices, monkeypatch):
    def deny(*_):
        raise OSError("AWS Error ACCESS_DENIED during HeadObject operation")

    prices.overwrite({"price": [11]})
    monkeypatch.setitem(sys.modules, "s3fs", None)
    monkeypatch.setattr("pyiceberg.io.pyarrow.PyArrowFile.open", deny)
    assert "install s3fs" in lake.diff(db)[prices.name].problem


def test_only_a_merge_hands_the_rules_of_a_replaced_table_on(lake, db, prices):
    lake.sql(f"ALTER TABLE {db}.t SET ('rule.rows' = 'price > 0')")
    tag = lake.tag(f"{db}-ruled")
    prices.drop()
    HandTable(lake, db, "(price BIGINT, cost BIGINT)")
    assert lake.diff(tag)[prices.name].properties == (Change("rule.rows", "price > 0", None),)


def test_the_time_of_a_tag_names_the_state_of_the_tag(quorate_lake):
    lake = quorate_lake
    for name in "abc":
        lake.sql(f"CREATE DATABASE {name}")
        lake.tag(name)
    later = [lake.diff(tag.time).created_databases for tag in lake.tags()]
    assert later == [("b", "c"), ("c",), ()]


def test_global_variables_change_no_answer_of_the_package(quorate_lake):
    lake = quorate_lake
    lake.sql("CREATE DATABASE d")
    tags = [lake.tag(name) for name in "xy"]
    lake.sql("SET GLOBAL sql_select_limit = 1")
    lake.sql("SET GLOBAL time_zone = 'America/New_York'")
    branch = lake.branch("b")
    for name in "abc":
        branch.sql(f"CREATE TABLE d.{name} (n INT)")
    assert (len(branch.diff().tables), len(branch.plan_merge().changes)) == (3, 3)
    assert lake.tags() == tags
