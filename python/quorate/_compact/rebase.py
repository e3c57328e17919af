"""Moves the snapshot of a compaction behind the appends that were committed first.

A new snapshot needs all manifests of the table, so a steady writer would always be faster. The move
needs only manifest lists.
"""

import time
import uuid

from pyiceberg.manifest import (
    ManifestContent,
    ManifestFile,
    read_manifest_list,
    write_manifest_list,
)
from pyiceberg.table import Table
from pyiceberg.table.snapshots import Operation, Snapshot, Summary


def layout(table: Table) -> object:
    """Returns the facts besides its files that a table must keep during a compaction."""
    place = (table.metadata.table_uuid, table.location())
    return place, table.schema(), table.spec(), table.sort_order(), table.name_mapping()


def rebased(own: Snapshot, old: Table, new: Table) -> Snapshot | None:
    """Returns a snapshot for `new` in place of one for `old`, if writers have only added rows."""
    parent, head = old.current_snapshot(), new.current_snapshot()
    if parent is None or head is None or layout(old) != layout(new):
        return None
    if (added := appended(new, parent, head)) is None:
        return None
    number, kept = new.metadata.next_sequence_number(), manifests(new, own)
    path = f"{own.manifest_list.rpartition('/')[0]}/snap-{own.snapshot_id}-{uuid.uuid4()}.avro"
    for manifest in kept:
        if manifest.added_snapshot_id == own.snapshot_id:
            manifest.sequence_number = number
            if manifest.min_sequence_number == own.sequence_number:
                manifest.min_sequence_number = number
    file = new.io.new_output(path)
    with write_manifest_list(2, file, own.snapshot_id, head.snapshot_id, number, "deflate") as out:
        out.add_manifests(added + kept)
    changes = {
        "parent_snapshot_id": head.snapshot_id,
        "sequence_number": number,
        "timestamp_ms": int(time.time() * 1000),
        "manifest_list": path,
        "summary": summary(own, parent, head),
    }
    return own.model_copy(update=changes)


def manifests(table: Table, snapshot: Snapshot) -> list[ManifestFile]:
    """Reads a list past PyIceberg's cache, whose entries must not change."""
    return list(read_manifest_list(table.io.new_input(snapshot.manifest_list)))


def appended(table: Table, parent: Snapshot, head: Snapshot) -> list[ManifestFile] | None:
    """Returns the manifests that `head` has gained, if new data files are the only difference."""

    def live(snapshot: Snapshot) -> dict[object, ManifestFile]:
        return {
            (one.manifest_path, one.sequence_number): one
            for one in manifests(table, snapshot)
            if one.has_added_files() or one.has_existing_files()
        }

    def is_append(manifest: ManifestFile) -> bool:
        # A rollback can bring back an older file, which needs its delete files.
        is_newer = manifest.min_sequence_number > (parent.sequence_number or 0)
        return is_newer and manifest.content == ManifestContent.DATA

    before, after = live(parent), live(head)
    added = [manifest for key, manifest in after.items() if key not in before]
    return added if before.keys() <= after.keys() and all(map(is_append, added)) else None


def summary(own: Snapshot, parent: Snapshot, head: Snapshot) -> Summary:
    """Adds the appends to the totals. Leaves out each total that a writer has left out."""
    counts, before, after = (
        dict(one.summary.additional_properties) if one.summary else {}
        for one in (own, parent, head)
    )
    for name in [name for name in counts if name.startswith("total-")]:
        total = int(counts.pop(name))
        if name in before and name in after:
            counts[name] = str(total + int(after[name]) - int(before[name]))
    return Summary(Operation.REPLACE, **counts)
