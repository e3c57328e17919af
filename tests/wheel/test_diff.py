"""The diff of a branch, and that between two moments."""

import json
from pathlib import Path

import pyarrow as pa
import pytest
from commits import delete_equal
from pyiceberg.manifest import FileFormat
from pyiceberg.schema import Schema
from pyiceberg.types import LongType, NestedField, StringType, StructType
from quorate import Change, DiffLimits, RowChange


def numbers(table):
    return table.added, table.deleted, table.updated


def data_files(table):
    return [Path(task.file.file_path.removeprefix("file://")) for task in table.scan().plan_files()]


def test_a_branch_shows_its_own_changes_and_not_those_of_the_lake(lake, db):
    for name in "both", "theirs", "ours":
        lake.duckdb.sql(f"CREATE TABLE lake.{db}.{name} AS SELECT 1 AS n")
    branch = lake.branch(db)
    assert str(branch.diff()).endswith(f"-> lake@{db}: no differences")
    for state, name, n in (lake, "both", 2), (lake, "theirs", 3), (branch, "both", 4):
        state.duckdb.sql(f"INSERT INTO lake.{db}.{name} VALUES ({n})")
    branch.duckdb.sql(f"INSERT INTO lake.{db}.ours VALUES (5)")
    assert [(one.name, one.sample, one.changed_in_lake) for one in branch.diff().tables] == [
        (f"{db}.both", (RowChange(None, {"n": 4}),), True),
        (f"{db}.ours", (RowChange(None, {"n": 5}),), False),
    ]


def test_tables_and_databases_come_go_and_change_their_names(lake, db):
    for name in "dropped", "old_name", "swapped":
        lake.duckdb.sql(f"CREATE TABLE lake.{db}.{name} AS SELECT 1 AS n")
    tag = lake.tag(db)
    lake.sql(f"DROP TABLE {db}.dropped")
    lake.sql(f"ALTER TABLE {db}.old_name RENAME new_name")
    lake.sql(f"ALTER TABLE {db}.swapped RENAME backup")
    lake.duckdb.sql(f"CREATE TABLE lake.{db}.swapped AS FROM (VALUES (1), (2)) AS rows (n)")
    for namespace in (db, "inner"), (f"{db}x.dot",):
        lake.catalog.create_namespace(namespace)
        rows = pa.table({"n": [7]})
        lake.catalog.create_table((*namespace, "new"), rows.schema).append(rows)
    diff = lake.diff(tag)
    assert [(t.name, t.change, t.renamed_from, t.added, t.deleted) for t in diff.tables] == [
        (f"{db}.backup", "renamed", f"{db}.swapped", 0, 0),
        (f"{db}.dropped", "dropped", None, 0, 1),
        (f"{db}.inner.new", "created", None, 1, 0),
        (f"{db}.new_name", "renamed", f"{db}.old_name", 0, 0),
        (f"{db}.swapped", "replaced", None, 1, 0),
        (f"{db}x.dot.new", "created", None, 1, 0),
    ]
    assert diff.created_databases == (f"{db}.inner", f"{db}x.dot")
    assert lake.diff(lake.tag(f"{db}-later"), tag).dropped_databases == diff.created_databases


def test_changes_of_the_definition_are_listed_and_change_no_row(lake, db):
    rows = pa.table({"n": pa.array([1], pa.int32()), "old": ["a"], "gone": [1], "s": [{"x": 1}]})
    table = lake.catalog.create_table(f"{db}.t", rows.schema, properties={"owner": "sales"})
    table.append(rows)
    tag = lake.tag(db)
    with table.update_schema() as change:
        change.update_column("n", LongType()).rename_column("old", "new").delete_column("gone")
        change.add_column(("s", "y"), StringType()).move_first("s")
    table.update_spec().add_identity("n").commit()
    table.transaction().set_properties(owner="finance").commit_transaction()
    table.overwrite(table.scan().to_arrow())
    (found,) = lake.diff(tag).tables
    assert found.columns == (
        Change("gone", "long", None),
        Change("s.y", None, "string"),
        Change("n", "int", "long"),
        Change("new", "old string", "new string"),
    )
    assert found.definition == (
        Change("partitioning", None, "identity(n)"),
        Change("order of columns", "n, new, s", "s, n, new"),
    )
    assert found.properties == (Change("owner", "sales", "finance"),)
    assert (numbers(found), found.problem) == ((0, 0, None), None)
    assert numbers(lake.diff(lake.tag(f"{db}-later"), tag)[f"{db}.t"]) == (1, 1, None)


def test_a_replaced_table_is_compared_by_the_names_of_its_columns(lake, db):
    old = "FROM (VALUES (1, 1.50, 7, 'x'), (2, 2.50, 8, 'y')) AS rows (id, price, code, gone)"
    lake.duckdb.sql(f"CREATE TABLE lake.{db}.t AS {old}")
    tag = lake.tag(db)
    lake.sql(f"DROP TABLE {db}.t")
    new = "FROM (VALUES (NULL::INT, '7', 1.5::DOUBLE, 1), (NULL, '8', 2.75, 2))"
    lake.duckdb.sql(f"CREATE TABLE lake.{db}.t AS {new} AS rows (fresh, code, price, id)")
    assert str(lake.diff(tag, keys={f"{db}.t": ["id"]})[f"{db}.t"]).splitlines() == [
        f"table {db}.t: replaced, 2 -> 2 rows, +1 -1 (1 updated)",
        "  column gone removed: string",
        "  column fresh added: int",
        "  column code: int -> string",
        "  column price: decimal(3, 2) -> double",
        "  order of columns: id, price, code -> code, price, id",
        "  ~ id=2: price 2.5 -> 2.75",
        "  note: column code is compared as VARCHAR",
        "  note: column price is compared as DOUBLE",
    ]


def test_the_primary_key_pairs_rows_and_the_sample_has_each_kind(lake, db):
    key = StructType(NestedField(3, "id", LongType(), required=True))
    fields = NestedField(1, "k", key, required=True), NestedField(2, "word", StringType())
    table = lake.catalog.create_table(f"{db}.t", Schema(*fields, identifier_field_ids=[3]))

    def arrow(words):
        rows = [{"k": {"id": id}, "word": word} for id, word in words.items()]
        return pa.Table.from_pylist(rows, table.schema().as_arrow())

    table.append(arrow({1: "same", 2: "x" * 80 + "old", 3: "old", 4: "old", 5: "gone"}))
    tag = lake.tag(db)
    table.overwrite(arrow({1: "same", 2: "x" * 80 + "new", 3: "new", 4: "new", 6: "line\nend"}))
    found = lake.diff(tag, limits=DiffLimits(sample=3))[f"{db}.t"]
    assert str(found).splitlines() == [
        f"table {db}.t: changed, 5 -> 5 rows, +4 -4 (3 updated)",
        f"  ~ k.id=2: word ...{'x' * 15}old' -> ...{'x' * 15}new'",
        "  - k={id: 5}, word='gone'",
        "  + k={id: 6}, word='line\\nend'",
        "  ... 2 more not shown",
    ]
    with pytest.raises(ValueError, match="no column 'id'"):
        lake.diff(tag, keys={f"{db}.t": "id"})
    with pytest.raises(ValueError, match="'t' is no table"):
        lake.diff(tag, keys={"t": "word"})


def test_json_has_each_kind_of_value(lake, db):
    tag = lake.tag(db)
    lake.duckdb.sql(f"""CREATE TABLE lake.{db}.t AS SELECT 1.10 AS exact, 'nan'::DOUBLE AS nan,
        '\\xff'::BLOB AS bytes, DATE '2026-01-02' AS day, DATE '12026-01-02' AS far,
        [{{'a b': NULL::INT}}] AS list, map {{'k': 1}} AS map""")
    (table,) = json.loads(lake.diff(tag).to_json())["tables"]
    row = {"exact": "1.10", "nan": "NaN", "bytes": "ff", "day": "2026-01-02", "far": "12026-01-02"}
    row |= {"list": [{"a b": None}], "map": [["k", 1]]}
    assert table["sample"] == [{"before": None, "after": row}]
    assert (table["change"], table["added"], table["rows_not_shown"]) == ("created", 1, 0)


def test_a_compaction_is_no_difference_but_a_view_is(quorate_sample):
    lake = quorate_sample
    lake.duckdb.sql("DELETE FROM lake.shop.orders WHERE order_id % 1000 = 0")
    tag, files = lake.tag("small"), data_files(lake.catalog.load_table("shop.orders"))
    lake.sql("ALTER TABLE shop.orders EXECUTE rewrite_data_files()")
    assert not set(files) & set(data_files(lake.catalog.load_table("shop.orders")))
    assert lake.diff(tag).tables == ()
    lake.sql("DROP VIEW shop.revenue_by_region")
    (view,) = lake.diff(lake.tag("later"), tag).tables
    assert (view.kind, view.change, view.added) == ("view", "created", None)
    assert "SELECT" in view.definition[0].after


def test_files_that_both_sides_share_are_not_read(lake, db):
    lake.duckdb.sql(f"CREATE TABLE lake.{db}.t AS SELECT 1 AS n")
    (shared,) = data_files(lake.catalog.load_table(f"{db}.t"))
    lake.duckdb.sql(f"INSERT INTO lake.{db}.t VALUES (2), (3)")
    tag = lake.tag(db)
    lake.duckdb.sql(f"UPDATE lake.{db}.t SET n = 4 WHERE n = 3")
    shared.unlink()
    found = lake.diff(tag)[f"{db}.t"]
    assert found.sample == (RowChange({"n": 3}, None), RowChange(None, {"n": 4}))


@pytest.mark.parametrize("limit", ["tables", "files", "bytes", "rows", "listed_files"])
def test_beyond_a_limit_there_is_a_reason_and_no_number(lake, db, limit):
    lake.duckdb.sql(f"CREATE TABLE lake.{db}.t AS SELECT 1 AS n")
    tag = lake.tag(db)
    lake.catalog.load_table(f"{db}.t").overwrite(pa.table({"n": pa.array([2], pa.int32())}))
    diff = lake.diff(tag, limits=DiffLimits(**{limit: 0}))
    assert numbers(diff[f"{db}.t"]) == (None, None, None)
    assert f"raise the limit {limit}" in diff[f"{db}.t"].problem
    assert "incomplete" in str(diff) and not diff.is_empty


def test_appended_rows_are_counted_beyond_the_limit_of_rows(lake, db):
    tag = lake.tag(db)
    lake.duckdb.sql(f"CREATE TABLE lake.{db}.t AS FROM range(100000)")
    found = lake.diff(tag, limits=DiffLimits(rows=10))[f"{db}.t"]
    assert (found.added, len(found.sample), found.rows_not_shown) == (100000, 10, 99990)


def test_deletes_count_in_each_batch_of_a_large_file(lake, db):
    lake.duckdb.sql(f"CREATE TABLE lake.{db}.t AS SELECT range AS n FROM range(100000)")
    tag = lake.tag(db)
    lake.duckdb.sql(f"DELETE FROM lake.{db}.t WHERE n IN (32767, 32768)")
    delete_equal(lake.catalog.load_table(f"{db}.t"), [{"n": 99999}])
    assert [row.before["n"] for row in lake.diff(tag)[f"{db}.t"].sample] == [32767, 32768, 99999]


def test_equality_deletes_hit_only_earlier_rows_of_their_partition(lake, db):
    rows = pa.table({"part": ["a", "a", "a", "b"], "s": [{"id": 1}, {"id": 2}, None, {"id": 1}]})
    table = lake.catalog.create_table(f"{db}.t", rows.schema)
    table.update_spec().add_identity("part").commit()
    table.append(rows)
    tag = lake.tag(db)
    delete_equal(table, [], columns=["part"], partition=["b"])
    delete_equal(table, [{"s": {"id": 1}}, {"s": None}], columns=["s.id"], partition=["a"])
    assert [row.before["s"] for row in lake.diff(tag)[f"{db}.t"].sample] == [{"id": 1}, None]
    table.append(rows.slice(0, 1))
    assert lake.diff(tag)[f"{db}.t"].sample == (RowChange({"part": "a", "s": None}, None),)
    table.update_schema().delete_column("s").commit()
    assert numbers(lake.diff(tag)[f"{db}.t"]) == (0, 1, None)


def test_a_delete_file_that_cannot_be_read_gives_no_number(lake, db):
    lake.duckdb.sql(f"CREATE TABLE lake.{db}.t AS SELECT 1 AS n")
    tag = lake.tag(db)
    delete_equal(lake.catalog.load_table(f"{db}.t"), [{"n": 1}], file_format=FileFormat.AVRO)
    found = lake.diff(tag)[f"{db}.t"]
    assert numbers(found) == (None, None, None) and "AVRO" in found.problem
