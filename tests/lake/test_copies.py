"""The metadata files of moments and branches. The last frontend is an observer."""

from pathlib import Path

from clients import pyiceberg, rows
from pyiceberg.table import StaticTable
from test_moments import Case, clean_next_week, local
from tools import quorate, sql

LOGIN = "reader:a-long-secret"


class Copies(Case):
    def file(self, warehouse: str) -> Path:
        """Loads the table at the observer, and checks the rows by its file alone."""
        table = pyiceberg(-1, warehouse, credential=LOGIN).load_table(self.name("t"))
        self.assertTrue(table.metadata_location.startswith(f"{table.location()}/metadata/"))
        found = StaticTable.from_metadata(table.metadata_location).scan().to_arrow()
        self.assertEqual(found, rows(1))
        return local(table.metadata_location)

    def test_a_reader_gets_files_that_stay_as_long_as_their_tag_or_branch(self) -> None:
        table = self.create("t", 1)
        sql(
            "CREATE USER reader IDENTIFIED BY 'a-long-secret'",
            f"GRANT SELECT ON TABLE lake.{self.name('t')} TO USER reader",
            "CREATE BRANCH dev ON CATALOG lake",
        )
        places, files = [self.tag(), "lake@dev"], set()
        for id in (2, 3):
            sql("SHOW CATALOGS", frontend=-1)
            files |= {self.file(place) for place in places}
            table.append(rows(id))
        quorate("lake", "check", "lake")
        clean_next_week("--unknown-tables")
        self.assertEqual([file for file in files if not file.exists()], [])
        sql("DROP TAG good ON CATALOG lake", "DROP BRANCH dev ON CATALOG lake")
        clean_next_week()
        self.assertEqual([file for file in files if file.exists()], [])
        self.assert_rows("t", [1, 2, 3])

    def test_a_moment_can_be_read_although_its_file_cannot_be_written(self) -> None:
        table = self.create("t", 1)
        (local(table.location()) / "quorate-moment").write_text("in the way")
        self.assert_rows("t", [1], self.tag())
