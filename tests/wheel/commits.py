"""Commits the files that neither PyIceberg nor DuckDB writes."""

import uuid
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as parquet
from pyiceberg import manifest
from pyiceberg.io.pyarrow import schema_to_pyarrow
from pyiceberg.manifest import DataFile, DataFileContent, FileFormat, ManifestContent
from pyiceberg.table.snapshots import Operation, Snapshot, Summary
from pyiceberg.table.update import AddSnapshotUpdate, SetSnapshotRefUpdate
from pyiceberg.typedef import Record


class DeleteManifest(manifest.ManifestWriterV2):
    def content(self):
        return ManifestContent.DELETES

    @property
    def _meta(self):
        return super()._meta | {"content": "deletes"}


def delete_equal(table, rows, *, columns=None, partition=(), file_format=FileFormat.PARQUET):
    """Commits an equality delete, as Flink does. `rows` are dictionaries."""
    table.refresh()
    columns = columns or list(rows[0])
    schema, parent = table.schema(), table.current_snapshot()
    stem = f"{table.location()}/metadata/{uuid.uuid4()}"
    with table.io.new_output(f"{stem}.parquet").create() as stream:
        wanted = schema_to_pyarrow(schema.select(*columns))
        parquet.write_table(pa.Table.from_pylist(rows, wanted), stream)
    file = DataFile.from_args(
        content=DataFileContent.EQUALITY_DELETES,
        file_path=f"{stem}.parquet",
        file_format=file_format,
        partition=Record(*partition),
        record_count=len(rows),
        file_size_in_bytes=len(table.io.new_input(f"{stem}.parquet")),
        equality_ids=[schema.find_field(name).field_id for name in columns],
    )
    id, sequence = table.metadata.new_snapshot_id(), table.metadata.next_sequence_number()
    output = table.io.new_output(f"{stem}-m.avro")
    with DeleteManifest(table.spec(), schema, output, id, "null") as deletes:
        deletes.add(manifest.ManifestEntry.from_args(snapshot_id=id, data_file=file))
    output = table.io.new_output(f"{stem}-list.avro")
    with manifest.write_manifest_list(2, output, id, parent.snapshot_id, sequence, "null") as both:
        both.add_manifests([deletes.to_manifest_file(), *parent.manifests(table.io)])
    snapshot = Snapshot(
        snapshot_id=id,
        parent_snapshot_id=parent.snapshot_id,
        sequence_number=sequence,
        manifest_list=output.location,
        summary=Summary(Operation.DELETE),
        schema_id=schema.schema_id,
    )
    head = SetSnapshotRefUpdate(ref_name="main", type="branch", snapshot_id=id)
    table.catalog.commit_table(table, (), (AddSnapshotUpdate(snapshot=snapshot), head))
    table.refresh()


def commit_refused_delete(table):
    """Commits the files of DuckDB's refused DELETE, as earlier releases did.

    The catalog checks only a snapshot whose summary counts delete files.
    """
    table.refresh()
    known = {Path(one.manifest_list).name for one in table.snapshots()}
    folder = Path(table.location().removeprefix("file://"), "metadata")
    [refused] = [path for path in folder.glob("snap-*.avro") if path.name not in known]
    snapshot = Snapshot(
        snapshot_id=int(refused.name.split("-")[1]),
        parent_snapshot_id=table.metadata.current_snapshot_id,
        sequence_number=table.metadata.next_sequence_number(),
        manifest_list=f"file://{refused}",
        summary=Summary(Operation.DELETE),
        schema_id=table.schema().schema_id,
    )
    head = SetSnapshotRefUpdate(ref_name="main", type="branch", snapshot_id=snapshot.snapshot_id)
    table.catalog.commit_table(table, (), (AddSnapshotUpdate(snapshot=snapshot), head))
