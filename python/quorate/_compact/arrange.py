"""Splits rows into the table's partitions, and puts each part into the table's sort order."""

from collections.abc import Iterator
from typing import Any

import pyarrow as pa
import pyarrow.compute as compute
from pyiceberg import transforms, types
from pyiceberg.partitioning import PartitionField
from pyiceberg.schema import Schema
from pyiceberg.table import Table
from pyiceberg.table.sorting import NullOrder, SortDirection, SortField
from pyiceberg.typedef import Record

from quorate._compact.pipe import Refused

MICROS_PER_HOUR = 3_600_000_000
MICROS_PER_DAY = 24 * MICROS_PER_HOUR


def leaves(rows: pa.Table, schema: Schema) -> dict[int, pa.ChunkedArray]:
    """Returns each primitive column outside of lists and maps, with NULL where its struct is."""

    def below(kind: types.StructType, parts: list[pa.Array]) -> Iterator[tuple[int, pa.Array]]:
        for field, values in zip(kind.fields, parts, strict=True):
            if isinstance(field.field_type, types.StructType):
                yield from below(field.field_type, values.flatten())
            elif isinstance(field.field_type, types.UUIDType):
                yield field.field_id, values.cast(values.type.storage_type)
            elif field.field_type.is_primitive:
                yield field.field_id, values

    return dict(below(schema.as_struct(), rows.columns))


def plain(values: pa.ChunkedArray) -> pa.ChunkedArray:
    """Returns times as Iceberg's numbers. Python's own dates end with the year 9999."""
    if not pa.types.is_temporal(values.type):
        return values
    return values.cast(pa.int32() if values.type.bit_width == 32 else pa.int64())


def arranged(rows: pa.Table, table: Table) -> Iterator[tuple[Record, pa.Table]]:
    """Yields the sorted rows of each partition."""
    schema, spec, order = table.schema(), table.spec().fields, table.sort_order().fields
    columns = leaves(rows, schema)

    def key(field: PartitionField | SortField, purpose: str) -> pa.ChunkedArray:
        kind = schema.find_type(field.source_id)
        try:
            return plain(transformed(columns[field.source_id], kind, field.transform))
        except (ValueError, pa.ArrowNotImplementedError) as error:
            name = schema.find_column_name(field.source_id)
            raise Refused(
                f"the column {name} has values for which {field.transform} gives no {purpose}"
            ) from error

    parts = [key(field, "partition") for field in spec]
    keys = [one for field in order for one in sort_keys(key(field, "order"), field)]
    names = [str(at) for at in range(len(parts))]
    if parts:
        numbered = pa.table([*parts, pa.arange(0, len(rows))], [*names, "row"])
        found = numbered.group_by(names, use_threads=False).aggregate([("row", "list")])
        values = zip(*(found[name].to_pylist() for name in names), strict=True)
        groups = list(zip(values, (one.values for one in found["row_list"]), strict=True))
    else:
        groups = [((), None)]
    if len(groups) == 1:
        yield Record(*groups[0][0]), rows.take(sorting(keys)) if keys else rows
        return
    # Arrow would join the chunks anew for each partition.
    rows, keys = rows.combine_chunks(), [(one.combine_chunks(), way) for one, way in keys]
    for partition, places in groups:
        if keys:
            places = places.take(sorting([(one.take(places), way) for one, way in keys]))
        yield Record(*partition), rows.take(places)


def sorting(keys: list[tuple[pa.Array, str]]) -> pa.Array:
    columns = pa.table({str(at): values for at, (values, _) in enumerate(keys)})
    return compute.sort_indices(columns, [(str(at), way) for at, (_, way) in enumerate(keys)])


def sort_keys(values: pa.ChunkedArray, field: SortField) -> Iterator[tuple[pa.Array, str]]:
    """Yields Arrow's keys for Iceberg's order, in which NaN is greatest and -0.0 is below 0.0."""
    way = "ascending" if field.direction == SortDirection.ASC else "descending"
    if values.null_count:
        is_last = field.null_order == NullOrder.NULLS_LAST
        yield values.is_null(), "ascending" if is_last else "descending"
    if pa.types.is_floating(values.type):
        is_nan = compute.is_nan(values)
        numbers = compute.if_else(is_nan, 0.0, values.cast(pa.float64())).combine_chunks()
        yield from ((is_nan, way), (pa.chunked_array([numbers]), way))
        yield pa.chunked_array([compute.greater_equal(numbers.view(pa.int64()), 0)]), way
    else:
        yield values, way


def transformed(
    values: pa.ChunkedArray, kind: types.IcebergType, transform: transforms.Transform[Any, Any]
) -> pa.ChunkedArray:
    """Applies a transform. PyIceberg's own rounds some times before 1970 up to the next day."""
    match transform:
        case transforms.VoidTransform():
            return pa.chunked_array([pa.nulls(len(values), pa.int32())])
        case transforms.HourTransform():
            return floored(values, MICROS_PER_HOUR)
        case transforms.DayTransform() | transforms.MonthTransform() | transforms.YearTransform():
            if not isinstance(kind, types.DateType):
                values, kind = floored(values, MICROS_PER_DAY).cast(pa.date32()), types.DateType()
            if isinstance(transform, transforms.DayTransform):
                return values
        case transforms.TruncateTransform() if isinstance(kind, types.BinaryType):
            return compute.binary_slice(values, 0, transform.width)
    return transform.pyarrow_transform(kind)(values)


def floored(times: pa.ChunkedArray, unit: int) -> pa.ChunkedArray:
    micros = plain(times)
    whole = compute.divide(micros, unit)
    is_above = compute.greater(compute.multiply(whole, unit), micros)
    return compute.subtract(whole, is_above.cast(pa.int64())).cast(pa.int32())
