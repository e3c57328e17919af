"""Chooses the files to compact, has them rewritten and proven, and commits beside other writers."""

import json
import tempfile
import time
from collections import Counter, defaultdict
from collections.abc import Iterator
from contextlib import closing, suppress
from functools import cache, partial
from pathlib import Path

from duckdb import DuckDBPyConnection
from pyiceberg.exceptions import CommitFailedException
from pyiceberg.manifest import DataFile
from pyiceberg.utils.bin_packing import PackingIterator
from zamboni.committer import ReplaceCommitter, assert_supported_pyiceberg

from quorate._compact.catalog import Catalog
from quorate._compact.erase import needs_last_snapshot, without_removed_files
from quorate._compact.pipe import LostRace, Refused, Worker
from quorate._compact.proof import prove, prove_targets
from quorate._compact.proof_rows import connect
from quorate._compact.read import named_files
from quorate._compact.rebase import layout
from quorate._compact.scratch import Scratch
from quorate._compact.snapshot import Replace
from quorate._compact.survey import Survey, TargetsOf, survey
from quorate._compact.write import rewritten

# A smaller file is compacted, unless `min_file_size_bytes` says otherwise.
SMALL_BYTES = 16 << 20
# The size of the files that are rewritten together. A larger file keeps its deletes.
GROUP_BYTES_MAX = 128 << 20
# Finished groups are committed after this time, so a failure or a time limit loses little work.
COMMIT_SECONDS = 60
# They are also committed at this size, because their files wait on the local disk.
COMMIT_BYTES = 1 << 30
COMMITS_MAX = 10
# Tells the snapshots of this compactor from those of release 0.3.0, which had no proof.
STAMP = {"quorate.proven": "true"}


def compact(worker: Worker) -> dict[str, object]:
    """Compacts the branch `main` of the worker's table. Returns the result of the task."""
    arguments = json.loads(worker.ask("arguments"))
    everything = arguments.pop("rewrite_all", False)
    small_bytes = arguments.pop("min_file_size_bytes", SMALL_BYTES)
    if arguments:
        raise Refused(f"the compactor does not take {', '.join(arguments)}")
    assert_supported_pyiceberg()
    catalog = Catalog(worker)
    files = size = new_files = 0
    message = "nothing to compact"
    with tempfile.TemporaryDirectory() as folder, closing(connect(Path(folder))) as duck:
        scratch = Scratch(worker, Path(folder))
        targets_of = cache(partial(targets, scratch, duck))
        start = survey(catalog.load_table(), targets_of)
        chosen = list(groups(start, small_bytes, everything))
        try:
            for removed, added in rewrite(start, chosen, scratch, duck):
                commit(catalog, start, targets_of, removed, added, scratch)
                files, new_files = files + len(removed), new_files + len(added)
                size += sum(file.file_size_in_bytes for file in removed)
                message = f"compacted {files} file{'s' * (files > 1)} into {new_files}"
        except Refused as refusal:
            if files:
                raise Refused(f"{refusal}; it has proven and {message} before") from refusal
            raise
        if everything:
            forget_removed_files(catalog, start, targets_of)
    return {"message": message, "files": files, "bytes": size}


def targets(scratch: Scratch, duck: DuckDBPyConnection, delete: DataFile) -> set[str]:
    """Returns the paths of the data files that a delete file names."""
    file = scratch.fetch(delete)
    prove_targets(duck, file, found := named_files(file))
    scratch.drop(delete)
    return found


def groups(start: Survey, small_bytes: int, everything: bool) -> Iterator[list[DataFile]]:
    """Yields the files that are rewritten together. Each group is in one partition."""

    def is_due(file: DataFile) -> bool:
        has_deletes = bool(start.tasks[file.file_path].delete_files)
        return everything or has_deletes and file.file_size_in_bytes <= GROUP_BYTES_MAX

    partitions: dict[object, list[DataFile]] = defaultdict(list)
    # Manifests list the newest files first.
    for file in (task.file for task in reversed(start.tasks.values())):
        if file.file_size_in_bytes < small_bytes or is_due(file):
            partitions[file.spec_id, file.partition].append(file)
    wanted = int(start.table.properties.get("write.target-file-size-bytes", GROUP_BYTES_MAX))
    target = min(wanted, GROUP_BYTES_MAX)
    for files in partitions.values():
        for group in PackingIterator(files, target, 1, lambda file: file.file_size_in_bytes):
            if len(group) > 1 or is_due(group[0]):
                yield group


def rewrite(
    start: Survey, chosen: list[list[DataFile]], scratch: Scratch, duck: DuckDBPyConnection
) -> Iterator[tuple[list[DataFile], list[DataFile]]]:
    """Yields the old and the new files of each commit. The new files are proven, and local."""

    def deletes_of(files: list[DataFile]) -> set[DataFile]:
        return {one for file in files for one in start.tasks[file.file_path].delete_files}

    # A delete file stays on the local disk until its last group is done.
    uses = Counter(delete for files in chosen for delete in deletes_of(files))
    removed: list[DataFile] = []
    added: list[DataFile] = []
    began, size = time.monotonic(), 0
    for files in chosen:
        old, deletes = ([scratch.fetch(one) for one in some] for some in (files, deletes_of(files)))
        new = rewritten(start.table, old, deletes, scratch)
        prove(duck, start.table, old, deletes, new)
        uses.subtract(delete.entry for delete in deletes)
        for file in old + [delete for delete in deletes if not uses[delete.entry]]:
            scratch.drop(file.entry)
        removed += files
        added += [file.entry for file in new]
        size += sum(file.entry.file_size_in_bytes for file in new)
        if files is chosen[-1] or size > COMMIT_BYTES or time.monotonic() - began > COMMIT_SECONDS:
            yield removed, added
            removed, added, began, size = [], [], time.monotonic(), 0


def commit(
    catalog: Catalog,
    start: Survey,
    targets_of: TargetsOf,
    removed: list[DataFile],
    added: list[DataFile],
    scratch: Scratch,
) -> None:
    """Replaces files in the latest table, if they still have the rows that were read."""
    paths = {file.file_path for file in removed}

    def basis(state: Survey) -> object:
        """Comparing states, and not the commits between them, also notices a rollback."""
        deletes = {file for file, named in state.deletes.items() if named & paths}
        return layout(state.table), paths & state.tasks.keys(), deletes

    for attempt in range(COMMITS_MAX):
        try:
            now = survey(catalog.load_table(), targets_of)
        except Refused as refusal:
            # A writer has done that since the start. The next task declines before it writes.
            raise LostRace from refusal
        if basis(now) != basis(start):
            break
        if attempt == 0:
            for file in added:
                scratch.publish(file)
        left = now.tasks.keys() - paths
        spent = [file for file, named in now.deletes.items() if named.isdisjoint(left)]
        with suppress(CommitFailedException):
            committer = ReplaceCommitter(producer_cls=Replace, snapshot_properties=STAMP)
            committer.commit(now.table, removed=removed + spent, added=added)
            return
    raise LostRace


def forget_removed_files(catalog: Catalog, start: Survey, targets_of: TargetsOf) -> None:
    """Commits the last snapshot of a rewrite of all files, if the table still needs one.

    Giving up loses no work, and `ERASE TABLE` then asks for another rewrite.
    """
    for _ in range(COMMITS_MAX):
        try:
            now = survey(catalog.load_table(), targets_of)
        except Refused:
            return
        if not needs_last_snapshot(start, now):
            return
        with suppress(CommitFailedException):
            catalog.commit_snapshot(now.table, without_removed_files(now, STAMP))
            return
