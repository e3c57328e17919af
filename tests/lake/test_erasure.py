"""The manual's recipe removes a value from every file of the warehouse, or says what has it."""

import gzip
import re
from contextlib import suppress
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as parquet
from clients import Case, duck, pyiceberg
from pyiceberg.avro.file import AvroFile
from pyiceberg.io.pyarrow import PyArrowFileIO
from tools import SqlError, becomes_true, sql

GUIDE = Path(__file__).parents[2] / "docs/use/time-travel.md"
PEOPLE = pa.schema([("id", pa.int64()), ("mail", pa.string())])


def people(mails):
    return pa.table({"id": list(mails), "mail": list(mails.values())}, PEOPLE)


def content(file):
    """Returns all that a file has, without its compression."""
    stored = file.read_bytes()
    if stored.startswith(b"PAR1"):
        return stored + repr(parquet.ParquetFile(file).read().to_pylist()).encode()
    if stored.startswith(b"Obj\x01"):
        with AvroFile(PyArrowFileIO().new_input(str(file))) as records:
            return stored + "".join(map(repr, records)).encode()
    return gzip.decompress(stored) if stored.startswith(b"\x1f\x8b") else stored


class Warehouse(Case):
    """A catalog of its own, whose files are searched for a secret."""

    def setUp(self):
        super().setUp()
        # A value that is short enough for the bounds in manifests, and that sorts last.
        self.secret = "zz-secret"
        self.catalog = self._testMethodName
        folder = self.lakes[0].create_table(self.name("probe"), PEOPLE).location()
        self.warehouse = Path(folder.removeprefix("file:")).parents[2] / self.catalog
        sql(f"""CREATE EXTERNAL CATALOG {self.catalog} PROPERTIES ('type' = 'iceberg',
            'iceberg.catalog.warehouse' = 'file://{self.warehouse}', 'history.retention' = '7d')""")
        self.lake = pyiceberg(0, self.catalog)
        self.lake.create_namespace("d")
        self.duck = duck(0, self.catalog)

    def create(self, name, more=""):
        """Creates a table whose row 2 has the secret."""
        sql(f"CREATE TABLE {self.catalog}.d.{name} (id BIGINT, mail STRING) {more}")
        table = self.lake.load_table(f"d.{name}")
        table.append(people({1: "ann", 2: self.secret, 3: "bob"}))
        return table

    def traces(self):
        """Returns the files that have the secret in their content or in their path."""
        files = (path for path in self.warehouse.rglob("*") if path.is_file())
        named = {str(file.relative_to(self.warehouse)): file for file in files}
        secret = self.secret.encode()
        return sorted(
            name for name, file in named.items() if secret in content(file) + name.encode()
        )

    def recipe(self, table):
        section = GUIDE.read_text().partition("## Remove a value for good")[2]
        block = re.search(r"```sql\n(.*?);\n```", section, re.DOTALL)[1]
        return block.replace("lake.shop.customers", f"{self.catalog}.d.{table}").split(";\n")

    def erase(self, table):
        """Follows the recipe. Returns the warnings of ERASE."""
        rewrite, erase, expire = self.recipe(table)
        sql(rewrite)
        warnings = [row["Message"] for row in sql(erase, "SHOW WARNINGS")]
        sql(expire)
        return warnings

    def assert_gone_after_a_cleanup(self):
        def is_gone():
            # The cleanup may delete a file that was just listed.
            with suppress(FileNotFoundError):
                return not self.traces()

        sql(f"""ALTER CATALOG {self.catalog} SET ('maintenance' = 'on',
            'maintenance.longest-write' = '1s', 'maintenance.min-file-age' = '1s',
            'maintenance.clean-interval' = '1s')""")
        becomes_true(is_gone, 90, 2)
        self.assertEqual(self.traces(), [])

    def warnings(self, table):
        erase = f"ERASE TABLE {self.catalog}.d.{table} FROM HISTORY"
        return " ".join(row["Message"] for row in sql(erase, "SHOW WARNINGS"))

    def ids(self, table):
        return [
            id for (id,) in self.duck.sql(f"SELECT id FROM lake.d.{table} ORDER BY 1").fetchall()
        ]


class Recipe(Warehouse):
    def test_each_way_in_which_a_value_leaves_a_table(self):
        def run(statement):
            sql(statement.replace("lake.", f"{self.catalog}."))

        self.create("delete_file")
        self.duck.sql("DELETE FROM lake.d.delete_file WHERE id = 2")
        self.create("updated")
        self.duck.sql("UPDATE lake.d.updated SET mail = 'gone' WHERE id = 2")
        self.create("copied").delete("id = 2")
        self.create("overwritten").overwrite(people({1: "ann", 3: "bob"}))
        self.create("emptied").delete()
        self.create("all_deleted")
        self.duck.sql("DELETE FROM lake.d.all_deleted WHERE id > 0")
        self.create("partition_value", "PARTITION BY (mail)").delete("id = 2")
        self.create("compacted").append(people({4: "cy"}))
        self.duck.sql("DELETE FROM lake.d.compacted WHERE id = 2")
        run("ALTER TABLE lake.d.compacted EXECUTE rewrite_data_files()")
        self.create("dropped_column")
        run("ALTER TABLE lake.d.dropped_column DROP COLUMN mail")
        self.create("tagged")
        run(f"CREATE TAG before ON CATALOG {self.catalog}")
        self.duck.sql("DELETE FROM lake.d.tagged WHERE id = 2")

        self.create("on_open_branch")
        self.create("forked")
        run(f"CREATE BRANCH open ON CATALOG {self.catalog}")
        pyiceberg(0, f"{self.catalog}@open").load_table("d.forked").delete("id = 1")
        for name in ("on_open_branch", "forked"):
            self.lake.load_table(f"d.{name}").delete("id = 2")

        clean = {}
        for name in ("rolled_back", "restored", "failed_write", "merged", "discarded"):
            clean[name] = self.lake.create_table(f"d.{name}", PEOPLE)
            clean[name].append(people({1: "ann", 3: "bob"}))
        secret_row = people({2: self.secret})
        run(f"CREATE TAG clean ON CATALOG {self.catalog}")
        first = clean["rolled_back"].current_snapshot().snapshot_id
        clean["rolled_back"].append(secret_row)
        clean["rolled_back"].manage_snapshots().rollback_to_snapshot(first).commit()
        clean["restored"].append(secret_row)
        run("RESTORE TABLE lake.d.restored TO 'clean'")
        clean["failed_write"].transaction().append(secret_row)
        for name in ("merged", "discarded"):
            run(f"CREATE BRANCH {name} ON CATALOG {self.catalog}")
            pyiceberg(0, f"{self.catalog}@{name}").load_table(f"d.{name}").append(secret_row)
        run(f"MERGE BRANCH merged INTO {self.catalog}")
        run(f"DROP BRANCH merged ON CATALOG {self.catalog}")
        run(f"DROP BRANCH discarded ON CATALOG {self.catalog}")
        self.lake.load_table("d.merged").delete("id = 2")

        tables = [name for _, name in self.lake.list_tables("d")]
        before = {table: self.ids(table) for table in tables}
        traces = self.traces()
        self.assertGreater(len(traces), 2 * len(tables))
        # No warning says that a value stays. The open branch loses each table.
        warnings = [warning.split(".")[0] for table in tables for warning in self.erase(table)]
        of_branch = "Branches of the catalog lose the table, among them: open"
        self.assertEqual(warnings, [of_branch] * len(tables))
        self.assert_gone_after_a_cleanup()
        self.assertEqual({table: self.ids(table) for table in tables}, before)

    def test_a_dropped_table(self):
        self.create("t")
        sql(f"DROP TABLE {self.catalog}.d.t")
        self.assertEqual(self.warnings("t"), "")
        self.assert_gone_after_a_cleanup()


class Warnings(Warehouse):
    def test_erase_says_what_still_has_the_value(self):
        rewrite = "rewrite_data_files(rewrite_all => true)"
        self.create("appended").append(people({4: "cy"}))
        self.assertEqual(self.warnings("appended"), "")

        table = self.create("t")
        table.manage_snapshots().create_tag(table.current_snapshot().snapshot_id, "audit").commit()
        self.duck.sql("DELETE FROM lake.d.t WHERE id = 2")
        self.assertIn(rewrite, self.warnings("t"))
        [warning] = self.erase("t")
        self.assertIn("audit", warning)

        # Appends and plain compactions bring no deleted value back, but a dropped column does.
        table.refresh().manage_snapshots().remove_tag("audit").commit()
        table.append(people({5: "di"}))
        sql(f"ALTER TABLE {self.catalog}.d.t EXECUTE rewrite_data_files()")
        self.assertEqual(self.warnings("t"), "")
        sql(f"ALTER TABLE {self.catalog}.d.t DROP COLUMN mail")
        self.assertIn(rewrite, self.warnings("t"))

        self.assertEqual(self.erase("t"), [])

        summaries = "PARTITION BY (mail) PROPERTIES ('write.summary.partition-limit' = '9')"
        self.create("summarised", summaries).delete("id = 2")
        [warning] = self.erase("summarised")
        cure = "write.metadata.previous-versions-max"
        self.assertIn(cure, warning)
        sql(f"ALTER TABLE {self.catalog}.d.summarised SET ('{cure}' = '1')")
        self.lake.load_table("d.appended").delete("id = 2")
        self.assertEqual(self.erase("appended"), [])
        self.assert_gone_after_a_cleanup()

    def test_erase_warns_of_a_table_that_the_compactor_declines(self):
        self.create("newer", "PROPERTIES ('gc.enabled' = 'false')")
        sql(f"ALTER TABLE {self.catalog}.d.newer SET ('format-version' = '3')")
        sql(f"ALTER TABLE {self.catalog}.d.newer DROP COLUMN mail")
        self.assertRaisesRegex(SqlError, "Trino or Spark", sql, self.recipe("newer")[0])
        self.assertRegex(self.warnings("newer"), "rewrite_data_files.*gc.enabled")
