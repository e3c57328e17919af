"""Random values for each type of Iceberg, and Parquet files of several writers that hold them.

Times are numbers, and UUIDs are bytes.
"""

import struct
from dataclasses import dataclass
from decimal import Decimal
from math import inf, nan

import duckdb
import polars
import pyarrow as pa
import pyarrow.parquet as parquet
from pyiceberg import types

DAY = 86_400_000_000
# The first and last day of the years 1 to 9999, and others around which libraries go wrong.
DAYS = [-719162, 2932896, -141428, -135140, -1462, -366, -1, 0, 18262]
TEXTS = ["", "a", "é", "e\u0301", "a\0b", "it's", "\ud7ff" * 17, "\U0010ffff" * 17, "z" * 5000]
BYTES = [b"", b"\0", b"a", b"\x80", b"\xff" * 17, b"\x7f\xff" * 9]
TIMES = ("identity", "bucket[3]", "year", "month", "day")
CUTS = ("identity", "bucket[3]", "truncate[2]")


@dataclass
class Form:
    """One way in which files store a column."""

    kind: types.PrimitiveType
    stored: pa.DataType
    values: list
    transforms: tuple = ("identity",)
    # Whether only Arrow writes this form as it is given.
    is_rare: bool = False

    def array(self, values):
        if pa.types.is_timestamp(self.stored):
            return pa.array(values, pa.timestamp("us", self.stored.tz)).cast(self.stored)
        if pa.types.is_time(self.stored):
            return pa.array(values, pa.time64("us")).cast(self.stored)
        if pa.types.is_float16(self.stored):
            return pa.array(values, pa.float32()).cast(self.stored)
        if pa.types.is_integer(self.stored):
            values = [one if one is None else int(one) for one in values]
        return pa.array(values, self.stored)


def forms(random):
    def whole(low, high):
        return [low, high, 0, 1, max(low, -1), *(random.randint(low, high) for _ in range(3))]

    def times(step, days=DAYS):
        return [
            day * DAY + at
            for day in days
            for at in (0, DAY - step, random.randrange(24) * 3600 * 10**6)
        ]

    def decimals(digits, scale):
        return [Decimal(f"{one}E-{scale}") for one in whole(1 - 10**digits, 10**digits - 1)]

    int32, int64 = types.IntegerType(), types.LongType()
    floats = [0.0, -0.0, inf, -inf, nan, 1.5, -2.25]
    single = struct.unpack("f", struct.pack("f", random.random()))
    sixteen = [bytes(16), b"\xff" * 16, random.randbytes(16), random.randbytes(16)]
    yield Form(types.BooleanType(), pa.bool_(), [True, False])
    for stored, low, high in (
        (pa.int8(), -128, 127),
        (pa.uint8(), 0, 255),
        (pa.int16(), -(2**15), 2**15 - 1),
        (pa.uint16(), 0, 2**16 - 1),
        (pa.int32(), -(2**31), 2**31 - 1),
    ):
        yield Form(random.choice([int32, int64]), stored, whole(low, high), CUTS)
    yield Form(int64, pa.uint32(), whole(0, 2**32 - 1), CUTS)
    yield Form(int64, pa.int64(), whole(-(2**63), 2**63 - 1), CUTS)
    yield Form(int64, pa.uint64(), whole(0, 2**63 - 1), CUTS)
    yield Form(types.DecimalType(20, 0), pa.uint64(), [*map(Decimal, whole(0, 2**64 - 1))], CUTS)
    yield Form(types.FloatType(), pa.float16(), floats, is_rare=True)
    yield Form(types.FloatType(), pa.float32(), [*floats, *single])
    yield Form(types.DoubleType(), pa.float32(), [*floats, *single])
    yield Form(types.DoubleType(), pa.float64(), [*floats, 5e-324, random.random()])
    for digits, scale, wider in ((4, 2, 9), (9, 9, 9), (18, 3, 20), (38, 10, 38)):
        kind, stored = types.DecimalType(wider, scale), pa.decimal128(digits, scale)
        yield Form(kind, stored, decimals(digits, scale), CUTS[: 2 if digits == wider else 3])
    yield Form(types.DateType(), pa.date32(), DAYS, TIMES)
    for unit, step in (("ms", 1000), ("us", 1), ("ns", 1)):
        stored = pa.time32(unit) if unit == "ms" else pa.time64(unit)
        yield Form(types.TimeType(), stored, times(step, [0]), CUTS[:2], unit == "ns")
        values = times(step, DAYS[4:] if unit == "ns" else DAYS)
        yield Form(types.TimestampType(), pa.timestamp(unit), values, (*TIMES, "hour"))
        yield Form(types.TimestamptzType(), pa.timestamp(unit, "UTC"), values, (*TIMES, "hour"))
    yield Form(types.StringType(), pa.string(), TEXTS, CUTS[1:])
    for stored in (pa.large_string(), pa.string_view(), pa.dictionary(pa.int8(), pa.string())):
        yield Form(types.StringType(), stored, TEXTS[:6], CUTS, is_rare=True)
    yield Form(types.StringType(), pa.binary(), TEXTS, CUTS[1:])
    yield Form(types.BinaryType(), pa.binary(), BYTES, CUTS)
    yield Form(types.FixedType(16), pa.binary(16), sixteen, CUTS[:2], is_rare=True)
    yield Form(types.UUIDType(), pa.binary(16), sixteen, CUTS[:2], is_rare=True)
    yield Form(types.UUIDType(), pa.uuid(), sixteen, CUTS[:2], is_rare=True)
    yield Form(int64, pa.null(), [None], is_rare=True)


def by_arrow(rows, path, random, **options):
    # Arrow cannot split views into row groups.
    sizes = [100] if "string_view" in str(rows.schema.types) else [3, 100]
    parquet.write_table(
        rows,
        path,
        compression=random.choice(["none", "snappy", "gzip", "brotli", "lz4", "zstd"]),
        data_page_version=random.choice(["1.0", "2.0"]),
        row_group_size=random.choice(sizes),
        store_decimal_as_integer=random.random() < 0.5,
        use_compliant_nested_type=random.random() < 0.5,
        use_dictionary=random.random() < 0.5,
        write_statistics=random.random() < 0.5,
        **options,
    )


def like_hive(rows, path, random):
    by_arrow(rows, path, random, use_deprecated_int96_timestamps=True, store_schema=False)


def by_duckdb(rows, path, random):
    with duckdb.connect() as duck:
        duck.register("given", rows)
        duck.execute("COPY given TO ? (FORMAT parquet)", [str(path)])


def by_polars(rows, path, random):
    polars.from_arrow(rows).write_parquet(path, row_group_size=random.choice([3, 100]))


WRITERS = (by_arrow, like_hive, by_duckdb, by_polars)
