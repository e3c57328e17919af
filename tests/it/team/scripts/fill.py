"""Gives the team's database 100 tables: the sample, file by file, and others with one column."""

import pyarrow as pa
import pyarrow.parquet as pq
import quorate
from pyiceberg.catalog import load_catalog

TABLES = 100
NUMBERS = pa.schema({"number": pa.int64()})

lake = load_catalog("lake")
with quorate.start(sample=True) as sample:
    for name in sample.catalog.list_tables("shop"):
        source = sample.catalog.load_table(name)
        copy = lake.create_table(
            name, source.schema(), partition_spec=source.spec(), properties=source.properties
        )
        with copy.transaction() as transaction:
            for task in source.scan().plan_files():
                transaction.append(
                    pq.ParquetFile(task.file.file_path.removeprefix("file://")).read()
                )

# The writer only appends, and may lose a race against a compaction.
lake.create_table("shop.events", NUMBERS, properties={"commit.retry.num-retries": "4"})
for number in range(len(lake.list_tables("shop")), TABLES):
    lake.create_table(f"shop.table_{number}", NUMBERS)
