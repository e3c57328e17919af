"""Proves the partition and the sort order of a new file against its rows."""

from collections.abc import Callable
from decimal import Decimal
from typing import Any

import mmh3
from pyiceberg import transforms, types
from pyiceberg.manifest import DataFile
from pyiceberg.table import Table
from pyiceberg.table.sorting import NullOrder, SortDirection, SortField

from quorate._compact.pipe import Refused
from quorate._compact.proof_columns import Column, sql_type
from quorate._compact.proof_rows import Rows

HOUR = 3_600_000_000
# A 32-bit hash without its sign.
HASH_MASK = (1 << 31) - 1


def check_partition(table: Table, entry: DataFile, rows: Rows) -> None:
    for at, field in enumerate(table.spec().fields):
        column, transform = rows.columns.by_id[field.source_id], field.transform
        for [value] in rows.select(applied(transform, column), is_distinct=True):
            if isinstance(transform, transforms.BucketTransform):
                value = bucket(value, transform.num_buckets)
            if value != entry.partition[at]:
                name = table.schema().find_column_name(field.source_id)
                raise Refused(f"the column {name} would have rows in a wrong partition")


def check_order(table: Table, entry: DataFile, rows: Rows) -> None:
    order = table.sort_order()
    if (entry.sort_order_id or 0) != order.order_id:
        raise Refused("a new file would not have the table's sort order")
    if not order.fields:
        return
    keys = [sort_key(field, rows.columns.by_id[field.source_id]) for field in order.fields]
    steps = [(at, step) for at, (_, step) in enumerate(keys) if step]
    last: Any = None
    for found in rows.select(*(expression for expression, _ in keys)):
        row: Any = found
        if steps:
            row = list(found)
            for at, step in steps:
                row[at] = step(row[at])
        if last is not None and row < last:
            field = next(one for one, a, b in zip(order.fields, row, last, strict=True) if a != b)
            name = table.schema().find_column_name(field.source_id)
            raise Refused(f"the column {name} would not be in the table's sort order")
        last = row


def sort_key(field: SortField, column: Column) -> tuple[str, Callable[[Any], object] | None]:
    """Returns an expression that ascends in a sorted file, after a step in Python for a bucket."""
    is_up, nulls_first = (
        field.direction == SortDirection.ASC,
        field.null_order == NullOrder.NULLS_FIRST,
    )
    value, transform = applied(field.transform, column), field.transform
    if isinstance(transform, transforms.BucketTransform):
        count = transform.num_buckets

        def rank(source: object) -> int:
            if (number := bucket(source, count)) is None:
                return -count if nulls_first else count
            return number if is_up else -number

        return value, rank
    way = f"'{'ASC' if is_up else 'DESC'} NULLS {'FIRST' if nulls_first else 'LAST'}'"
    parts = [value]
    if sql_type(column.kind) == "DOUBLE":
        parts.append(f"{value} = 0 AND NOT signbit({value})")
    # With a text as the last part, DuckDB returns bytes for keys of any size.
    return f"create_sort_key({''.join(f'{one}, {way}, ' for one in parts)}'', {way})", None


def applied(transform: transforms.Transform[Any, Any], column: Column) -> str:
    """Returns the result of a transform by the specification. For a bucket, returns its source."""
    value, kind = column.value, column.kind

    def floor(number: str, step: object) -> str:
        return f"({number} - ({number} % {step} + {step}) % {step})"

    def periods(micros: int) -> str:
        return f"({floor(f'{value}::HUGEINT', micros)} // {micros})"

    days = value if isinstance(kind, types.DateType) else periods(24 * HOUR)
    date = f"(DATE '1970-01-01' + {days}::INTEGER)"
    match transform, kind:
        case transforms.VoidTransform(), _:
            return "NULL::INTEGER"
        case transforms.HourTransform(), _:
            return periods(HOUR)
        case transforms.DayTransform(), _:
            return days
        case transforms.MonthTransform(), _:
            return f"((year({date}) - 1970) * 12 + month({date}) - 1)"
        case transforms.YearTransform(), _:
            return f"(year({date}) - 1970)"
        case transforms.TruncateTransform() as cut, types.StringType() | types.BinaryType():
            return f"({value})[1:{int(cut.width)}]"
        case transforms.TruncateTransform() as cut, types.DecimalType():
            return floor(f"replace({value}::VARCHAR, '.', '')::HUGEINT", int(cut.width))
        case transforms.TruncateTransform() as cut, _:
            return floor(f"{value}::HUGEINT", int(cut.width))
    return value


def bucket(value: object, count: int) -> int | None:
    if isinstance(value, Decimal):
        unscaled = int(f"{value:f}".replace(".", ""))
        size = (~unscaled if unscaled < 0 else unscaled).bit_length() // 8 + 1
        value = unscaled.to_bytes(size, "big", signed=True)
    elif isinstance(value, int):
        value = value.to_bytes(8, "little", signed=True)
    elif isinstance(value, str):
        value = value.encode()
    return (mmh3.hash(value) & HASH_MASK) % count if isinstance(value, bytes) else None
