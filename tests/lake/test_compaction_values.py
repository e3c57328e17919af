"""The compactor keeps the values in the files of other writers, or declines. Needs no cluster."""

from decimal import Decimal
from unittest import mock
from uuid import UUID

import pyarrow as pa
import pyarrow.parquet as parquet
from local_table import LocalCase, columns, spec
from pyiceberg import types
from pyiceberg.manifest import DataFileContent
from pyiceberg.schema import Schema
from pyiceberg.types import NestedField

INT, LONG, TEXT = types.IntegerType(), types.LongType(), types.StringType()
TIMESTAMP = types.TimestampType()
INT96 = {"use_deprecated_int96_timestamps": True}
# 9999-12-31, 0001-01-01 and 1600-01-01 in microseconds.
FAR = [253402214400000000, -62135596800000000, -11676096000000000]


def with_id(name, kind, id):
    return pa.field(name, kind, metadata={"PARQUET:field_id": str(id)})


class Values(LocalCase):
    def test_int96_timestamps_keep_their_years_also_in_nested_columns(self):
        inner = types.StructType(NestedField(10, "at", types.TimestamptzType()))
        table = self.table(columns(a=TIMESTAMP, b=inner, c=types.ListType(11, TIMESTAMP, False)))
        far = pa.array(FAR, pa.timestamp("us"))
        lists = pa.ListArray.from_arrays([0, 1, 2, 3], far)
        table.add({"a": far, "b": pa.StructArray.from_arrays([far], ["at"]), "c": lists}, **INT96)
        table.compact(rewrite_all=True)
        a, b, c = (one.combine_chunks() for one in table.read(*table.files()).columns)
        found = [one.view(pa.int64()).to_pylist() for one in (a, b.field(0), c.values)]
        self.assertEqual(found, [FAR] * 3)

    def test_times_beyond_the_year_9999_stay(self):
        table = self.table(columns(a=TIMESTAMP, b=types.DateType()))
        times, days = [2**63 - 1, 1 - 2**63, 2**60], [2**31 - 1, 1 - 2**31, 4_000_000]
        table.add({"a": pa.array(times, pa.timestamp("us")), "b": pa.array(days, pa.date32())})
        table.compact(rewrite_all=True)
        self.assertEqual((table.column("a"), table.column("b")), (times, days))

    def test_a_value_that_the_column_cannot_hold_is_declined_without_quoting_it(self):
        nanos = pa.array([7654321], pa.timestamp("ns"))
        not_text = pa.array([b"7654321\xff"])
        for kind, values, options, cause in (
            (LONG, pa.array([2**63 + 7654321], pa.uint64()), {}, "unsigned"),
            (INT, pa.array([2**31 + 7654321], pa.uint32()), {}, "unsigned"),
            (INT, pa.array([2**40]), {}, "do not fit"),
            (TIMESTAMP, nanos, {}, "microsecond"),
            (TIMESTAMP, nanos, INT96, "microsecond"),
            (types.TimestamptzType(), nanos.cast(pa.timestamp("ns", "UTC")), {}, "microsecond"),
            (types.TimeType(), nanos.view(pa.time64("ns")), {}, "microsecond"),
            (TIMESTAMP, pa.array([2**62], pa.timestamp("ms")), {}, "do not fit"),
            (TIMESTAMP, pa.array([7654321]), {}, "int64"),
            (types.FloatType(), pa.array([0.7654321]), {}, "double"),
            (types.DecimalType(9, 2), pa.array([Decimal("7654.321")]), {}, "decimal"),
            (TEXT, not_text, {}, "UTF-8"),
            (TEXT, not_text.view(pa.string()), {}, "UTF-8"),
            (TEXT, pa.array([[7654321]]), {}, "list"),
        ):
            with self.subTest(kind=kind, given=values.type):
                table = self.table(columns(amount=kind))
                table.add({"amount": values}, **options)
                reason = self.assert_declines(table, f"column amount .*{cause}")
                self.assertNotIn("7654", reason)

    def test_unsigned_numbers_that_fit_stay(self):
        table = self.table(columns(a=INT, b=LONG, c=types.DecimalType(20, 0)))
        a, b, c = [2**31 - 1], [2**32 - 1], [2**64 - 1]
        kinds = pa.schema({"a": pa.uint32(), "b": pa.uint32(), "c": pa.uint64()})
        table.add(pa.table([a, b, c], schema=kinds))
        table.compact(rewrite_all=True)
        self.assertEqual([table.column(name) for name in "abc"], [a, b, c])

    def test_a_late_decline_leaves_no_file_of_an_earlier_partition(self):
        table = self.table(columns(p=INT, n=LONG), spec((1, "identity")))
        for p, n in enumerate((1, 2**63, 1)):
            table.add({"n": pa.array([n], pa.uint64())}, [p])
        self.assert_declines(table, "column n ")

    def test_a_decline_tells_of_the_commits_before_it(self):
        table = self.table(columns(p=INT, n=LONG), spec((1, "identity")))
        for p, n in enumerate((1, 2**63)):
            table.add({"n": pa.array([n], pa.uint64())}, [p])
        with mock.patch("quorate._compact.table.COMMIT_SECONDS", -1):
            with self.assertRaisesRegex(Exception, "column n .*compacted 1 file into 1 before"):
                table.compact(rewrite_all=True)
        new = {file.file_path for file in table.files() if file.partition[0] == 0}
        self.assertEqual({f"file://{one}" for one in table.folder.glob("n/**/*.parquet")}, new)

    def test_a_damaged_file_is_declined(self):
        table = self.table(columns(n=LONG))
        (path := table.path()).write_bytes(b"no Parquet")
        table.adopt(path, record_count=1)
        self.assert_declines(table, "made-1.parquet .*Parquet")
        table = self.table(columns(n=LONG))
        parquet.write_table(pa.table({"n": [1, 2]}), path := table.path())
        table.adopt(path, record_count=3)
        self.assert_declines(table, "made-1.parquet has 2 rows.* 3")


class Columns(LocalCase):
    def test_a_column_that_neither_table_nor_mapping_has_is_ignored(self):
        table = self.table(columns(n=LONG))
        table.add({"extra": pa.array([1], pa.timestamp("ns")), "n": [5]}, **INT96)
        table.compact(rewrite_all=True)
        self.assertEqual(table.read(*table.files()).to_pylist(), [{"n": 5}])

    def test_a_column_that_only_the_mapping_misses_is_declined(self):
        table = self.table(columns(n=LONG, userId=LONG))
        table.add({"n": [1], "userid": [5]})
        self.assert_declines(table, "column userId .*name mapping")

    def test_a_file_without_ids_needs_a_mapping(self):
        table = self.table(columns(n=LONG))
        table.add({"n": [1]})
        change = table.load().transaction()
        change.remove_properties("schema.name-mapping.default").commit_transaction()
        self.assert_declines(table, "column n .*name mapping")

    def test_field_ids_count_more_than_names(self):
        table = self.table(columns(a=LONG, b=LONG, c=LONG))
        swapped = pa.schema([with_id("b", pa.int64(), 1), with_id("a", pa.int64(), 2)])
        table.add(pa.table([[1], [2]], schema=swapped))
        table.compact(rewrite_all=True)
        self.assertEqual(table.read(*table.files()).to_pylist(), [{"a": 1, "b": 2, "c": None}])

    def test_an_absent_column_gets_its_default(self):
        defaults = {
            "a": (types.DateType(), "1970-01-03", 2),
            "b": (TIMESTAMP, "1970-01-01T00:00:01", 1_000_000),
            "c": (types.TimestamptzType(), "1970-01-01T00:00:01+00:00", 1_000_000),
            "d": (types.TimeType(), "00:00:01", 1_000_000),
            "e": (types.DecimalType(9, 2), "1.50", Decimal("1.50")),
            "f": (TEXT, "it's $1", "it's $1"),
            "g": (types.DoubleType(), 0.1, 0.1),
            "h": (types.FloatType(), 0.1, 0.10000000149011612),
            "i": (types.BooleanType(), False, False),
            "j": (types.UUIDType(), str(UUID(int=5)), UUID(int=5)),
            "k": (types.BinaryType(), "ff00", b"\xff\0"),
        }

        def edit(document):
            for field in document["schemas"][0]["fields"]:
                field["initial-default"] = defaults[field["name"]][1]

        table = self.table(columns(**{name: kind for name, (kind, _, _) in defaults.items()}))
        table.edit = edit
        table.add({"other": [1, 2]})
        table.compact(rewrite_all=True)
        wanted = {name: [value] * 2 for name, (_, _, value) in defaults.items()}
        self.assertEqual({name: table.column(name) for name in defaults}, wanted)

    def test_names_are_only_text(self):
        names = ['a"; --', "x", "X", "it's ?", "$1", "a.b", "file_row_number", "filename", "c0"]
        table = self.table(columns(**dict.fromkeys(names, LONG)))
        file = table.add({name: [9, at] for at, name in enumerate(names)})
        table.delete((file, 0))
        table.compact()
        found = [one.to_pylist() for one in table.read(*table.files()).columns]
        self.assertEqual(found, [[at] for at in range(len(names))])

    def test_names_that_avro_would_spell_alike_stay_apart(self):
        table = self.table(columns(**{"a b": LONG, "a_x20b": LONG}))
        table.add({"a b": [1], "a_x20b": [2]})
        table.compact(rewrite_all=True)
        self.assertEqual(table.read(*table.files()).to_pylist(), [{"a b": 1, "a_x20b": 2}])

    def test_a_required_column_may_be_null_only_in_a_null_struct(self):
        inner = types.StructType(NestedField(3, "x", LONG, required=True))
        schema = Schema(NestedField(1, "p", INT, required=True), NestedField(2, "s", inner))
        table = self.table(schema, spec((1, "identity")))
        table.add({"s": [None, {"x": 1}]}, [0])
        table.compact(rewrite_all=True)
        self.assertEqual((table.column("p"), table.column("s")), ([0, 0], [None, {"x": 1}]))
        table.add({"s": [{"x": None}, {"x": 1}]}, [0])
        self.assert_declines(table, "column s.x is required")

    def test_rows_that_contradict_their_identity_partition_are_declined(self):
        table = self.table(columns(p=INT), spec((1, "identity")))
        table.add({"p": [1, 2]}, [1])
        self.assert_declines(table, "column p .*partition")


class Deletes(LocalCase):
    def test_each_delete_file_is_read_twice_at_most(self):
        table = self.table(columns(n=LONG))
        files = [table.add({"n": [n, -1, -2]}) for n in range(6)]
        deletes = [table.delete((file, 1)) for file in files]
        deletes.append(table.delete(*((file, at) for file in files for at in (1, 2, 3, -1))))
        # Each file is a group and a commit of its own.
        limits = {"GROUP_BYTES_MAX": 1, "COMMIT_SECONDS": -1}
        with mock.patch.multiple("quorate._compact.table", **limits):
            table.compact(rewrite_all=True)
        self.assertLessEqual(max(table.reads[one] for one in deletes), 2)
        self.assertEqual([table.reads[one] for one in files], [1] * 6)
        self.assertEqual(sorted(table.column("n")), list(range(6)))

    def test_files_whose_rows_are_all_deleted_leave_no_file(self):
        table = self.table(columns(n=LONG))
        table.add({"n": pa.array([], pa.int64())})
        table.delete((table.add({"n": [1]}), 0))
        self.assertEqual((table.compact(), table.files()), ("compacted 2 files into 0", []))

    def test_delete_files_may_have_different_further_columns(self):
        table = self.table(columns(n=LONG))
        file = table.add({"n": [0, 1, 2, 3]})
        for at, more in enumerate(({"row": [{"n": 0}]}, {}, {"row": [{"m": "x"}]})):
            rows = pa.table({"file_path": [file], "pos": [at]} | more)
            parquet.write_table(rows, path := table.path())
            table.adopt(path, content=DataFileContent.POSITION_DELETES)
        table.compact()
        self.assertEqual(table.column("n"), [3])

    def test_a_delete_file_whose_paths_are_no_text_is_not_taken_for_spent(self):
        table = self.table(columns(n=LONG))
        table.delete((table.add({"n": [1, 2]}).encode(), 0))
        self.assert_declines(table, "column file_path .*made-2.parquet")

    def test_a_delete_in_another_partition_is_declined(self):
        table = self.table(columns(p=INT), spec((1, "identity")))
        table.delete((table.add({"p": [1]}, [1]), 0), partition=[2])
        self.assert_declines(table, "engines can disagree")
