"""Refuses a manifest list or a manifest that decodes, but has less than its parent counts.

Such a file is cut after its header, or between two blocks. Writers get their numbers wrong too, so
one wrong number alone proves no loss. A merge has the same checks, and more for long lists.
"""

from pyiceberg.io import InputFile
from pyiceberg.manifest import ManifestFile
from pyiceberg.table.snapshots import Snapshot

from quorate._compact.pipe import Refused


def check_list(snapshot: Snapshot, manifests: list[ManifestFile]) -> None:
    def count(name: str) -> int:
        text = (snapshot.summary[name] if snapshot.summary is not None else None) or ""
        return int(text) if text.isdecimal() else 0

    if manifests:
        # Some releases of DuckDB count delete files as data files.
        added = count("added-data-files") + count("added-delete-files")
        counts = [_live_files(one) for one in manifests]
        is_cut = None not in counts and sum(one or 0 for one in counts) < added
    else:
        adds = any(map(count, ("added-data-files", "added-delete-files", "added-records")))
        is_cut = adds or bool(count("deleted-data-files") and count("total-data-files"))
    if is_cut:
        raise _cut(snapshot.manifest_list)


def check_manifest(manifest: ManifestFile, file: InputFile, sync: bytes, live_files: int) -> None:
    """Asks the store again only if files seem to be missing. `sync` ends each block of the file."""
    stated = _live_files(manifest)
    if stated is None:
        is_cut = len(file) < manifest.manifest_length
    elif live_files < stated:
        with file.open() as stream:
            content = stream.read()
        # PyIceberg takes zeros in the place of a block for the end of the file.
        is_cut = len(content) != manifest.manifest_length or not content.endswith(sync)
    else:
        is_cut = False
    if is_cut:
        raise _cut(manifest.manifest_path)


def _live_files(manifest: ManifestFile) -> int | None:
    """Format 1 need not state these numbers."""
    added, existing = manifest.added_files_count, manifest.existing_files_count
    return None if added is None or existing is None else added + existing


def _cut(path: str) -> Refused:
    return Refused(f"the file {path} is cut short; put it back from a copy")
