"""Chooses the files to compact, lets Zamboni rewrite them, and commits beside other writers."""

import json
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress

from pyiceberg.exceptions import CommitFailedException
from pyiceberg.manifest import DataFile
from pyiceberg.utils.bin_packing import PackingIterator
from zamboni.backends.base import RewriteContext
from zamboni.backends.duckdb_arrow import DuckDBArrowBackend
from zamboni.committer import ReplaceCommitter, assert_supported_pyiceberg
from zamboni.config import CompactionConfig, MemoryMode
from zamboni.planner import FileGroup
from zamboni.profile import LiveFile

from quorate.compact_catalog import Catalog
from quorate.compact_pipe import LostRace, Refused, Worker
from quorate.compact_rebase import layout
from quorate.compact_snapshot import Replace
from quorate.compact_survey import Survey, survey

# A smaller file is compacted, unless `min_file_size_bytes` says otherwise.
SMALL_BYTES = 16 << 20
# The size of the files that are rewritten together. A larger file keeps its deletes.
GROUP_BYTES_MAX = 128 << 20
# The size of the rows of one new file in memory. The worker takes files of up to 256 MiB.
ROWS_BYTES_MAX = 128 << 20
# Finished groups are committed after this time, so a failure or a time limit loses little work.
COMMIT_SECONDS = 60
COMMITS_MAX = 10


def compact(worker: Worker) -> dict[str, object]:
    """Compacts the branch `main` of the worker's table. Returns the result of the task."""
    arguments = json.loads(worker.ask("arguments"))
    everything = arguments.pop("rewrite_all", False)
    small_bytes = arguments.pop("min_file_size_bytes", SMALL_BYTES)
    if arguments:
        raise Refused(f"the compactor does not take {', '.join(arguments)}")
    assert_supported_pyiceberg()
    catalog = Catalog(worker)
    start = survey(catalog.load_table(), {})
    files = size = new_files = 0
    for removed, added in rewrite(start, list(groups(start, small_bytes, everything))):
        commit(catalog, start, removed, added)
        files, new_files = files + len(removed), new_files + len(added)
        size += sum(file.file_size_in_bytes for file in removed)
    message = f"compacted {files} file{'s' * (files > 1)} into {new_files}"
    return {"message": message if files else "nothing to compact", "files": files, "bytes": size}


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
    start: Survey, chosen: list[list[DataFile]]
) -> Iterator[tuple[list[DataFile], list[DataFile]]]:
    """Yields the old and the new files of each commit. New files have the latest partitioning."""
    # Only sorting needs a connection to DuckDB.
    backend = DuckDBArrowBackend(None)
    config = CompactionConfig(memory_mode=MemoryMode.CHUNKED, read_ahead_bytes=0)
    removed: list[DataFile] = []
    added: list[DataFile] = []
    began = time.monotonic()
    for files in chosen:
        live = [LiveFile(file, None, file.spec_id, file.partition) for file in files]
        group = FileGroup(files[0].spec_id, files[0].partition, live, ROWS_BYTES_MAX)
        output = backend.rewrite(group, RewriteContext(table=start.table, config=config))
        if output.written_rows != output.source_live_rows:
            raise RuntimeError(f"{output.source_live_rows} rows became {output.written_rows}")
        removed += files
        added += output.data_files
        if files is chosen[-1] or time.monotonic() - began > COMMIT_SECONDS:
            yield removed, added
            removed, added, began = [], [], time.monotonic()


def commit(catalog: Catalog, start: Survey, removed: list[DataFile], added: list[DataFile]) -> None:
    """Replaces files in the latest table, if they still have the rows that were read."""
    paths = {file.file_path for file in removed}

    def basis(state: Survey) -> object:
        """Comparing states, and not the commits between them, also notices a rollback."""
        deletes = {file for file, targets in state.deletes.items() if targets & paths}
        return layout(state.table), paths & state.tasks.keys(), deletes

    for _ in range(COMMITS_MAX):
        now = survey(catalog.load_table(), start.deletes)
        if basis(now) != basis(start):
            break
        left = now.tasks.keys() - paths
        spent = [file for file, targets in now.deletes.items() if targets.isdisjoint(left)]
        with suppress(CommitFailedException):
            committer = ReplaceCommitter(producer_cls=Replace)
            committer.commit(now.table, removed=removed + spent, added=added)
            return
    raise LostRace
