"""Lets an engine write tables, and prints the rows that it reads as JSON.

Usage: rows.py pyiceberg|duckdb|stray|spark|bucket URI
"""

import datetime as dt
import json
import os
import random
import sys
import uuid
from contextlib import suppress
from decimal import Decimal
from pathlib import Path
from typing import TYPE_CHECKING, Any

import duckdb
import pyarrow as pa
import pyarrow.parquet as pq
from cells import text
from pyiceberg.catalog import load_catalog
from pyiceberg.table import Table
from pyiceberg.table.snapshots import Operation, Snapshot, Summary
from pyiceberg.table.update import AddSnapshotUpdate, SetSnapshotRefUpdate
from pyiceberg.types import LongType, StringType

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

ENGINE, URI = sys.argv[1:]
# The console shows so many rows.
ROWS_MAX = 100
CASES: list[dict[str, Any]] = []


def expect(table: str, rows: list[dict[str, Any]], query: str = "") -> None:
    cells = [[text(value) for value in row.values()] for row in rows]
    CASES.append({"table": table, "query": query, "columns": list(rows[0]), "rows": cells})


def all_types() -> pa.Table:
    early, late = dt.datetime(1969, 12, 31, 23, 59, 59, 999999), dt.datetime(9999, 1, 2, 3, 4, 5)
    point = pa.struct([("x", pa.decimal128(20, 2)), ("tags", pa.list_(pa.string()))])
    columns = {
        "long": (pa.int64(), [2**63 - 1, -(2**63)]),
        "a.b": (pa.string(), ["<img src=x onerror=alert(1)>", "Grüße 🦆"]),
        "__proto__": (pa.bool_(), [True, False]),
        "wide": (pa.decimal128(38, 10), [Decimal("9" * 28 + ".0123456789"), Decimal("-1e-10")]),
        "price": (pa.decimal128(9, 2), [Decimal("0.30"), Decimal("-12")]),
        "double": (pa.float64(), [0.1 + 0.2, float("nan")]),
        "day": (pa.date32(), [dt.date(1, 1, 1), dt.date(2024, 2, 29)]),
        "time": (pa.time64("us"), [early.time(), late.time()]),
        "local": (pa.timestamp("us"), [early, late]),
        "instant": (pa.timestamp("us", "UTC"), [early, late]),
        "bytes": (pa.binary(), [b"\xff\x00", b""]),
        "uuid": (pa.uuid(), [uuid.UUID(int=2**127 + 5).bytes, bytes(16)]),
        "points": (pa.list_(point), [[{"x": Decimal("1.5"), "tags": ['"', None]}, None], []]),
        "map": (pa.map_(pa.int64(), pa.date32()), [[(2**62 + 1, late.date())], [(1, None)]]),
    }
    return pa.table({name: pa.array([*two, None], kind) for name, (kind, two) in columns.items()})


def with_pyiceberg() -> None:
    lake = load_catalog("lake", uri=URI, warehouse="lake")

    def read(table: Table, query: str = "", snapshot_id: int | None = None) -> None:
        rows = table.scan(limit=ROWS_MAX, snapshot_id=snapshot_id).to_arrow().to_pylist()
        expect(table.name()[-1], rows, query)

    for codec in ("zstd", "snappy", "gzip"):
        properties = {"write.parquet.compression-codec": codec}
        table = lake.create_table(f"shop.{codec}", all_types().schema, properties=properties)
        table.append(all_types())
        read(table)

    rows = pa.table({"id": pa.array([1, 2], pa.int32()), "a": ["x", "y"], "b": ["old", "older"]})
    table = lake.create_table("shop.evolved", rows.schema)
    table.append(rows)
    first = table.snapshots()[-1].snapshot_id
    table.append(rows)
    second = table.snapshots()[-1].snapshot_id
    table.manage_snapshots().create_tag(second, "twice").commit()
    table.update_schema().delete_column("b").update_column("id", LongType()).commit()
    table.update_schema().rename_column("a", "b").commit()
    table.update_schema().add_column("a", StringType()).commit()
    table.append(pa.table({"id": [2**40], "b": ["z"], "a": ["new"]}))
    read(table)
    read(table, f"snapshot={first}", snapshot_id=first)
    read(table, "ref=twice", snapshot_id=second)

    table = lake.create_table("shop.imported", rows.schema, properties={"format-version": "1"})
    file = f"{table.location()}/plain.parquet"
    pq.write_table(rows, file, data_page_version="2.0")
    table.add_files([file])
    table.update_schema().rename_column("a", "renamed").commit()
    read(table)

    chance = random.Random(1)
    rows = pa.table({"noise": [chance.randbytes(100) for _ in range(100_000)]})
    table = lake.create_table("shop.large", rows.schema)
    table.append(rows)
    read(table)


def commit_refused_delete(table: Table) -> None:
    """Commits the files of DuckDB's refused DELETE, as earlier releases did.

    The catalog checks only a snapshot whose summary counts delete files.
    """
    table.refresh()
    known = {Path(one.manifest_list).name for one in table.snapshots()}
    folder = Path(table.location().removeprefix("file://"), "metadata")
    [refused] = [path for path in folder.glob("snap-*.avro") if path.name not in known]
    snapshot = Snapshot(
        snapshot_id=int(refused.name.split("-")[1]),
        parent_snapshot_id=table.metadata.current_snapshot_id,
        sequence_number=table.metadata.next_sequence_number(),
        manifest_list=f"file://{refused}",
        summary=Summary(Operation.DELETE),
        schema_id=table.schema().schema_id,
    )
    head = SetSnapshotRefUpdate(ref_name="main", type="branch", snapshot_id=snapshot.snapshot_id)
    table.catalog.commit_table(table, (), (AddSnapshotUpdate(snapshot=snapshot), head))


def attached_duckdb() -> duckdb.DuckDBPyConnection:
    duck = duckdb.connect()
    duck.sql("SET enable_progress_bar = false; SET TimeZone = 'UTC'; LOAD iceberg")
    duck.sql(
        f"""ATTACH 'lake' AS lake (TYPE iceberg, ENDPOINT '{URI}', AUTHORIZATION_TYPE 'none',
            REMOVE_FILES_ON_DELETE false)"""
    )
    return duck


def with_duckdb() -> None:
    duck = attached_duckdb()
    for version in (2, 3):
        table = f"lake.shop.duck{version}"
        duck.sql(
            f"""CREATE TABLE {table} (id BIGINT, kind TEXT, price DECIMAL(18, 3), placed TIMESTAMP,
                more STRUCT(ids INT[])) PARTITIONED BY (kind) WITH ('format-version' = {version})"""
        )
        duck.sql(
            f"""INSERT INTO {table} SELECT i, ['a b', 'c/d'][i % 2 + 1], i / 8,
                make_timestamp(i * 1000001), {{ids: [i, NULL]}} FROM range(800) AS t(i)"""
        )
        duck.sql(f"DELETE FROM {table} WHERE id % 37 > 0")
        duck.sql(f"UPDATE {table} SET price = -price WHERE id < 100")
        expect(f"duck{version}", duck.sql(f"FROM {table}").to_arrow_table().to_pylist())
    duck.sql(
        """CREATE TABLE lake.shop.newer (f FLOAT, fine TIMESTAMP_NS, anything VARIANT)
           WITH ('format-version' = 3);
           INSERT INTO lake.shop.newer VALUES (0.1, '2024-01-02 03:04:05.123456789', 1::VARIANT);
           ALTER TABLE lake.shop.newer ADD COLUMN n BIGINT DEFAULT 9007199254740993;
           ALTER TABLE lake.shop.newer ADD COLUMN t TIMESTAMP DEFAULT '2020-01-01 00:00:00.5'"""
    )


def with_stray_delete() -> None:
    duck = attached_duckdb()
    for statement in (
        "CREATE TABLE lake.shop.stray (kind INT, id INT) PARTITIONED BY (kind)",
        "INSERT INTO lake.shop.stray VALUES (1, 1), (1, 2)",
        "ALTER TABLE lake.shop.stray SET PARTITIONED BY (id)",
        "INSERT INTO lake.shop.stray VALUES (2, 2), (3, 2)",
    ):
        duck.sql(statement)
    with suppress(duckdb.Error):
        duck.sql("DELETE FROM lake.shop.stray WHERE id = 2 AND kind < 3")
    commit_refused_delete(load_catalog("lake", uri=URI, warehouse="lake").load_table("shop.stray"))


def delete_equal(session: SparkSession, name: str, partition: str, ids: list[int | None]) -> None:
    """Commits an equality delete, as Flink does. Spark's SQL writes none."""
    iceberg = session._jvm.org.apache.iceberg
    table = iceberg.spark.Spark3Util.loadIcebergTable(session._jsparkSession, name)
    file = f"{table.location()}/data/equal.parquet"
    field = pa.field("id", pa.int64(), metadata={"PARQUET:field_id": "1"})
    pq.write_table(pa.table([ids], pa.schema([field])), file)
    columns = session.sparkContext._gateway.new_array(session._jvm.int, 1)
    columns[0] = 1
    entry = iceberg.FileMetadata.deleteFileBuilder(table.spec()).ofEqualityDeletes(columns)
    entry.withInputFile(table.io().newInputFile(file)).withRecordCount(len(ids))
    table.newRowDelta().addDeletes(entry.withPartitionPath(partition).build()).commit()


def with_spark() -> None:
    sys.path.append(str(Path(__file__).parents[3] / "tests/lake"))
    from spark import Spark, session

    spark = Spark(URI)

    def read(table: str) -> None:
        rows = spark(f"SELECT * FROM shop.{table} LIMIT {ROWS_MAX}")
        expect(table, [row.asDict(recursive=True) for row in rows])

    for version, codec in ((2, "snappy"), (3, "zstd")):
        spark(
            f"""CREATE TABLE shop.spark{version} TBLPROPERTIES ('format-version' = '{version}',
                'write.delete.mode' = 'merge-on-read', 'write.avro.compression-codec' = '{codec}')
                AS SELECT id, map('k', array(id)) AS more FROM range(70000)"""
        )
        # A vector stores the first 65,536 positions as runs, and the others as a list.
        spark(f"DELETE FROM shop.spark{version} WHERE IF(id < 65536, id % 5000 > 0, id % 3 = 0)")
        read(f"spark{version}")
    spark(
        """CREATE TABLE shop.bits TBLPROPERTIES ('format-version' = '3',
           'write.delete.mode' = 'merge-on-read') AS SELECT id FROM range(20000)"""
    )
    spark("DELETE FROM shop.bits WHERE id % 3 = 1")
    read("bits")

    spark("CREATE TABLE shop.equal (id BIGINT, rate DECIMAL(9, 2), s STRING) PARTITIONED BY (rate)")
    spark("INSERT INTO shop.equal VALUES (1, .5, 'a'), (NULL, .5, 'b'), (2, .5, 'c'), (1, 7, 'd')")
    delete_equal(session(), f"{spark.name}.shop.equal", "rate=0.50", [1, None])
    spark("INSERT INTO shop.equal VALUES (1, .5, 'later')")
    read("equal")
    spark("CREATE TABLE shop.orc TBLPROPERTIES ('write.format.default' = 'orc') AS SELECT 1 AS id")


def in_bucket() -> None:
    store = {"s3.endpoint": os.environ["AWS_ENDPOINT_URL"], "s3.region": os.environ["AWS_REGION"]}
    lake = load_catalog("far", uri=URI, warehouse="far", **store)
    lake.create_namespace("shop")
    table = lake.create_table("shop.types", all_types().schema)
    table.append(all_types())
    expect("types", table.scan().to_arrow().to_pylist())


WRITERS = {
    "pyiceberg": with_pyiceberg,
    "duckdb": with_duckdb,
    "stray": with_stray_delete,
    "spark": with_spark,
    "bucket": in_bucket,
}
WRITERS[ENGINE]()
print(json.dumps(CASES))
