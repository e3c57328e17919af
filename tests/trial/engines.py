"""Gives the engines the same methods. An engine lacks those that it cannot do."""

import functools
from datetime import UTC, datetime, timedelta

import spark
import trino
from clients import URIS, duck, pyiceberg
from dialects import DUCKDB, SPARK, TRINO
from pyiceberg.expressions import In
from pyiceberg.io.pyarrow import PyArrowFileIO
from pyiceberg.types import LongType, StringType
from stores import (
    PROPERTIES,
    bucket,
    local,
)
from values import HIVE_IDS, arrow, row_of, rows_of, schema

# The columns of tables that Quorate's own SQL creates.
COLUMNS = (
    "id BIGINT, p INT, v INT NOT NULL, flag BOOLEAN, small FLOAT, large DOUBLE, "
    "money DECIMAL(38, 9), born DATE, ended DATETIME, sent TIMESTAMPTZ, words STRING, "
    "bytes VARBINARY, place STRUCT<n INT, since DATETIME>, numbers ARRAY<BIGINT>, "
    "counts MAP<STRING, BIGINT>"
)


def ago(seconds):
    return datetime.now(UTC) - timedelta(seconds=seconds)


class Engine:
    # PyIceberg 0.12 and Trino 434 cannot write format 3.
    formats = (2,)
    reads_rare_types = writes_rare_types = False
    reads_int96 = True

    def __init__(self, frontend, warehouse="lake", is_rare=False):
        self.frontend, self.warehouse, self.schema = frontend, warehouse, schema(is_rare)

    @classmethod
    def can(cls, ability, table):
        """Returns whether the engine has this method, and can use it on the table, if any."""
        if not table or not hasattr(cls, ability):
            return hasattr(cls, ability)
        meets_int96 = ability == "read" and any(id >= HIVE_IDS for id, _ in table.rows)
        has_rare_types = cls.reads_rare_types if ability == "read" else cls.writes_rare_types
        return (
            table.format in cls.formats
            and (has_rare_types or not table.is_rare)
            and (cls.reads_int96 or not meets_int96)
        )

    def avoids(self, name):
        """Returns whether another engine has written a file of the table that this one refuses."""
        return False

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
    reads_rare_types = writes_rare_types = True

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
        self.lake.create_table(f"db.{name}", self.schema)

    def read(self, name):
        return rows_of(self.load(name).scan().to_arrow())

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
    """An engine with a `dialect`, and a method `run` for statements."""

    @property
    def columns(self):
        return ", ".join(self.schema.names)

    def select(self, rows):
        return self.dialect.select(rows, self.schema)

    def create(self, name):
        self.run(f"CREATE TABLE db.{name} ({self.dialect.columns(self.schema)})")

    def read(self, name):
        found = self.run(f"SELECT {self.columns} FROM db.{name}")
        return [row_of(dict(zip(self.schema.names, row, strict=True))) for row in found]

    def append(self, name, rows):
        self.run(f"INSERT INTO db.{name} ({self.columns}) {self.select(rows)}")

    def upsert(self, name, rows):
        self.run(
            f"MERGE INTO db.{name} t USING ({self.select(rows)}) s ON t.id = s.id "
            "WHEN MATCHED THEN UPDATE SET v = s.v "
            f"WHEN NOT MATCHED THEN INSERT ({self.columns}) "
            f"VALUES ({', '.join(f's.{column}' for column in self.schema.names)})"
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
    formats, dialect = (2, 3), DUCKDB
    # DuckDB writes `fixed` as `binary`, which PyIceberg then refuses to read.
    reads_rare_types = True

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

    def read(self, name):
        return rows_of(self.connection.sql(f"FROM db.{name}").to_arrow_table())


class Java(Sql):
    def replace(self, name, rows):
        self.run(f"CREATE OR REPLACE TABLE db.{name} AS {self.select(rows)}")

    def rename(self, name, new):
        self.run(f"ALTER TABLE db.{name} RENAME TO db.{new}")


class Spark(Java):
    formats, dialect = (2, 3), SPARK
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
        self.run(f"INSERT OVERWRITE db.{name} ({self.columns}) {self.select(rows)}")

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
    dialect = TRINO
    reads_rare_types = writes_rare_types = True
    catalog = staticmethod(functools.cache(trino.Trino))

    @staticmethod
    def start():
        # The workers send their merges to the catalog with this name.
        trino.Trino(name="lake")

    def run(self, statement):
        name = self.catalog(frontend=self.frontend, warehouse=self.warehouse).name
        # Without this capability, Trino rounds times to milliseconds.
        headers = {"X-Trino-Catalog": name, "X-Trino-Client-Capabilities": "PARAMETRIC_DATETIME"}
        return trino.send(statement, **headers)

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
