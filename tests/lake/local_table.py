"""A table in a temporary folder, whose files a test makes by hand, and its worker."""

import json
import tempfile
import unittest
from collections import Counter
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as parquet
from pyiceberg.catalog.memory import InMemoryCatalog
from pyiceberg.manifest import DataFile, DataFileContent, FileFormat
from pyiceberg.partitioning import PartitionField, PartitionSpec
from pyiceberg.schema import Schema
from pyiceberg.table import CommitTableRequest
from pyiceberg.table.sorting import SortOrder
from pyiceberg.transforms import parse_transform
from pyiceberg.typedef import Record
from pyiceberg.types import NestedField
from quorate._compact.pipe import Refused
from quorate._compact.snapshot import DeleteManifestWriter
from quorate._compact.table import compact


def columns(**kinds):
    """Returns a schema of optional columns. The catalog numbers them from 1."""
    fields = enumerate(kinds.items(), 1)
    return Schema(*(NestedField(id, name, kind) for id, (name, kind) in fields))


def spec(*fields):
    """Returns a partitioning by pairs of a column's id and the name of a transform."""
    return PartitionSpec(
        *(
            PartitionField(source, 1000 + at, parse_transform(transform), f"part{at}")
            for at, (source, transform) in enumerate(fields)
        )
    )


class LocalTable:
    """Plays the worker for one table. Files without field ids are read by a name mapping."""

    def __init__(self, folder, schema, partitions=None, order=(), properties=None):
        self.catalog = InMemoryCatalog("local", warehouse=f"file://{folder}")
        self.catalog.create_namespace("n")
        order = SortOrder(*order) if order else SortOrder(order_id=0)
        table = self.catalog.create_table("n.t", schema, None, partitions or spec(), order)
        mapping = {"schema.name-mapping.default": table.schema().name_mapping.model_dump_json()}
        table.transaction().set_properties(mapping | (properties or {})).commit_transaction()
        self.folder = Path(folder)
        self.arguments, self.reads, self.made = {}, Counter(), 0

    def load(self):
        return self.catalog.load_table("n.t")

    def edit(self, document):
        """A test replaces this to give the compactor metadata that PyIceberg would not store."""

    def path(self):
        self.made += 1
        return self.folder / f"made-{self.made}.parquet"

    def add(self, rows, partition=(), **options):
        """Adds a file that Arrow writes with these options. Returns its location."""
        parquet.write_table(pa.table(rows), path := self.path(), **options)
        return self.adopt(path, partition)

    def delete(self, *pairs, partition=()):
        """Adds a delete file without bounds, for pairs of a location and a position."""
        paths, positions = zip(*sorted(pairs), strict=True)
        parquet.write_table(pa.table({"file_path": paths, "pos": positions}), path := self.path())
        return self.adopt(path, partition, content=DataFileContent.POSITION_DELETES)

    def adopt(self, path, partition=(), **entry):
        entry.setdefault("content", DataFileContent.DATA)
        if "record_count" not in entry:
            entry["record_count"] = parquet.read_metadata(path).num_rows
        entry |= {"file_format": FileFormat.PARQUET, "file_size_in_bytes": path.stat().st_size}
        file = DataFile.from_args(file_path=f"file://{path}", partition=Record(*partition), **entry)
        with self.load().transaction() as change, change.update_snapshot().fast_append() as append:
            if file.content != DataFileContent.DATA:
                append.new_manifest_writer = lambda spec: DeleteManifestWriter(
                    spec, append.schema(), append.new_manifest_output(), append.snapshot_id, "null"
                )
            append.append_data_file(file)
        return file.file_path

    def files(self):
        return [task.file for task in self.load().scan().plan_files()]

    def read(self, file):
        return parquet.ParquetFile(file.file_path.removeprefix("file://")).read()

    def column(self, name):
        """Returns the values that the data files hold, in their order. Times are numbers."""
        found = pa.concat_arrays([self.read(file)[name].combine_chunks() for file in self.files()])
        if pa.types.is_temporal(found.type):
            found = found.view(pa.int32() if found.type.bit_width == 32 else pa.int64())
        return found.to_pylist()

    def compact(self, **arguments):
        self.arguments = arguments
        return compact(self)["message"]

    def ask(self, request, *contents):
        match request:
            case "arguments":
                return json.dumps(self.arguments)
            case "metadata":
                self.edit(document := json.loads(self.load().metadata.model_dump_json()))
                return json.dumps(document)
            case {"read": path}:
                self.reads[path] += 1
                return Path(path.removeprefix("file://")).read_bytes()
            case {"create": path}:
                file = Path(path.removeprefix("file://"))
                file.parent.mkdir(parents=True, exist_ok=True)
                with file.open("xb") as out:
                    out.write(*contents)
                return b""
            case {"commit": commit}:
                name = {"identifier": {"namespace": ["n"], "name": "t"}}
                asked = CommitTableRequest.model_validate(json.loads(commit) | name)
                self.catalog.commit_table(self.load(), asked.requirements, asked.updates)
                return "true"


class LocalCase(unittest.TestCase):
    """A test of the compactor that needs no cluster."""

    maxDiff = None

    def table(self, schema, *arguments, **options):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        table = LocalTable(folder, schema, *arguments, **options)
        self.addCleanup(table.catalog.close)
        return table

    def assert_declines(self, table, reason):
        """Checks the reason, and that neither the table nor its folder has changed."""
        before = table.load().metadata_location, set(table.folder.rglob("*"))
        with self.assertRaisesRegex(Refused, reason) as caught:
            table.compact(rewrite_all=True)
        self.assertEqual((table.load().metadata_location, set(table.folder.rglob("*"))), before)
        return str(caught.exception)
