"""The Parquet files of the compactor follow the table's properties. Needs no cluster."""

import random
from math import nan
from unittest import mock

import duckdb
import pyarrow as pa
import pyarrow.parquet as parquet
from local_table import LocalCase, columns
from pyiceberg import types
from quorate._compact.read import batches_of

LONG = types.LongType()
DOUBLE = types.DoubleType()


def path_of(table):
    [file] = table.files()
    return file.file_path.removeprefix("file://")


class Files(LocalCase):
    def row_groups(self, schema, rows, settings):
        properties = {f"write.parquet.{name}": value for name, value in settings.items()}
        table = self.table(schema, properties=properties)
        table.add(rows)
        table.compact(rewrite_all=True)
        return parquet.read_metadata(path_of(table)).to_dict()["row_groups"]

    def test_filters_find_nan_after_a_compaction(self):
        inner = types.StructType(types.NestedField(3, "x", DOUBLE))
        table = self.table(columns(x=DOUBLE, s=inner))
        for value in 5.0, nan:
            table.add({"x": [value], "s": [{"x": value}]})
        table.compact()
        for condition in "x = 'NaN'", "x > 100", "x <> 5", "s.x > 100":
            found = duckdb.execute(f"FROM read_parquet(?) WHERE {condition}", [path_of(table)])
            self.assertEqual(len(found.fetchall()), 1, condition)
        for condition in "x IS NAN", "x != 5":
            self.assertEqual(len(table.load().scan(condition).to_arrow()), 1, condition)

    def test_the_proof_notices_bounds_that_hide_a_nan(self):
        table = self.table(columns(items=types.ListType(3, LONG, False), x=DOUBLE))
        table.add({"items": [[1], []], "x": [5.0, nan]})
        with mock.patch("quorate._compact.parquet.Leaf.has_nan", return_value=False):
            self.assert_declines(table, "column x .* hide a NaN")

    def test_each_column_gets_its_own_filter_statistics_and_encoding(self):
        schema = columns(**{"a b": LONG, "items": types.ListType(4, LONG, False), "c": LONG})
        rows = {"a b": range(3000), "items": [[1]] * 3000, "c": range(3000)}
        settings = {
            "bloom-filter-enabled.column.a b": "TRUE",
            "bloom-filter-enabled.column.items.element": "true",
            "bloom-filter-max-bytes": "1500",
            "stats-enabled.column.c": "false",
            "dict-encoding-enabled.column.a b": "false",
        }
        [group] = self.row_groups(schema, rows, settings)
        found = [
            (bool(one["bloom_filter_length"]), one["is_stats_set"], one["has_dictionary_page"])
            for one in group["columns"]
        ]
        self.assertEqual(found, [(True, True, False), (True, True, True), (False, False, True)])
        self.assertLess(group["columns"][0]["bloom_filter_length"], 1500)

    def test_row_groups_have_their_limits_in_rows_and_bytes(self):
        rows = {"n": random.Random(1).sample(range(1 << 62), 10_000)}
        groups = self.row_groups(columns(n=LONG), rows, {"row-group-limit": "4000"})
        self.assertEqual([one["num_rows"] for one in groups], [4000, 4000, 2000])
        groups = self.row_groups(columns(n=LONG), rows, {"row-group-size-bytes": "20000"})
        largest = max(one["columns"][0]["total_compressed_size"] for one in groups)
        self.assertAlmostEqual(largest, 20_000, delta=2000)

    def test_a_property_that_cannot_be_obeyed_is_named(self):
        for name, value in (
            ("write.format.default", "orc"),
            ("write.parquet.page-size-bytes", "1MB"),
            ("write.parquet.page-version", "v3"),
        ):
            with self.subTest(name):
                table = self.table(columns(n=LONG), properties={name: value})
                table.add({"n": [1]})
                self.assert_declines(table, name)

    def test_batches_are_limited_by_their_decoded_size(self):
        def sizes(values):
            stream = pa.BufferOutputStream()
            parquet.write_table(pa.table({"x": values}), stream, store_schema=False)
            file = parquet.ParquetFile(pa.BufferReader(stream.getvalue()))
            return [batch.nbytes for batch in batches_of(file, ["x"])]

        repeated = pa.DictionaryArray.from_arrays([0] * 2000, ["x" * 50_000])
        self.assertLess(max(sizes(repeated)), 20 << 20)
        self.assertLess(len(sizes(pa.arange(0, 100_000))), 10)
