"""Writes a Parquet file as the table's properties `write.parquet.*` prescribe."""

import math
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pyarrow as pa
import pyarrow.compute as compute
import pyarrow.parquet as parquet
from pyiceberg.io.pyarrow import _get_parquet_writer_kwargs
from pyiceberg.schema import Schema, index_by_id
from pyiceberg.table import Table

from quorate._compact.pipe import Refused
from quorate._compact.read import LISTS, as_list

PREFIX = "write.parquet."
# Iceberg's defaults.
ROW_GROUP_ROWS = 1 << 20
ROW_GROUP_BYTES = 128 << 20
PAGE_BYTES = 1 << 20
PAGE_ROWS = 20_000
DICTIONARY_BYTES = 2 << 20
BLOOM_FILTER_BYTES = 1 << 20
BLOOM_FILTER_FPP = 0.01
# Java's writer looks at the size of a row group only from this many rows on.
ROW_GROUP_ROWS_MIN = 100
# A value sets this many bits in Parquet's Bloom filter.
BLOOM_FILTER_HASHES = 8
PAGE_VERSIONS = {"v1": "1.0", "v2": "2.0"}


@dataclass(frozen=True)
class Leaf:
    """A primitive column, with its name in the table and its path in the file."""

    name: str
    path: str
    values: pa.ChunkedArray

    def has_nan(self) -> bool:
        is_floating = pa.types.is_floating(self.values.type)
        return bool(is_floating and compute.any(compute.is_nan(self.values)).as_py())


@dataclass(frozen=True)
class Settings:
    properties: Mapping[str, str]

    def text(self, name: str, default: object) -> str:
        return self.properties.get(PREFIX + name, str(default)).strip().lower()

    def is_on(self, name: str, leaf: Leaf, default: bool) -> bool:
        return self.text(f"{name}.column.{leaf.name}", default) == "true"

    def count(self, name: str, default: int) -> int:
        if not (text := self.text(name, default)).isdecimal() or not int(text):
            raise Refused(f"its property {PREFIX}{name} is no whole number above 0")
        return int(text)

    def probability(self, name: str, default: float) -> float:
        try:
            found = float(self.text(name, default))
        except ValueError:
            found = math.nan
        if not 0 < found < 1:
            raise Refused(f"its property {PREFIX}{name} is no number between 0 and 1")
        return found


def write(table: Table, rows: pa.Table, path: Path) -> parquet.FileMetaData:
    """Returns the footer of the new file."""
    if table.properties.get("write.format.default", "parquet").lower() != "parquet":
        raise Refused("its property write.format.default asks for another format than Parquet")
    settings = Settings(table.properties)
    leaves = _leaves(table.schema(), rows)
    options = _options(settings, leaves)

    def in_groups_of(group_rows: int) -> parquet.FileMetaData:
        filters = _bloom_filters(settings, leaves, math.ceil(len(rows) / group_rows))
        parquet.write_table(rows, path, group_rows, bloom_filter_options=filters or None, **options)
        return parquet.read_metadata(path)

    group_rows = min(settings.count("row-group-limit", ROW_GROUP_ROWS), max(len(rows), 1))
    footer = in_groups_of(group_rows)
    # Only a written file tells how well its rows compress.
    group_bytes = settings.count("row-group-size-bytes", ROW_GROUP_BYTES)
    fitting = max(group_bytes * len(rows) // path.stat().st_size, ROW_GROUP_ROWS_MIN)
    return in_groups_of(fitting) if fitting < group_rows else footer


def leaf_ids(schema: Schema) -> list[int]:
    """Returns the ids of the primitive fields, in the order of the file."""
    return [id for id, field in index_by_id(schema).items() if field.field_type.is_primitive]


def _options(settings: Settings, leaves: list[Leaf]) -> dict[str, Any]:
    given = settings.properties.items()
    codec = {name: value for name, value in given if name.startswith(f"{PREFIX}compression-")}
    if (page_version := PAGE_VERSIONS.get(settings.text("page-version", "v1"))) is None:
        raise Refused(f"its property {PREFIX}page-version is neither v1 nor v2")
    measured = (one for one in leaves if settings.is_on("stats-enabled", one, True))
    encoded = (one for one in leaves if settings.is_on("dict-encoding-enabled", one, True))
    return _get_parquet_writer_kwargs(codec) | {
        "data_page_size": settings.count("page-size-bytes", PAGE_BYTES),
        "data_page_version": page_version,
        "dictionary_pagesize_limit": settings.count("dict-size-bytes", DICTIONARY_BYTES),
        "max_rows_per_page": settings.count("page-row-limit", PAGE_ROWS),
        "store_decimal_as_integer": True,
        "use_dictionary": [one.path for one in encoded],
        # Arrow's bounds leave NaN out, and readers skip a row group by its bounds.
        "write_statistics": [one.path for one in measured if not one.has_nan()],
    }


def _bloom_filters(settings: Settings, leaves: list[Leaf], groups: int) -> dict[str, object]:
    found: dict[str, object] = {}
    for leaf in leaves:
        # Parquet has no filter for booleans.
        if settings.is_on("bloom-filter-enabled", leaf, False) and leaf.values.type != pa.bool_():
            fpp = settings.probability(f"bloom-filter-fpp.column.{leaf.name}", BLOOM_FILTER_FPP)
            values = len(leaf.values) // max(groups, 1) + 1
            wanted = settings.count(f"bloom-filter-ndv.column.{leaf.name}", values)
            # The size of a filter is a power of two.
            limit = settings.count("bloom-filter-max-bytes", BLOOM_FILTER_BYTES)
            size = 1 << (limit.bit_length() - 1)
            fitting = int(-size * math.log(1 - fpp ** (1 / BLOOM_FILTER_HASHES)))
            found[leaf.path] = {"ndv": max(min(wanted, fitting), 1), "fpp": fpp}
    return found


def _leaves(schema: Schema, rows: pa.Table) -> list[Leaf]:
    empty = pa.BufferOutputStream()
    parquet.write_metadata(rows.schema, empty)
    stored = parquet.read_metadata(pa.BufferReader(empty.getvalue())).schema
    batches = (_leaf_values(batch.to_struct_array()) for batch in rows.to_batches())
    return [
        Leaf(str(schema.find_column_name(id)), column.path, pa.chunked_array(chunks))
        for id, column, *chunks in zip(leaf_ids(schema), stored, *batches, strict=True)
    ]


def _leaf_values(values: pa.Array) -> Iterator[pa.Array]:
    if isinstance(values, pa.StructArray):
        for part in values.flatten():
            yield from _leaf_values(part)
    elif isinstance(values, pa.MapArray):
        yield from _leaf_values(as_list(values))
    elif isinstance(values, LISTS):
        yield from _leaf_values(values.flatten())
    else:
        yield values
