"""A table whose metadata and files a test writes itself, also those that PyIceberg cannot."""

import json
import time
import uuid
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as parquet
import requests
from pyiceberg import manifest
from pyiceberg.io.pyarrow import PyArrowFileIO
from pyiceberg.partitioning import PartitionSpec
from pyiceberg.schema import Schema
from pyiceberg.typedef import Record

MAPPING = "schema.name-mapping.default"


def mapping_of(kind):
    if isinstance(kind, str):
        return []
    names = [name for name in ("element", "key", "value") if name in kind]
    fields = [{"id": kind[f"{name}-id"], "name": name, "type": kind[name]} for name in names]
    return [
        {"field-id": one["id"], "names": [one["name"]], "fields": mapping_of(one["type"])}
        for one in kind.get("fields", fields)
    ]


class HandTable:
    """A table of format 3. Its files have no field ids, so a name mapping gives them."""

    def __init__(self, lake, db, definition):
        lake.sql(f"CREATE TABLE {db}.t {definition} PROPERTIES ('format-version' = '3')")
        self.url = lake.catalog.url(f"namespaces/{db}/tables/t")
        self.map(mapping_of(self.metadata()["schemas"][0]))

    def metadata(self):
        return requests.get(self.url).json()["metadata"]

    def update(self, *updates):
        commit = {"requirements": [], "updates": updates}
        answer = requests.post(self.url, json=commit, headers={"Quorate-Expiry": "partial"})
        assert answer.ok, answer.text

    def map(self, mapping):
        self.update({"action": "set-properties", "updates": {MAPPING: json.dumps(mapping)}})

    def edit_fields(self, edit):
        schema = self.metadata()["schemas"][-1]
        edit(schema["fields"])
        current = {"action": "set-current-schema", "schema-id": -1}
        self.update({"action": "add-schema", "schema": schema}, current)

    def overwrite(self, rows, name=None, partition=()):
        """Makes a snapshot that has only one file, with these rows."""
        table = self.metadata()
        folder = Path(table["location"].removeprefix("file://"))
        path = folder / f"{name or uuid.uuid4()}.parquet"
        parquet.write_table(rows := pa.table(rows), path, store_schema=False)
        file = manifest.DataFile.from_args(
            content=manifest.DataFileContent.DATA,
            file_path=f"file://{path}",
            file_format=manifest.FileFormat.PARQUET,
            partition=Record(*partition),
            record_count=len(rows),
            file_size_in_bytes=path.stat().st_size,
        )
        id = table["last-sequence-number"] + 1
        spec = PartitionSpec.model_validate(table["partition-specs"][0])
        schema = Schema.model_validate(table["schemas"][0]) if partition else Schema()
        first, second = (
            PyArrowFileIO().new_output(f"file://{folder}/{uuid.uuid4()}.avro") for _ in range(2)
        )
        with manifest.write_manifest(2, spec, schema, first, id, "null") as entries:
            entries.add(manifest.ManifestEntry.from_args(snapshot_id=id, data_file=file))
        with manifest.write_manifest_list(2, second, id, None, id, "null") as listing:
            listing.add_manifests([entries.to_manifest_file()])
        snapshot = {
            "snapshot-id": id,
            "sequence-number": id,
            "timestamp-ms": int(time.time() * 1000),
            "manifest-list": second.location,
            "summary": {"operation": "overwrite"},
            "first-row-id": table["next-row-id"],
            "added-rows": len(rows),
        } | ({"parent-snapshot-id": id - 1} if id > 1 else {})
        self.update({"action": "add-snapshot", "snapshot": snapshot}, ref("main", "branch", id))


def ref(name, kind, id):
    return {"action": "set-snapshot-ref", "ref-name": name, "type": kind, "snapshot-id": id}
