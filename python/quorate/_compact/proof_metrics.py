"""Proves the counts and bounds in the entry of a new file against its rows."""

import math
import struct
from decimal import Decimal
from typing import Any

from pyiceberg import types
from pyiceberg.manifest import DataFile

from quorate._compact.pipe import Refused
from quorate._compact.proof_columns import Column, sql_type
from quorate._compact.proof_rows import Rows

# How the specification stores a bound. Other types have a long, or no fixed size.
FORMATS = {"boolean": "<?", "int": "<i", "date": "<i", "float": "<f", "double": "<d"}


def measures(column: Column) -> list[str]:
    """Returns the aggregates whose results `check_metrics` needs."""
    value = column.value
    if sql_type(column.kind) != "DOUBLE":
        ends = [f"min({value})", f"max({value})"] if column.kind.is_primitive else ["NULL"] * 2
        return [f"count({value})", "0", *ends]

    def end(least_or_greatest: str) -> str:
        """Returns a number and a sign. The sign puts -0.0 below 0.0."""
        number = f"{least_or_greatest}(if(isnan({value}), NULL, {value}))"
        sign = f"{least_or_greatest}(if({value} = 0, if(signbit({value}), -1, 1), NULL))"
        pair = f"[{number}, if({number} = 0, {sign}, sign({number}))]"
        return f"if({number} IS NULL, NULL, {pair})"

    return [f"count({value})", f"count_if(isnan({value}))", end("min"), end("max")]


def check_metrics(entry: DataFile, rows: Rows, count: int, found: dict[int, list[Any]]) -> None:
    """Declines an entry that is untrue of `count` rows with these results of `measures`."""
    if entry.record_count != count:
        raise Refused(f"a new file has {count} rows, but would be listed with {entry.record_count}")
    counts = {
        "count of values": entry.value_counts or {},
        "count of NULL": entry.null_value_counts or {},
        "count of NaN": entry.nan_value_counts or {},
    }
    bounds = {"lower bound": entry.lower_bounds or {}, "upper bound": entry.upper_bounds or {}}

    def wrong(id: int, what: str) -> Refused:
        name = rows.columns.schema.find_column_name(id)
        return Refused(f"the column {name} would get a wrong {what}")

    for id in set[int]().union(*counts.values(), *bounds.values()):
        # Within a list or map, `found` has nothing.
        if id not in found or not (kind := rows.columns.by_id[id].kind).is_primitive:
            raise wrong(id, "count or bound")
        values, nans, *ends = found[id]
        for (what, claims), true in zip(
            counts.items(), (count, count - values, nans or 0), strict=True
        ):
            if claims.get(id, true) != true:
                raise wrong(id, what)
        # Engines take a missing count for 0.
        if nans and id not in counts["count of NaN"]:
            raise wrong(id, "count of NaN")
        for (what, stored), end, side in zip(bounds.items(), ends, (1, -1), strict=True):
            if id in stored and not covers(stored[id], kind, end, side):
                raise wrong(id, what)


def covers(stored: bytes, kind: types.IcebergType, end: object, side: int) -> bool:
    """Tells whether a bound is not above (side 1) or not below (side -1) the last value there."""
    try:
        bound = decoded(stored, kind)
    except struct.error, UnicodeDecodeError:
        return False
    return end is not None and bool(bound <= end if side > 0 else bound >= end)


def decoded(stored: bytes, kind: types.IcebergType) -> Any:  # noqa: ANN401
    if isinstance(kind, types.DecimalType):
        return Decimal(f"{int.from_bytes(stored, 'big', signed=True)}E-{kind.scale}")
    if isinstance(kind, types.StringType):
        return stored.decode()
    if sql_type(kind) == "BLOB":
        return stored
    [number] = struct.unpack(FORMATS.get(str(kind), "<q"), stored)
    return [number, math.copysign(1, number)] if isinstance(number, float) else number
