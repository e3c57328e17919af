"""Finds the rows that only one of two snapshots has in its files, without reading these rows."""

from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import zip_longest
from operator import attrgetter

import pyarrow as pa
from pyiceberg.manifest import ManifestContent, ManifestFile
from pyiceberg.schema import Schema
from pyroaring import BitMap64

from quorate._compact.pipe import Refused
from quorate._diff.deletes import Deletes
from quorate._diff.files import Entry, Files
from quorate._diff.meaning import Meaning


@dataclass(frozen=True)
class Side:
    files: Files
    deletes: Deletes

    def entries(self) -> Iterator[Entry]:
        self.deletes.find_targets(self.deletes.all)
        return self.files.entries(self.files.manifests(ManifestContent.DATA))

    def marks_for(self, data: Entry) -> set[object]:
        return marks(self.deletes.applying(data) + self.deletes.disputed(data))


@dataclass(frozen=True)
class Part:
    """Some rows of a data file."""

    files: Files
    entry: Entry
    positions: BitMap64

    def batches(self, columns: Schema) -> Iterator[pa.RecordBatch]:
        start, last = 0, self.positions.max()
        for batch in self.files.batches(self.entry.file, columns):
            end = start + len(batch)
            if (count := self.positions.range_cardinality(start, end)) == len(batch):
                yield batch
            elif count:
                window = BitMap64()
                window.add_range(start, end)
                yield batch.take([position - start for position in self.positions & window])
            if (start := end) > last:
                return


@dataclass(frozen=True)
class Split:
    """The rows of two snapshots, by the side that has their places in the files."""

    gone: list[Part]
    come: list[Part]
    #: The number of rows on both sides. None if only the delete files that both share would tell.
    shared: int | None


def split(old: Side | None, new: Side | None, is_same_table: bool) -> Split:
    if old and new and is_same_table:
        return differing(old, new)
    found = Split(all_of(old), all_of(new), 0)
    earlier = {part.entry.file.file_path: part.entry for part in found.gone}
    for part in found.come:
        check_content(earlier.get(part.entry.file.file_path, part.entry), part.entry)
    return found


def check_content(was: Entry, now: Entry) -> None:
    """Refuses two entries of one location that describe different files."""
    sizes = {(one.file.record_count, one.file.file_size_in_bytes) for one in (was, now)}
    if len(sizes) > 1:
        raise overwritten(now)


def overwritten(entry: Entry) -> Refused:
    return Refused(
        f"the file {entry.file.file_path} was written again, so its earlier rows are lost; give "
        "each new file a new name"
    )


def all_of(side: Side | None) -> list[Part]:
    if side is None:
        return []
    parts = (Part(side.files, one, side.deletes.live(one)) for one in side.entries())
    return [part for part in parts if part.positions]


def differing(old: Side, new: Side) -> Split:
    meaning = Meaning(old.files.table, new.files.table)
    had_manifests, has_manifests = (one.files.manifests(ManifestContent.DATA) for one in (old, new))
    shared: list[int | None] = []
    changed_deletes = marks(old.deletes.all) ^ marks(new.deletes.all)
    for side in old, new:
        side.deletes.find_targets(one for one in side.deletes.all if mark(one) in changed_deletes)
    if meaning.is_equal_for_all and not changed_deletes:
        own = without(had_manifests, has_manifests)
        shared += [None if old.deletes.all else rows_in(one) for one in without(had_manifests, own)]
        had_manifests, has_manifests = own, without(has_manifests, had_manifests)
    # A snapshot can list a file twice, and then has its rows twice.
    by_path: dict[str, tuple[list[Entry], list[Entry]]] = defaultdict(lambda: ([], []))
    for at, (side, manifests) in enumerate([(old, had_manifests), (new, has_manifests)]):
        for entry in side.files.entries(manifests):
            by_path[entry.file.file_path][at].append(entry)
    gone, come = [], []
    for was, now in (pair for both in by_path.values() for pair in zip_longest(*both)):
        is_shared = False
        if was and now:
            check_content(was, now)
            is_shared = meaning.is_equal(new.files, was, now)
            if is_shared and was.sequence != now.sequence and was.bounds != now.bounds:
                raise overwritten(now)
            deletes = old.marks_for(was)
            if is_shared and deletes == new.marks_for(now):
                shared.append(None if deletes else was.file.record_count)
                continue
        had = old.deletes.live(was) if was else BitMap64()
        has = new.deletes.live(now) if now else BitMap64()
        both = had & has if is_shared else BitMap64()
        shared.append(len(both))
        if was and (only := had - both):
            gone.append(Part(old.files, was, only))
        if now and (only := has - both):
            come.append(Part(new.files, now, only))
    return Split(gone, come, None if None in shared else sum(one or 0 for one in shared))


def rows_in(manifest: ManifestFile) -> int | None:
    """Format 1 need not state these numbers."""
    added, existing = manifest.added_rows_count, manifest.existing_rows_count
    return None if added is None or existing is None else added + existing


def marks(deletes: list[Entry]) -> set[object]:
    return set(map(mark, deletes))


def mark(delete: Entry) -> object:
    """Returns all that decides which rows a delete file removes."""
    file = delete.file
    scope = delete.sequence, delete.partition, delete.target, tuple(file.equality_ids or ())
    return file.file_path, file.record_count, file.file_size_in_bytes, delete.span, scope


def without(own: list[ManifestFile], others: list[ManifestFile]) -> list[ManifestFile]:
    key = attrgetter("manifest_path", "manifest_length", "sequence_number", "partition_spec_id")
    shared, kept = Counter(map(key, others)), []
    for one in own:
        shared[key(one)] -= 1
        if shared[key(one)] < 0:
            kept.append(one)
    return kept
