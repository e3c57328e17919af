"""Gives the four engines the same methods. An engine lacks those that it cannot do."""

import functools
from datetime import UTC, datetime, timedelta

import pyarrow as pa
import spark
import trino
from clients import URIS, duck, pyiceberg
from files import pairs
from pyiceberg.expressions import In
from pyiceberg.io.pyarrow import PyArrowFileIO
from pyiceberg.types import LongType, StringType
from stores import (
    PROPERTIES,
    bucket,
    local,
)

# `p` is for partitions. `v` begins narrow and required, so that it can be widened.
COLUMNS = "id BIGINT, p INT, v INT NOT NULL"
SCHEMA = pa.schema([("id", pa.int64()), ("p", pa.int32()), pa.field("v", pa.int32(), False)])


def arrow(rows, schema):
    return pa.Table.from_pylist([{"id": id, "p": id % 2, "v": v} for id, v in sorted(rows)], schema)


def select(rows):
    values = (f"({id}, {id % 2}, {'NULL' if v is None else v})" for id, v in sorted(rows))
    columns = "CAST(id AS BIGINT) AS id, p, CAST(v AS BIGINT) AS v"
    return f"SELECT {columns} FROM (VALUES {', '.join(values)}) AS given (id, p, v)"


def ago(seconds):
    return datetime.now(UTC) - timedelta(seconds=seconds)


class Engine:
    # PyIceberg 0.12 and Trino 434 cannot write format 3.
    formats = (2,)

    def __init__(self, frontend, warehouse="lake"):
        self.frontend, self.warehouse = frontend, warehouse

    @staticmethod
    def start():
        """Prepares the engine, once for all histories."""


class NotingIO(PyArrowFileIO):
    """Notes the metadata files that PyIceberg deletes, to tell them from those of the catalog."""

    deleted = []

    def delete(self, location):
        super().delete(location)
        if str(location).endswith(".metadata.json"):
            self.deleted.append(local(location))


class PyIceberg(Engine):
    @functools.cached_property
    def lake(self):
        properties = PROPERTIES | {"py-io-impl": "engines.NotingIO"}
        return pyiceberg(self.frontend, self.warehouse, **properties)

    def load(self, name):
        return self.lake.load_table(f"db.{name}")

    def prepare(self, name, rows):
        table = self.load(name)
        return table, arrow(rows, table.schema().as_arrow())

    def create(self, name):
        self.lake.create_table(f"db.{name}", SCHEMA)

    def read(self, name):
        return pairs(self.load(name).scan().to_arrow())

    def append(self, name, rows):
        table, data = self.prepare(name, rows)
        table.append(data)

    def overwrite(self, name, rows):
        table, data = self.prepare(name, rows)
        table.overwrite(data)

    def upsert(self, name, rows):
        table, data = self.prepare(name, rows)
        table.upsert(data, ["id"])

    def delete(self, name, ids):
        self.load(name).delete(In("id", ids))

    def add_column(self, name, column):
        self.load(name).update_schema().add_column(column, StringType()).commit()

    def rename_column(self, name, column, new):
        self.load(name).update_schema().rename_column(column, new).commit()

    def drop_column(self, name, column):
        self.load(name).update_schema().delete_column(column).commit()

    def widen(self, name):
        self.load(name).update_schema().update_column("v", LongType()).commit()

    def allow_null(self, name):
        self.load(name).update_schema().make_column_optional("v").commit()

    def partition(self, name, wanted):
        update = self.load(name).update_spec()
        (update.add_identity if wanted else update.remove_field)("p").commit()

    def expire(self, name, seconds):
        self.load(name).maintenance.expire_snapshots().older_than(ago(seconds)).commit()

    def rename(self, name, new):
        self.lake.rename_table(f"db.{name}", f"db.{new}")

    def drop(self, name):
        self.lake.drop_table(f"db.{name}")

    def purge(self, name):
        self.lake.purge_table(f"db.{name}")


class Sql(Engine):
    """An engine with a method `run` for statements."""

    def create(self, name):
        self.run(f"CREATE TABLE db.{name} ({COLUMNS})")

    def read(self, name):
        return [tuple(row) for row in self.run(f"SELECT id, v FROM db.{name}")]

    def append(self, name, rows):
        self.run(f"INSERT INTO db.{name} (id, p, v) {select(rows)}")

    def upsert(self, name, rows):
        self.run(
            f"MERGE INTO db.{name} t USING ({select(rows)}) s ON t.id = s.id "
            "WHEN MATCHED THEN UPDATE SET v = s.v "
            "WHEN NOT MATCHED THEN INSERT (id, p, v) VALUES (s.id, s.p, s.v)"
        )

    def update(self, name, ids):
        self.run(f"UPDATE db.{name} SET v = v + 1 WHERE id IN ({', '.join(map(str, ids))})")

    def delete(self, name, ids):
        self.run(f"DELETE FROM db.{name} WHERE id IN ({', '.join(map(str, ids))})")

    def add_column(self, name, column):
        self.run(f"ALTER TABLE db.{name} ADD COLUMN {column} BIGINT")

    def rename_column(self, name, column, new):
        self.run(f"ALTER TABLE db.{name} RENAME COLUMN {column} TO {new}")

    def drop_column(self, name, column):
        self.run(f"ALTER TABLE db.{name} DROP COLUMN {column}")

    def drop(self, name):
        self.run(f"DROP TABLE db.{name}")


class DuckDb(Sql):
    formats = (2, 3)

    @functools.cached_property
    def connection(self):
        # Without the option, DuckDB deletes the files of a commit whose answer is lost.
        options = ["REMOVE_FILES_ON_DELETE false"]
        # By default, it only reads what it attaches by the URL of a bucket.
        options += ["READ_ONLY false"] if self.warehouse.startswith("s3:") else []
        connection = duck(self.frontend, self.warehouse, options)
        return connection.execute("SET http_timeout = 300; USE lake.db")

    def run(self, statement):
        return self.connection.execute(statement).fetchall()


class Java(Sql):
    def replace(self, name, rows):
        self.run(f"CREATE OR REPLACE TABLE db.{name} AS {select(rows)}")

    def rename(self, name, new):
        self.run(f"ALTER TABLE db.{name} RENAME TO db.{new}")


class Spark(Java):
    formats = (2, 3)
    catalog = staticmethod(functools.cache(functools.partial(spark.Spark, **PROPERTIES)))

    @staticmethod
    def start():
        spark.session()

    def run(self, statement):
        return self.catalog(URIS[self.frontend], self.warehouse)(statement)

    def call(self, procedure, name, *arguments):
        listed = ", ".join([f"table => 'db.{name}'", *arguments])
        self.run(f"CALL system.{procedure}({listed})")

    def overwrite(self, name, rows):
        self.run(f"INSERT OVERWRITE db.{name} (id, p, v) {select(rows)}")

    def widen(self, name):
        self.run(f"ALTER TABLE db.{name} ALTER COLUMN v TYPE BIGINT")

    def allow_null(self, name):
        self.run(f"ALTER TABLE db.{name} ALTER COLUMN v DROP NOT NULL")

    def partition(self, name, wanted):
        self.run(f"ALTER TABLE db.{name} {'ADD' if wanted else 'DROP'} PARTITION FIELD p")

    def expire(self, name, seconds):
        self.call("expire_snapshots", name, f"older_than => TIMESTAMP '{ago(seconds)}'")

    def remove_orphans(self, name, seconds):
        """Runs the action behind `remove_orphan_files`, as Spark advises for ages below a day."""
        session, before = spark.session(), int(1000 * ago(seconds).timestamp())
        java = session._jvm.org.apache.iceberg.spark
        catalog = self.catalog(URIS[self.frontend], self.warehouse).name
        table = java.Spark3Util.loadIcebergTable(session._jsparkSession, f"{catalog}.db.{name}")
        action = java.actions.SparkActions.get().deleteOrphanFiles(table)
        action.usePrefixListing(bool(bucket())).olderThan(before).execute()

    def compact(self, name):
        self.call("rewrite_data_files", name, "options => map('rewrite-all', 'true')")

    def rewrite_manifests(self, name):
        self.call("rewrite_manifests", name)

    def purge(self, name):
        self.run(f"DROP TABLE db.{name} PURGE")


class Trino(Java):
    catalog = staticmethod(functools.cache(trino.Trino))

    @staticmethod
    def start():
        # The workers send their merges to the catalog with this name.
        trino.Trino(name="lake")

    def run(self, statement):
        return self.catalog(frontend=self.frontend, warehouse=self.warehouse)(statement)

    def execute(self, name, procedure):
        self.run(f"ALTER TABLE db.{name} EXECUTE {procedure}")

    def widen(self, name):
        self.run(f"ALTER TABLE db.{name} ALTER COLUMN v SET DATA TYPE BIGINT")

    def expire(self, name, seconds):
        self.execute(name, f"expire_snapshots(retention_threshold => '{seconds}s')")

    def remove_orphans(self, name, seconds):
        self.execute(name, f"remove_orphan_files(retention_threshold => '{seconds}s')")

    def compact(self, name):
        self.execute(name, "optimize")

    def purge(self, name):
        self.drop(name)


ENGINES = {"pyiceberg": PyIceberg, "duckdb": DuckDb, "spark": Spark, "trino": Trino}
