"""The metrics, partitions and order of the compactor's files. Needs no cluster."""

import struct
from math import inf, nan
from random import Random
from unittest import mock

import pyarrow as pa
from local_table import LocalCase, columns, spec
from pyiceberg import types
from pyiceberg.table.sorting import NullOrder, SortDirection, SortField
from pyiceberg.transforms import parse_transform
from quorate._compact import write as compact_write

LONG, DOUBLE, TEXT = types.LongType(), types.DoubleType(), types.StringType()


def by(source, transform="identity", direction="asc", nulls="nulls-first"):
    return SortField(source, parse_transform(transform), SortDirection(direction), NullOrder(nulls))


class Metrics(LocalCase):
    def entry(self, schema, rows, **options):
        table = self.table(schema, **options)
        table.add(rows)
        table.compact(rewrite_all=True)
        [file] = table.files()
        return file

    def test_nan_is_counted_and_leaves_its_column_without_bounds(self):
        inner = types.StructType(types.NestedField(4, "x", DOUBLE))
        rows = {"a": [5.0, nan], "b": [0.0, None], "s": [{"x": nan}, None]}
        file = self.entry(columns(a=DOUBLE, b=DOUBLE, s=inner), rows)
        self.assertEqual(dict(file.nan_value_counts), {1: 1, 2: 0, 4: 1})
        self.assertEqual(dict(file.null_value_counts), {1: 0, 2: 1, 4: 1})
        self.assertEqual(dict(file.lower_bounds), {2: struct.pack("<d", -0.0)})
        self.assertEqual(dict(file.upper_bounds), {2: struct.pack("<d", 0.0)})

    def test_bounds_cover_a_row_group_with_a_long_text(self):
        texts = pa.concat_arrays([pa.repeat("b", 1 << 20), pa.array(["needle", "z" * 5000])])
        file = self.entry(columns(message=TEXT), {"message": texts})
        self.assertEqual((file.lower_bounds[1], file.upper_bounds[1]), (b"b", b"z" * 15 + b"{"))

    def test_a_short_upper_bound_is_valid_text_above_all_values(self):
        top = "\U0010ffff"
        rows = {"a": ["\ud7ff" * 17], "b": [top * 17], "c": ["a" + top * 17], "d": [b"\xff" * 17]}
        file = self.entry(columns(a=TEXT, b=TEXT, c=TEXT, d=types.BinaryType()), rows)
        self.assertEqual(dict(file.upper_bounds), {1: ("\ud7ff" * 15 + "\ue000").encode(), 3: b"b"})

    def test_the_table_chooses_the_metrics_of_each_column(self):
        modes = {"default": "none", "column.a b": "truncate(2)", "column.c": "counts"}
        properties = {f"write.metadata.metrics.{name}": mode for name, mode in modes.items()}
        rows = dict.fromkeys(("a b", "c", "d"), ["text"])
        file = self.entry(columns(**dict.fromkeys(rows, TEXT)), rows, properties=properties)
        self.assertEqual(dict(file.value_counts), {1: 1, 2: 1})
        self.assertEqual(
            (dict(file.lower_bounds), dict(file.upper_bounds)), ({1: b"te"}, {1: b"tf"})
        )


class Partitions(LocalCase):
    def test_the_last_second_of_a_day_before_1970_stays_in_its_day(self):
        table = self.table(columns(ended=types.TimestampType()), spec((1, "day")))
        table.add({"ended": pa.array([-1462 * 86_400_000_000 - 1000], pa.timestamp("us"))}, [-1463])
        table.compact(rewrite_all=True)
        self.assertEqual([file.partition[0] for file in table.files()], [-1463])

    def test_a_partition_beyond_the_year_9999_is_declined(self):
        table = self.table(columns(ended=types.DateType()))
        table.add({"ended": pa.array([4_000_000], pa.date32())})
        table.load().update_spec().add_identity("ended").commit()
        self.assert_declines(table, "column ended .*years 1 to 9999")

    def test_a_partition_value_that_overflows_is_declined(self):
        table = self.table(columns(n=types.IntegerType()), spec((1, "truncate[10]")))
        table.add({"n": [-(2**31)]}, [0])
        self.assert_declines(table, "column n .*partition")


class Order(LocalCase):
    def sorted(self, kind, order, *files):
        table = self.table(columns(x=kind), order=order)
        for values in files:
            table.add({"x": values})
        table.compact(rewrite_all=True)
        self.assertEqual([file.sort_order_id for file in table.files()], [1])
        return table.column("x")

    def test_sorted_files_become_a_sorted_file(self):
        self.assertEqual(self.sorted(LONG, [by(1)], [3, 6], [1, 4], [2, 5]), [1, 2, 3, 4, 5, 6])

    def test_null_nan_and_zeros_have_their_places(self):
        given = [0.0, None, nan, -0.0, inf, 0.0, -1.0]
        for direction, nulls, wanted in (
            ("asc", "nulls-first", [None, -1.0, -0.0, 0.0, 0.0, inf, nan]),
            ("desc", "nulls-last", [nan, inf, 0.0, 0.0, -0.0, -1.0, None]),
        ):
            found = self.sorted(DOUBLE, [by(1, "identity", direction, nulls)], given)
            self.assertEqual(repr(found), repr(wanted))

    def test_a_transform_orders_before_a_later_field(self):
        order = [by(1, "truncate[10]", "desc"), by(1)]
        self.assertEqual(self.sorted(LONG, order, [5, 12, -1, 11, 3]), [11, 12, 3, 5, -1])

    def test_an_order_with_an_unknown_transform_or_column_is_declined(self):
        table = self.table(columns(x=LONG), order=[by(1)])
        table.add({"x": [1]})
        for change, reason in (
            ({"transform": "zorder"}, "column x .*sort order"),
            ({"source-id": 7}, "sort order .*dropped"),
        ):
            table.edit = lambda it, change=change: it["sort-orders"][-1]["fields"][0].update(change)
            self.assert_declines(table, reason)

    def test_a_sort_begins_without_the_old_file_or_earlier_rows_in_memory(self):
        table = self.table(columns(x=types.BinaryType()), order=[by(1)])
        random, portion_bytes = Random(0), 8 << 20
        table.add({"x": [random.randbytes(256) for _ in range(100_000)]}, use_dictionary=False)
        real, before, beside = compact_write.arranged, pa.total_allocated_bytes(), []

        def measured(rows, table):
            beside.append(pa.total_allocated_bytes() - before - rows.nbytes)
            return real(rows, table)

        with (
            mock.patch.multiple(compact_write, arranged=measured, ROWS_BYTES_MAX=portion_bytes),
            mock.patch("quorate._compact.read.BATCH_ROWS", 1024),
        ):
            self.assertEqual(table.compact(rewrite_all=True), "compacted 1 file into 4")
        self.assertLess(max(beside), portion_bytes)
