"""Ends a rewrite of all files with a snapshot that no longer names the removed files.

A manifest keeps an entry for each file that its snapshot has removed. That entry has the file's
partition and the smallest and largest value of each column, so it can hold a deleted value for as
long as the snapshot is current. No reader needs these entries in a later snapshot.
"""

import time
import uuid

from pyiceberg.manifest import ManifestContent, ManifestFile, write_manifest, write_manifest_list
from pyiceberg.table import Table
from pyiceberg.table.snapshots import Operation, Snapshot, Summary

from quorate._compact.rebase import layout, manifests
from quorate._compact.survey import Survey

# By this key of the summary, `ERASE TABLE` knows that the snapshot has no deleted value.
ALL_REWRITTEN = "quorate.all-rewritten"


def needs_last_snapshot(start: Survey, now: Survey) -> bool:
    """Tells whether the files of `now` have only live rows, and no snapshot says so yet."""
    head = now.table.current_snapshot()
    if head is None or (head.summary and head.summary[ALL_REWRITTEN]):
        return False

    # Since the start, a writer may have deleted rows or columns, or rolled the table back.
    has_old_files = not start.tasks.keys().isdisjoint(now.tasks)
    has_deletes = any(task.delete_files for task in now.tasks.values())
    return layout(start.table) == layout(now.table) and not has_old_files and not has_deletes


def without_removed_files(now: Survey, stamp: dict[str, str]) -> Snapshot:
    """Writes the list of a snapshot with the same data files, and nothing else."""
    table = now.table
    head = table.current_snapshot()
    assert head is not None
    snapshot_id, number = table.metadata.new_snapshot_id(), table.metadata.next_sequence_number()

    # No delete file names a live data file, so all manifests of delete files can go.
    kept = []
    for manifest in manifests(table, head):
        has_live_files = manifest.has_added_files() or manifest.has_existing_files()
        if manifest.content != ManifestContent.DATA or not has_live_files:
            continue
        has_removed_files = manifest.deleted_files_count != 0
        kept.append(live_part(table, manifest, snapshot_id) if has_removed_files else manifest)

    path = new_location(table, f"snap-{snapshot_id}-{uuid.uuid4()}.avro")
    file = table.io.new_output(path)
    with write_manifest_list(2, file, snapshot_id, head.snapshot_id, number, "deflate") as out:
        out.add_manifests(kept)

    files = [task.file for task in now.tasks.values()]
    totals = {
        "total-data-files": len(files),
        "total-records": sum(file.record_count for file in files),
        "total-files-size": sum(file.file_size_in_bytes for file in files),
        "total-delete-files": 0,
        "total-position-deletes": 0,
        "total-equality-deletes": 0,
    }
    summary = {name: str(total) for name, total in totals.items()} | stamp
    return Snapshot.model_validate(
        {
            "snapshot-id": snapshot_id,
            "parent-snapshot-id": head.snapshot_id,
            "sequence-number": number,
            "timestamp-ms": int(time.time() * 1000),
            "manifest-list": path,
            "summary": Summary(Operation.REPLACE, **summary, **{ALL_REWRITTEN: "true"}),
            "schema-id": table.metadata.current_schema_id,
        }
    )


def live_part(table: Table, manifest: ManifestFile, snapshot_id: int) -> ManifestFile:
    """Writes a manifest with the live entries of another one."""
    spec = table.specs()[manifest.partition_spec_id]
    file = table.io.new_output(new_location(table, f"{uuid.uuid4()}-m0.avro"))
    with write_manifest(2, spec, table.schema(), file, snapshot_id, "deflate") as out:
        for entry in manifest.fetch_manifest_entry(table.io):
            out.existing(entry)
    return out.to_manifest_file()


def new_location(table: Table, name: str) -> str:
    return table.location_provider().new_metadata_location(name)
