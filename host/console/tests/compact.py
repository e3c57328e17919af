"""Writes web.carts in two files, and compacts them. Usage: compact.py URI TOKEN"""

import sys

import pyarrow as pa
from pyiceberg.catalog import load_catalog
from pyiceberg.io.pyarrow import _dataframe_to_data_files
from pyiceberg.table.snapshots import Operation

lake = load_catalog("lake", uri=sys.argv[1], warehouse="lake", token=sys.argv[2])
rows = pa.table({"id": [1, 2, 3]})
carts = lake.create_table("web.carts", rows.schema)
carts.append(rows)
carts.append(rows)

with carts.transaction() as transaction:
    with transaction.update_snapshot().overwrite() as rewrite:
        for task in carts.scan().plan_files():
            rewrite.delete_data_file(task.file)
        for file in _dataframe_to_data_files(carts.metadata, carts.scan().to_arrow(), carts.io):
            rewrite.append_data_file(file)
    # PyIceberg has no compaction, which differs from an overwrite only in this word.
    vars(transaction._updates[0].snapshot.summary)["operation"] = Operation.REPLACE
