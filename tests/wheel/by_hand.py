"""A table whose metadata and files a test writes itself, also those that PyIceberg cannot."""

import json
import time
import uuid
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as parquet
import requests
from commits import DeleteManifest
from pyiceberg import manifest
from pyiceberg.io.pyarrow import PyArrowFileIO
from pyiceberg.partitioning import PartitionSpec
from pyiceberg.schema import Schema
from pyiceberg.typedef import Record

MAPPING = "schema.name-mapping.default"
POSITIONS = pa.schema(
    pa.field(name, kind, metadata={"PARQUET:field_id": id})
    for name, kind, id in [("file_path", "string", "2147483546"), ("pos", "int64", "2147483545")]
)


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

    def drop(self):
        requests.delete(self.url).raise_for_status()

    def map(self, mapping):
        self.update({"action": "set-properties", "updates": {MAPPING: json.dumps(mapping)}})

    def edit_fields(self, edit, *first):
        schema = self.metadata()["schemas"][-1]
        edit(schema["fields"])
        current = {"action": "set-current-schema", "schema-id": -1}
        self.update(*first, {"action": "add-schema", "schema": schema}, current)

    def overwrite(self, rows, name=None, partition=(), bounds=None, **options):
        """Makes a snapshot that has only one file, with these rows. Returns its location."""
        return self._commit(rows, name, partition, bounds, **options)

    def delete_first_row(self, path, partition):
        listing = PyArrowFileIO().new_input(self.metadata()["snapshots"][-1]["manifest-list"])
        data = list(manifest.read_manifest_list(listing))
        self._commit(pa.table([[path], [0]], schema=POSITIONS), None, partition, None, data)

    def _commit(self, rows, name, partition, bounds, data=(), **options):
        """With the manifests `data`, the rows are position deletes for their files."""
        table = self.metadata()
        folder = Path(table["location"].removeprefix("file://"))
        path = folder / f"{name or uuid.uuid4()}.parquet"
        parquet.write_table(rows := pa.table(rows), path, store_schema=False, **options)
        file = manifest.DataFile.from_args(
            content=manifest.DataFileContent["POSITION_DELETES" if data else "DATA"],
            file_path=f"file://{path}",
            file_format=manifest.FileFormat.PARQUET,
            partition=Record(*partition),
            record_count=len(rows),
            file_size_in_bytes=path.stat().st_size,
            lower_bounds=bounds,
        )
        id = table["last-sequence-number"] + 1
        spec = PartitionSpec.model_validate(table["partition-specs"][0])
        schema = Schema.model_validate(table["schemas"][0]) if partition else Schema()
        first, second = (
            PyArrowFileIO().new_output(f"file://{folder}/{uuid.uuid4()}.avro") for _ in range(2)
        )
        writer = DeleteManifest if data else manifest.ManifestWriterV2
        with writer(spec, schema, first, id, "null") as entries:
            entries.add(manifest.ManifestEntry.from_args(snapshot_id=id, data_file=file))
        with manifest.write_manifest_list(2, second, id, None, id, "null") as listing:
            listing.add_manifests([entries.to_manifest_file(), *data])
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
        return file.file_path


def ref(name, kind, id):
    return {"action": "set-snapshot-ref", "ref-name": name, "type": kind, "snapshot-id": id}
