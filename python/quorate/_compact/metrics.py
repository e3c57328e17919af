"""Computes the counts and bounds of a new file from its rows.

Parquet's own statistics would not do: they count no NaN, and leave out long texts.
"""

import sys
from collections import defaultdict
from typing import Any

import pyarrow as pa
import pyarrow.compute as compute
from pyiceberg import types
from pyiceberg.conversions import to_bytes
from pyiceberg.io.pyarrow import MetricModeTypes, MetricsMode, match_metrics_mode
from pyiceberg.table import Table

from quorate._compact.arrange import leaves, plain
from quorate._compact.pipe import Refused

PROPERTY = "write.metadata.metrics"
SURROGATES = range(0xD800, 0xE000)


def metrics(rows: pa.Table, table: Table) -> dict[str, dict[int, Any]]:
    """Returns fields of a manifest's entry. As with Java, lists and maps get none."""
    schema = table.schema()
    found: dict[str, dict[int, Any]] = defaultdict(dict)
    for id, values in leaves(rows, schema).items():
        mode = mode_of(table, str(schema.find_column_name(id)))
        if mode.type == MetricModeTypes.NONE:
            continue
        found["value_counts"][id], found["null_value_counts"][id] = len(values), values.null_count
        nans = 0
        if pa.types.is_floating(values.type):
            nans = found["nan_value_counts"][id] = compute.sum(compute.is_nan(values)).as_py() or 0
        # Engines for which NaN is the greatest number would skip the file by its upper bound.
        if mode.type == MetricModeTypes.COUNTS or nans or values.null_count == len(values):
            continue
        lower, upper = bounds(values, mode.length)
        kind = schema.find_type(id)
        assert isinstance(kind, types.PrimitiveType)
        found["lower_bounds"][id] = to_bytes(kind, lower)
        if upper is not None:
            found["upper_bounds"][id] = to_bytes(kind, upper)
    counts = ("value_counts", "null_value_counts", "nan_value_counts")
    return {name: found[name] for name in (*counts, "lower_bounds", "upper_bounds")}


def mode_of(table: Table, column: str) -> MetricsMode:
    default = table.properties.get(f"{PROPERTY}.default", "truncate(16)")
    try:
        return match_metrics_mode(table.properties.get(f"{PROPERTY}.column.{column}") or default)
    except ValueError as error:
        raise Refused(f"the column {column} has no valid mode in {PROPERTY}") from error


def bounds(values: pa.ChunkedArray, length: int | None) -> tuple[Any, Any]:
    both = compute.min_max(plain(values)).as_py()
    lower, upper = both["min"], both["max"]
    if isinstance(lower, float):
        # Arrow takes the two zeros for equal, and Iceberg does not.
        return lower or -0.0, upper or 0.0
    if length and isinstance(lower, str | bytes) and not pa.types.is_fixed_size_binary(values.type):
        return lower[:length], upper if len(upper) <= length else above(upper[:length])
    return lower, upper


def above(start: str | bytes) -> str | bytes | None:
    """Returns a value above all that begin with `start`, if there is one."""
    if isinstance(start, bytes):
        stem = start.rstrip(b"\xff")
        return stem[:-1] + bytes([stem[-1] + 1]) if stem else None
    if not (text := start.rstrip(chr(sys.maxunicode))):
        return None
    following = ord(text[-1]) + 1
    return text[:-1] + chr(SURROGATES.stop if following in SURROGATES else following)
