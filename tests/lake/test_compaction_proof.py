"""The proof notices what a faulty writer does. Needs no cluster."""

import struct
import subprocess
import sys
from decimal import Decimal
from math import nan
from unittest import mock

import pyarrow as pa
from local_table import LocalCase, columns, spec
from pyiceberg import types
from pyiceberg.table.sorting import SortField
from pyiceberg.transforms import parse_transform
from pyiceberg.typedef import Record
from quorate._compact import write as compact_write

LONG = types.LongType()


class Proof(LocalCase):
    def assert_notices(self, table, step, fault, reason):
        """Passes the result of a step of the writer through `fault`."""
        real = getattr(compact_write, step)
        with mock.patch.object(compact_write, step, lambda *given: fault(real(*given))):
            self.assert_declines(table, reason)

    def assert_notices_rows(self, table, rows, reason):
        def fault(portions):
            return [pa.table(rows).cast(one.schema) for one in portions]

        self.assert_notices(table, "portions", fault, reason)

    def test_a_changed_value_is_declined_with_its_column(self):
        pairs = pa.map_(pa.string(), pa.int64())
        inner = types.StructType(types.NestedField(9, "y", LONG))
        for kind, given, right, wrong in (
            (LONG, pa.int64(), [1, 1, 2], [1, 2, 2]),
            (LONG, pa.int64(), [1, 1], [2, 2]),
            (LONG, pa.int64(), [None], [0]),
            (types.DoubleType(), pa.float64(), [-0.0], [0.0]),
            (types.DoubleType(), pa.float64(), [nan], [None]),
            (types.StringType(), pa.string(), [""], [None]),
            (types.StringType(), pa.string(), ["é"], ["e\u0301"]),
            (types.DecimalType(38, 0), pa.decimal128(38), [Decimal(0)], [Decimal(-1)]),
            (types.TimestampType(), pa.timestamp("us"), [2**63 - 1], [None]),
            (types.DateType(), pa.date32(), [2**31 - 1], [1 - 2**31]),
            (types.ListType(9, LONG, False), pa.list_(pa.int64()), [None], [[]]),
            (types.ListType(9, LONG, False), pa.list_(pa.int64()), [[1, 2]], [[2, 1]]),
            (types.MapType(8, types.StringType(), 9, LONG, False), pairs, [{"a": 1}], [{"b": 1}]),
            (inner, pa.struct({"y": pa.int64()}), [None], [{"y": None}]),
        ):
            with self.subTest(kind=kind, right=right):
                table = self.table(columns(x=kind))
                table.add({"x": pa.array(right, given)})
                self.assert_notices_rows(table, {"x": pa.array(wrong, given)}, "column x .*values")

    def test_lost_mixed_and_undeleted_rows_are_declined(self):
        table = self.table(columns(a=LONG, b=LONG))
        table.delete((table.add({"a": [1, 2, 3], "b": [1, 2, 3]}), 2))
        self.assert_notices_rows(table, {"a": [1], "b": [1]}, "2 rows would become 1")
        self.assert_notices_rows(table, {"a": [1, 2], "b": [2, 1]}, "move between rows")
        self.assert_notices_rows(table, {"a": [1, 3], "b": [1, 3]}, "column a ")
        self.assert_notices(table, "deleted_rows", lambda found: dict.fromkeys(found), "become 3")

    def test_a_delete_file_that_the_writer_overlooks_is_declined(self):
        table = self.table(columns(n=LONG))
        table.delete((table.add({"n": [1, 2]}), 0))
        with mock.patch("quorate._compact.table.named_files", return_value=set()):
            self.assert_declines(table, "column file_path ")

    def test_a_wrong_count_or_bound_is_declined(self):
        table = self.table(columns(n=LONG, x=types.DoubleType(), s=types.StringType()))
        table.add({"n": [1, 5, None], "x": [-0.0, nan, 0.0], "s": ["a", "bb", "a"]})
        for field, claims, reason in (
            ("value_counts", {1: 2}, "n .*count of values"),
            ("null_value_counts", {1: 0}, "n .*count of NULL"),
            ("nan_value_counts", {2: 0}, "x .*count of NaN"),
            ("nan_value_counts", {}, "x .*count of NaN"),
            ("lower_bounds", {1: struct.pack("<q", 2)}, "n .*lower bound"),
            ("lower_bounds", {1: struct.pack("<i", 1)}, "n .*lower bound"),
            ("lower_bounds", {2: struct.pack("<d", 0.0)}, "x .*lower bound"),
            ("upper_bounds", {2: struct.pack("<d", nan)}, "x .*upper bound"),
            ("upper_bounds", {3: b"b"}, "s .*upper bound"),
        ):
            with self.subTest(field=field, claims=claims):
                change = {field: claims}
                self.assert_notices(table, "metrics", lambda real, c=change: real | c, reason)

    def test_a_wrong_partition_or_order_is_declined(self):
        def moved(parts):
            return [(Record(partition[0] + 1), rows) for partition, rows in parts]

        def turned(parts):
            return [(partition, rows[::-1]) for partition, rows in parts]

        for name in ("identity", "bucket[16]", "truncate[2]"):
            with self.subTest(name):
                table = self.table(columns(n=LONG), spec((1, name)))
                table.add({"n": [34]}, [34])
                self.assert_notices(table, "arranged", moved, "column n .*wrong partition")
                table = self.table(columns(n=LONG), order=[SortField(1, parse_transform(name))])
                table.add({"n": [1, 2, 34]})
                self.assert_notices(table, "arranged", turned, "column n .*sort order")

    def test_the_proof_loads_none_of_the_writers_code(self):
        code = "import sys, quorate._compact.proof; print(*sys.modules)"
        loaded = subprocess.check_output([sys.executable, "-c", code], text=True).split()
        own = {name for name in loaded if name.startswith("quorate._compact.")}
        shared = {name for name in own if not name.startswith("quorate._compact.proof")}
        self.assertEqual(shared, {"quorate._compact.pipe", "quorate._compact.scratch"})
        self.assertNotIn("pyiceberg.io.pyarrow", loaded)
