"""Random tables keep their rows, and get true entries. Needs no cluster.

`COMPACTION_SEEDS=100-200` chooses other seeds. The judges are the values that went into the files
and PyIceberg's transforms in Python, which neither the writer nor the proof uses.
"""

import os
from collections import Counter
from decimal import localcontext
from math import copysign, isnan
from random import Random
from unittest import mock

import pyarrow as pa
from local_table import LocalCase, columns
from pyiceberg import types
from pyiceberg.conversions import from_bytes
from pyiceberg.table.sorting import NullOrder, SortDirection
from pyiceberg.transforms import parse_transform
from quorate._compact.survey import PARTITION_TYPES
from random_files import WRITERS, by_arrow, by_polars, forms, like_hive

FIRST, LAST = map(int, os.environ.get("COMPACTION_SEEDS", "0-7").split("-"))
SHAPES = ("plain", "struct", "list", "map")
ROWS = 8
DIGITS = 40


def shaped_type(shape, kind, id):
    return {
        "plain": kind,
        "struct": types.StructType(types.NestedField(id, "x", kind)),
        "list": types.ListType(id, kind, False),
        "map": types.MapType(id, types.LongType(), id + 1, kind, False),
    }[shape]


def shaped_column(shape, form, random):
    """Returns an array, and its values in Python."""
    values = [random.choice([None, *form.values]) for _ in range(ROWS)]
    leaf = form.array(values)
    if shape == "plain":
        return leaf, values
    ends = [0, *sorted(random.choices(range(ROWS + 1), k=ROWS))]
    spans = list(zip(ends, ends[1:], strict=False))
    gaps = [start == end and random.random() < 0.5 for start, end in spans]
    mask = pa.array(gaps)
    if shape == "struct":
        array, found = (
            pa.StructArray.from_arrays([leaf], ["x"], mask=mask),
            [{"x": x} for x in values],
        )
    elif shape == "list":
        array = pa.ListArray.from_arrays(ends, leaf, mask=mask)
        found = [values[start:end] for start, end in spans]
    else:
        array = pa.MapArray.from_arrays(ends, pa.array(range(ROWS)), leaf, mask=mask)
        found = [list(enumerate(values))[start:end] for start, end in spans]
    return array, [None if gap else one for gap, one in zip(gaps, found, strict=True)]


def as_numbers(kind):
    """Returns a type with the layout of `kind` that has no times and no UUIDs."""
    if pa.types.is_struct(kind):
        return pa.struct({one.name: as_numbers(one.type) for one in kind})
    if pa.types.is_map(kind):
        return pa.map_(kind.key_type, as_numbers(kind.item_type))
    if pa.types.is_large_list(kind):
        return pa.large_list(as_numbers(kind.value_type))
    if pa.types.is_temporal(kind):
        return pa.int32() if kind.bit_width == 32 else pa.int64()
    return getattr(kind, "storage_type", kind)


def rank(value):
    if isinstance(value, float):
        return (True, 0, 0) if isnan(value) else (False, value, copysign(1, value))
    return value


def leaf_of(value):
    return value["x"] if isinstance(value, dict) else value


class Tables(LocalCase):
    def test_random_tables_keep_their_rows_and_get_true_entries(self):
        for seed in range(FIRST, LAST + 1):
            with self.subTest(seed=seed):
                self.check(seed)

    def check(self, seed):
        random = Random(seed)
        # Each writer gets each form that it can write. Every second seed has no rare form.
        writers = WRITERS if seed % 2 else (by_arrow, like_hive)
        shapes = SHAPES[:3] if by_polars in writers else SHAPES
        chosen = {
            f"c{at}": (random.choice(shapes), form)
            for at, form in enumerate(forms(random))
            if not (form.is_rare and seed % 2)
        }
        table = self.create(chosen, random)
        wanted = []
        for write in writers:
            made = {name: shaped_column(*one, random) for name, one in chosen.items()}
            # Some columns are younger than the file.
            kept = {name: one for name, one in made.items() if random.random() < 0.95}
            write(
                pa.table({name: one[0] for name, one in kept.items()}), path := table.path(), random
            )
            file, gone = table.adopt(path), random.sample(range(ROWS), random.choice([0, 1, 3]))
            if gone:
                table.delete(*((file, at) for at in gone))
            wanted += [
                {name: kept[name][1][at] if name in kept else None for name in chosen}
                for at in range(ROWS)
                if at not in gone
            ]
        self.partition(table, chosen, random)
        with mock.patch("quorate._compact.write.ROWS_BYTES_MAX", random.choice([30_000, 1 << 20])):
            table.compact()
        found = []
        for file in table.files():
            rows = table.read(file).to_struct_array().combine_chunks()
            rows = rows.view(as_numbers(rows.type)).to_pylist()
            self.check_entry(table.load(), file, rows)
            found += rows
        for name, (_, form) in chosen.items():
            both = (Counter(repr(row[name]) for row in rows) for rows in (found, wanted))
            self.assertEqual(*both, (name, form.stored))
        self.assertEqual(Counter(map(repr, found)), Counter(map(repr, wanted)))

    def keys(self, chosen, random):
        """Returns the columns outside of lists and maps, each with a transform."""
        paths = {"plain": "{}", "struct": "{}.x"}
        found = [
            (paths[shape].format(name), form.kind, parse_transform(random.choice(form.transforms)))
            for name, (shape, form) in chosen.items()
            if shape in paths
        ]
        return random.sample(found, len(found))

    def create(self, chosen, random):
        kinds = {
            name: shaped_type(shape, form.kind, 100 + 2 * at)
            for at, (name, (shape, form)) in enumerate(chosen.items())
        }
        codec = random.choice(["uncompressed", "snappy", "gzip", "brotli", "lz4", "zstd"])
        table = self.table(columns(**kinds), properties={"write.parquet.compression-codec": codec})
        with table.load().update_sort_order() as order:
            for path, _, transform in self.keys(chosen, random)[: random.randint(1, 3)]:
                add = random.choice([order.asc, order.desc])
                add(path, transform, random.choice(list(NullOrder)))
        return table

    def partition(self, table, chosen, random):
        keys = self.keys(chosen, random)
        keys = [one for one in keys if isinstance(one[2].result_type(one[1]), PARTITION_TYPES)]
        with table.load().update_spec() as spec:
            for at, (path, _, transform) in enumerate(keys[: random.randint(0, 1)]):
                spec.add_field(path, transform, f"part{at}")

    def check_entry(self, table, file, rows):
        schema = table.schema()

        def values(id):
            return [leaf_of(row[schema.find_column_name(id).split(".")[0]]) for row in rows]

        def results(field):
            apply = field.transform.transform(schema.find_type(field.source_id))
            with localcontext(prec=DIGITS):
                return [one if one is None else apply(one) for one in values(field.source_id)]

        self.assertEqual(file.record_count, len(rows))
        for id, nulls in file.null_value_counts.items():
            known = [one for one in values(id) if one is not None]
            nans = sum(one != one for one in known)
            self.assertEqual(
                (nulls, file.nan_value_counts.get(id, 0)), (len(rows) - len(known), nans)
            )
            self.assertEqual(id in file.lower_bounds, bool(known) and not nans)
            for bounds, end in ((file.lower_bounds, min), (file.upper_bounds, max)):
                if id in bounds:
                    with localcontext(prec=DIGITS):
                        bound = rank(from_bytes(schema.find_type(id), bounds[id]))
                    self.assertEqual(end(bound, *map(rank, known)), bound)
        for at, field in enumerate(table.spec().fields):
            self.assertEqual(set(results(field)), {file.partition[at]})
        order = list(range(len(rows)))
        for field in reversed(table.sort_order().fields):
            keys, is_down = results(field), field.direction == SortDirection.DESC
            nulls = [at for at in order if keys[at] is None]
            others = [at for at in order if keys[at] is not None]
            others.sort(key=lambda at, keys=keys: rank(keys[at]), reverse=is_down)
            order = nulls + others if field.null_order == NullOrder.NULLS_FIRST else others + nulls
        self.assertEqual(order, sorted(order))
