"""Keeps files on the local disk, where the writer and the proof read the same bytes.

The worker cannot delete a file, so a new file waits here until it is proven.
"""

import itertools
from dataclasses import dataclass
from pathlib import Path

from pyiceberg.manifest import DataFile

from quorate._compact.pipe import Refused, Worker

# The size of all local files: one group, the delete files of its partition, and one commit.
SCRATCH_BYTES_MAX = 4 << 30


@dataclass(frozen=True)
class Local:
    """The entry of a file in a manifest, and the place of its content."""

    entry: DataFile
    path: Path

    @property
    def name(self) -> str:
        """Leaves out the folders, whose names can have partition values."""
        return self.entry.file_path.rpartition("/")[2]


class Scratch:
    """A temporary folder."""

    def __init__(self, worker: Worker, folder: Path) -> None:
        self._worker, self._folder = worker, folder
        self._numbers = itertools.count()
        self._held: dict[DataFile, Local] = {}
        self._bytes = 0

    def new_path(self) -> Path:
        return self._folder / f"{next(self._numbers)}.parquet"

    def hold(self, file: Local) -> Local:
        """Counts a file against the limit until it is dropped."""
        self._held[file.entry] = file
        self._bytes += file.path.stat().st_size
        if self._bytes > SCRATCH_BYTES_MAX:
            raise Refused(f"it needs more than {SCRATCH_BYTES_MAX >> 30} GiB of temporary files")
        return file

    def fetch(self, entry: DataFile) -> Local:
        """Asks the worker for a file, unless it is here."""
        if entry in self._held:
            return self._held[entry]
        path = self.new_path()
        path.write_bytes(self._worker.ask({"read": entry.file_path}))
        return self.hold(Local(entry, path))

    def publish(self, entry: DataFile) -> None:
        """Moves a new file into the table's folder."""
        self._worker.ask({"create": entry.file_path}, self._held[entry].path.read_bytes())
        self.drop(entry)

    def drop(self, entry: DataFile) -> None:
        path = self._held.pop(entry).path
        self._bytes -= path.stat().st_size
        path.unlink()
