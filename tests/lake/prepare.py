"""Writes Parquet files with one row each, and an Iceberg manifest for each file.

Usage: prepare.py FOLDER COUNT. The column `id` contains the numbers from 0 on. The output has a
line for each manifest, with its URL and its length.
"""

import sys
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as parquet
from pyiceberg.io.pyarrow import PyArrowFileIO, schema_to_pyarrow
from pyiceberg.manifest import (
    DataFile,
    DataFileContent,
    FileFormat,
    ManifestEntry,
    write_manifest,
)
from pyiceberg.partitioning import UNPARTITIONED_PARTITION_SPEC
from pyiceberg.schema import Schema
from pyiceberg.typedef import Record
from pyiceberg.types import LongType, NestedField

UNCOMPRESSED = "null"

folder, count = Path(sys.argv[1]).absolute(), int(sys.argv[2])
folder.mkdir(parents=True, exist_ok=True)
schema = Schema(NestedField(1, "id", LongType(), required=False))
io = PyArrowFileIO()
manifests = []
for id in range(count):
    path = folder / f"{id}.parquet"
    parquet.write_table(pa.table({"id": [id]}, schema_to_pyarrow(schema)), path)
    data = DataFile.from_args(
        content=DataFileContent.DATA,
        file_path=path.as_uri(),
        file_format=FileFormat.PARQUET,
        partition=Record(),
        record_count=1,
        file_size_in_bytes=path.stat().st_size,
    )
    output = io.new_output((folder / f"{id}.avro").as_uri())
    # Without a snapshot id, the entries take that of the manifest list that refers to them.
    with write_manifest(
        2, UNPARTITIONED_PARTITION_SPEC, schema, output, None, UNCOMPRESSED
    ) as writer:
        writer.add(ManifestEntry.from_args(data_file=data))
    manifests.append(writer.to_manifest_file())

for manifest in manifests:
    print(manifest.manifest_path, manifest.manifest_length)
