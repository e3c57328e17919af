"""The wheel's compactor. DuckDB judges the rows, because the compactor reads with PyIceberg."""

import json
from pathlib import Path
from unittest import mock

import requests
from clients import URIS, Case, duck, rows
from pyiceberg.manifest import DataFile, DataFileContent, FileFormat
from pyiceberg.typedef import Record
from pyiceberg.types import DoubleType, LongType
from quorate._compact.pipe import LostRace, Refused
from quorate._compact.table import compact
from tools import SqlError, becomes_true, sql


class Tables(Case):
    def setUp(self):
        super().setUp()
        self.duck = duck(0).execute(f"USE lake.{self.space}")

    def load(self, table="t"):
        return self.lakes[0].load_table(self.name(table))

    def read(self, table="t"):
        return sorted(self.duck.sql(f"SELECT to_json(r)::TEXT FROM {table} r").fetchall())

    def small_files(self, table="t", **options):
        created = self.create(table, 1, 2, **options)
        created.append(rows(3, 4))
        return created

    def totals(self):
        summary = self.load().current_snapshot().summary
        names = ("data-files", "records", "delete-files", "position-deletes")
        return [int(summary[f"total-{name}"]) for name in names]


class Worker(Tables):
    """The worker of the frontend runs the script."""

    def test_execute(self):
        self.small_files()
        self.duck.sql("DELETE FROM t WHERE id = 3")
        table = self.load()
        head = table.current_snapshot().snapshot_id
        table.manage_snapshots().create_branch(head, "main", min_snapshots_to_keep=9).commit()
        execute = f"ALTER TABLE lake.{self.name('t')} EXECUTE rewrite_data_files()"
        [task] = sql(execute)
        self.assertEqual((task["Files"], task["Message"]), ("2", "compacted 2 files into 1"))
        self.assertEqual((self.ids("t"), self.totals()), ([1, 2, 4], [1, 3, 0, 0]))
        self.assertRaisesRegex(SqlError, "does not take where", sql, f"{execute} WHERE id = 1")
        self.assertEqual(self.load().refs()["main"].min_snapshots_to_keep, 9)

    def test_a_scheduled_task_leaves_a_refused_table_alone_without_a_failure(self):
        self.small_files("old", properties={"format-version": "1"})
        due = "'maintenance' = 'on', 'maintenance.min-small-files' = '2'"
        sql(f"ALTER TABLE lake.{self.name('old')} SET ({due})")
        ended = """SELECT * FROM quorate.maintenance
            WHERE Kind = 'merge' AND `Table` = 'old' AND State IN ('DONE', 'FAILED')"""
        self.assertTrue(becomes_true(lambda: sql(ended)))
        [task] = sql(ended)
        self.assertEqual((task["State"], task["Failures"]), ("DONE", "0"))
        self.assertIn("format version 1", task["Message"])


class Played:
    """Plays the worker, and lets a writer go first at the first commit."""

    def __init__(self, url, writer, arguments):
        self.url, self.writers, self.arguments = url, [writer] if writer else [], arguments

    def ask(self, request, *contents):
        match request:
            case "arguments":
                return json.dumps(self.arguments)
            case "metadata":
                return json.dumps(requests.get(self.url).json()["metadata"])
            case {"read": path}:
                return Path(path.removeprefix("file:")).read_bytes()
            case {"create": path}:
                file = Path(path.removeprefix("file:"))
                file.parent.mkdir(parents=True, exist_ok=True)
                with file.open("xb") as out:
                    out.write(*contents)
            case {"commit": commit}:
                if self.writers:
                    self.writers.pop()()
                answer = requests.post(self.url, json=json.loads(commit))
                assert answer.status_code in (200, 409), answer.text
                return json.dumps(answer.ok)


class Kinds(Tables):
    """The compactor runs in this process."""

    def compact(self, table="t", writer=None, **arguments):
        url = f"{URIS[0]}/v1/lake/namespaces/{self.space}/tables/{table}"
        return compact(Played(url, writer, arguments))["message"]

    def assert_keeps_rows(self, message, table="t", **arguments):
        before = self.read(table)
        self.assertEqual(self.compact(table, **arguments), message)
        self.assertEqual(self.read(table), before)

    def test_values_of_all_types_stay(self):
        values = """true a, 'nan'::FLOAT b, -0.0::DOUBLE c, 1.25::DECIMAL(9, 2) d, uuid() e,
            1.5::DECIMAL(38, 9) f, DATE '1500-01-01' g, TIME '01:02:03.000004' h, now() i,
            TIMESTAMP '1969-12-31 23:59:59.999999' j, 'é' "k k", '\\xFF'::BLOB l, [1, NULL] m,
            []::INT[] n, MAP {'a': 1, 'b': NULL} o, {'x': NULL::INT, 'y': {'z': ['a']}} p"""
        self.duck.sql(f"CREATE TABLE t AS SELECT 1 id, {values}")
        mixed = f"SELECT range id, {values} FROM range(2, 4) UNION ALL BY NAME SELECT 4 id"
        self.duck.sql(f"INSERT INTO t {mixed}; DELETE FROM t WHERE id = 2")
        self.assert_keeps_rows("compacted 2 files into 1")
        self.assert_keeps_rows("nothing to compact")
        self.assert_keeps_rows("compacted 1 file into 1", rewrite_all=True)

    def test_partitions_keep_their_values(self):
        values = """SELECT true a, DATE '1969-01-01' b, 7 c, 8::BIGINT d, 'a/é %' e,
            TIMESTAMP '1969-12-31 23:59:59.5' f, TIMESTAMPTZ '2020-01-01 00:00:00+02' g,
            f AS h, d AS i, e AS j"""
        data = self.duck.sql(f"SET TimeZone = 'UTC'; {values} UNION ALL BY NAME SELECT 1 c")
        data = data.to_arrow_table()
        table = self.lakes[0].create_table(self.name("t"), data.schema)
        with table.update_spec() as spec:
            for column in "abcdefg":
                spec.add_identity(column)
            spec.add_field("h", "day").add_field("i", "bucket[4]").add_field("j", "truncate[2]")
        table.append(data)
        table.append(data)
        before = {task.file.partition for task in table.scan().plan_files()}
        self.assert_keeps_rows("compacted 4 files into 2")
        self.assertEqual({task.file.partition for task in self.load().scan().plan_files()}, before)

    def test_old_files_get_the_new_columns_and_partitions(self):
        self.duck.sql("CREATE TABLE t AS SELECT 1 id, 1.5::FLOAT a, 'old' b, {'x': 1, 'y': 2} s")
        self.duck.sql("INSERT INTO t FROM t")
        with self.load().update_schema() as schema:
            schema.update_column("id", LongType()).update_column("a", DoubleType())
            schema.delete_column("b").rename_column("s.x", "z")
        self.load().update_schema().add_column("b", LongType()).rename_column("a", "c").commit()
        self.load().update_spec().add_identity("id").commit()
        self.assert_keeps_rows("compacted 2 files into 1")
        self.assertEqual([one.file.partition[0] for one in self.load().scan().plan_files()], [1])

    def test_branches_and_old_files_stay_and_properties_run_no_code(self):
        table = self.small_files()
        head = table.current_snapshot().snapshot_id
        table.manage_snapshots().create_branch(head, "side").commit()
        folder = Path(table.location().removeprefix("file://"))
        before = set(folder.rglob("*"))
        # A table can have such a property only if its catalog gives it.
        for name in ["py-io-impl", "write.py-location-provider.impl"]:
            sql(f"ALTER CATALOG lake SET ('table-default.{name}' = 'no.Code')")
            self.addCleanup(sql, f"ALTER CATALOG lake SET ('table-default.{name}' = '')")
            sql(f"ALTER TABLE lake.{self.name('t')} SET ('{name}' = 'no.Code')")
        self.assert_keeps_rows("compacted 2 files into 1")
        self.assertLess(before, set(folder.rglob("*")))
        url = f"{URIS[0]}/v1/lake/namespaces/{self.space}/tables/t"
        self.assertEqual(requests.get(url).json()["metadata"]["refs"]["side"]["snapshot-id"], head)

    def test_rows_and_deletes_in_other_files_may_come_meanwhile(self):
        self.small_files()
        self.duck.sql("DELETE FROM t WHERE id = 1")
        writes = "INSERT INTO t VALUES (5, 0), (6, 0); DELETE FROM t WHERE id = 5"
        self.compact(writer=lambda: self.duck.sql(writes))
        self.assertEqual((self.ids("t"), self.totals()), ([2, 3, 4, 6], [2, 5, 1, 1]))

    def test_appends_and_other_branches_cost_no_second_look_at_all_manifests(self):
        self.small_files()
        self.duck.sql("DELETE FROM t WHERE id = 1")
        self.load().manage_snapshots().create_branch(
            self.load().metadata.current_snapshot_id, "side"
        ).commit()
        with mock.patch("quorate._compact.table.COMMITS_MAX", 1):
            self.compact(writer=lambda: self.load().append(rows(5)))
            self.assertEqual((self.ids("t"), self.totals()), ([2, 3, 4, 5], [2, 4, 0, 0]))
            self.compact(writer=lambda: self.load().append(rows(6), branch="side"))
        self.assertEqual((self.ids("t"), self.totals()), ([2, 3, 4, 5], [1, 4, 0, 0]))
        self.duck.sql("DELETE FROM t WHERE id = 3")
        self.assertEqual((self.ids("t"), len(self.read())), ([2, 4, 5], 3))

    def test_a_codec_without_levels_ignores_the_level(self):
        codec = {"write.parquet.compression-codec": "snappy"}
        self.small_files(properties=codec)
        sql(f"ALTER TABLE lake.{self.name('t')} SET ('write.parquet.compression-level' = '3')")
        self.assert_keeps_rows("compacted 2 files into 1")

    def test_a_manifest_keeps_the_deletes_of_files_that_stay(self):
        self.create("t", *range(1000)).append(rows(-1, -2))
        self.duck.sql("DELETE FROM t WHERE id IN (-1, 7)")
        with mock.patch("quorate._compact.table.GROUP_BYTES_MAX", 2000):
            self.assert_keeps_rows("compacted 1 file into 1")
        self.assertEqual((len(self.ids("t")), self.totals()), (1000, [2, 1001, 1, 1]))

    def test_a_change_of_the_rows_that_were_read_wins(self):
        def roll_back():
            table = self.load("c")
            parent = table.current_snapshot().parent_snapshot_id
            table.manage_snapshots().rollback_to_snapshot(parent).commit()

        for name, writer, left in (
            ("a", lambda: self.duck.sql("DELETE FROM a WHERE id = 3"), [2, 4]),
            ("b", lambda: self.load("b").delete("id = 3"), [2, 4]),
            ("c", roll_back, [1, 2, 3, 4]),
        ):
            self.small_files(name)
            self.duck.sql(f"DELETE FROM {name} WHERE id = 1")
            self.assertRaises(LostRace, self.compact, name, writer)
            self.assertEqual(self.ids(name), left)

    def test_other_tables_are_refused_with_the_reason(self):
        for name, definition, reason in (
            ("a", "(id INT) PROPERTIES ('format-version' = '1')", "format version 1"),
            ("b", "(id INT) PROPERTIES ('format-version' = '3')", "format version 3"),
            ("c", "(items ARRAY<STRUCT<x INT>>)", "items is a list or map of nested values"),
            ("d", "(id INT, x DECIMAL(9, 2)) PARTITION BY (x)", "x has the type decimal"),
        ):
            sql(f"CREATE TABLE lake.{self.name(name)} {definition}")
            self.assertRaisesRegex(Refused, reason, self.compact, name)
        for name, content, format, reason in (
            ("e", DataFileContent.EQUALITY_DELETES, FileFormat.PARQUET, "equality deletes"),
            ("f", DataFileContent.DATA, FileFormat.ORC, "other than plain Parquet"),
        ):
            table = self.create(name)
            file = {"content": content, "file_format": format, "partition": Record()}
            file |= {"file_path": f"{table.location()}/x", "record_count": 1}
            with table.transaction() as change, change.update_snapshot().fast_append() as append:
                append.append_data_file(DataFile.from_args(file_size_in_bytes=1, **file))
            self.assertRaisesRegex(Refused, reason, self.compact, name)
