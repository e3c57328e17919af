"""Tables and views whose metadata and files a test writes itself, where PyIceberg cannot."""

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


class HandMade:
    """An object with the name `t`."""

    def __init__(self, lake, db, kind):
        self.name, self._route = f"{db}.t", f"namespaces/{db}/{kind}/t"
        self.use(lake)

    def use(self, state):
        """Sends all further requests to this catalog or branch."""
        self.state, self.url = state, state.catalog.url(self._route)

    def metadata(self):
        return requests.get(self.url).json()["metadata"]

    def update(self, *updates):
        commit = {"requirements": [], "updates": updates}
        answer = requests.post(self.url, json=commit, headers={"Quorate-Expiry": "partial"})
        assert answer.ok, answer.text

    def drop(self):
        requests.delete(self.url).raise_for_status()


class HandView(HandMade):
    def __init__(self, lake, db, query):
        super().__init__(lake, db, "views")
        queries = [{"type": "sql", "sql": query, "dialect": one} for one in ("spark", "trino")]
        version = {"version-id": 1, "timestamp-ms": 1, "schema-id": 0, "summary": {}}
        version |= {"representations": queries, "default-namespace": ["a"]}
        fields = [{"id": id, "name": f"c{id}", "type": "int", "required": False} for id in (1, 2)]
        schema = {"type": "struct", "fields": fields}
        view = {"name": "t", "schema": schema, "view-version": version, "properties": {}}
        requests.post(self.url.removesuffix("/t"), json=view).raise_for_status()

    def edit(self, edit):
        """`edit` changes a version that also has the members `fields` and `properties`."""
        view = self.metadata()
        schema = view["schemas"][-1]
        edit(version := view["versions"][-1] | {"fields": schema["fields"], "properties": {}})
        self.update(
            {"action": "set-properties", "updates": version.pop("properties")},
            {"action": "add-schema", "schema": schema | {"fields": version.pop("fields")}},
            {"action": "add-view-version", "view-version": version | {"schema-id": -1}},
            {"action": "set-current-view-version", "view-version-id": -1},
        )


class HandTable(HandMade):
    """Its files have no field ids, so a name mapping gives them."""

    def __init__(self, lake, db, definition, version=3):
        super().__init__(lake, db, "tables")
        lake.sql(f"CREATE TABLE {db}.t {definition} PROPERTIES ('format-version' = '{version}')")
        self.map(mapping_of(self.metadata()["schemas"][0]))
        self._named = {}

    def map(self, mapping):
        self.update({"action": "set-properties", "updates": {MAPPING: json.dumps(mapping)}})

    def edit_fields(self, edit, *first, **members):
        schema = self.metadata()["schemas"][-1] | members
        edit(schema["fields"])
        current = {"action": "set-current-schema", "schema-id": -1}
        self.update(*first, {"action": "add-schema", "schema": schema}, current)

    def overwrite(self, rows, name=None, partition=(), bounds=None, **options):
        """Makes a snapshot that has only one file, with these rows. Returns its location."""
        return self._commit(rows, name, partition, bounds, **options)

    def delete_first_row(self, path, partition):
        rows = pa.table([[path], [0]], schema=POSITIONS)
        self._delete(rows, partition, content=manifest.DataFileContent.POSITION_DELETES)

    def delete_equal(self, values, partition=(), **entry):
        """Deletes by the first column, `id`."""
        schema = pa.schema([pa.field("id", values.type, metadata={"PARQUET:field_id": "1"})])
        entry |= {"content": manifest.DataFileContent.EQUALITY_DELETES, "equality_ids": [1]}
        self._delete(pa.table([values], schema=schema), partition, **entry)

    def _delete(self, rows, partition, **entry):
        listing = PyArrowFileIO().new_input(self.metadata()["snapshots"][-1]["manifest-list"])
        self._commit(rows, None, partition, None, list(manifest.read_manifest_list(listing)), entry)

    def _commit(self, rows, name, partition, bounds, data=(), entry=None, **options):
        """With the manifests `data`, the rows are deletes. `entry` is for the file's manifest."""
        table = self.metadata()
        folder = Path(table["location"].removeprefix("file://"))
        folder.mkdir(parents=True, exist_ok=True)
        name = name or uuid.uuid4()
        path = self._named.setdefault(name, folder / f"{name}.parquet")
        parquet.write_table(rows := pa.table(rows), path, store_schema=False, **options)
        plain = {
            "content": manifest.DataFileContent.DATA,
            "file_format": manifest.FileFormat.PARQUET,
        }
        file = manifest.DataFile.from_args(
            **plain | (entry or {}),
            file_path=f"file://{path}",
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
