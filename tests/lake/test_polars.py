"""Polars reads and writes tables that PyIceberg loads."""

import polars as pl
from clients import Case, duck


class Polars(Case):
    def load(self):
        return self.lakes[0].load_table(self.name("t"))

    def read(self, **options):
        return pl.scan_iceberg(self.load(), **options).sort("id").collect().rows()

    def test_appends_overwrites_and_travels_in_time(self):
        first = self.create("t", 1).current_snapshot().snapshot_id
        pl.DataFrame({"id": [2], "total": [2.5]}).write_iceberg(self.load(), mode="append")
        pl.LazyFrame({"id": [3], "total": [3.5]}).sink_iceberg(self.load(), mode="append")
        self.assertEqual(self.read(), [(1, 10.0), (2, 2.5), (3, 3.5)])
        pl.DataFrame({"id": [4], "total": [4.5]}).write_iceberg(self.load(), mode="overwrite")
        self.assertEqual((self.read(), self.ids("t")), ([(4, 4.5)], [4]))
        self.assertEqual(self.read(snapshot_id=first), [(1, 10.0)])

    def test_applies_deletes_and_follows_a_renamed_column(self):
        self.create("t", 1, 2, 3)
        duck(0).sql(f"DELETE FROM lake.{self.name('t')} WHERE id = 2")
        self.load().update_schema().rename_column("total", "price").commit()
        found = pl.scan_iceberg(self.load()).filter(pl.col("price") > 10).collect()
        self.assertEqual(found.rows(), [(3, 30.0)])
