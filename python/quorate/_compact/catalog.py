"""Gives PyIceberg a catalog with one table, and the table's files, through the worker."""

import io
import json
from typing import cast

import pyarrow as pa
from pyiceberg.catalog.noop import NoopCatalog
from pyiceberg.exceptions import CommitFailedException
from pyiceberg.io import FileIO, InputFile, InputStream, OutputFile, OutputStream
from pyiceberg.table import CommitTableResponse, Table
from pyiceberg.table.metadata import TableMetadataUtil
from pyiceberg.table.snapshots import Snapshot
from pyiceberg.table.update import AddSnapshotUpdate, TableRequirement, TableUpdate
from pyiceberg.typedef import Identifier

from quorate._compact.pipe import Refused, Worker
from quorate._compact.rebase import rebased

# The number of attempts to get one snapshot in between appends.
REBASES_MAX = 20
# Arrow refuses a level for other codecs, where Java ignores the level.
CODECS_WITH_LEVELS = ("brotli", "gzip", "zstd")
# The beginnings of the properties that PyIceberg gets. Others can name code to import.
PROPERTIES = (
    "schema.name-mapping.default",
    "write.data.path",
    "write.format.default",
    "write.metadata.metrics.",
    "write.metadata.path",
    "write.object-storage.enabled",
    "write.object-storage.partitioned-paths",
    "write.parquet.",
    "write.target-file-size-bytes",
)


class File(InputFile, OutputFile):
    """A file that is read or written as a whole."""

    def __init__(self, worker: Worker, location: str) -> None:
        super().__init__(location)
        self._worker = worker
        self._length: int | None = None

    def __len__(self) -> int:
        return len(self._content()) if self._length is None else self._length

    def _content(self) -> bytes:
        return self._worker.ask({"read": self.location})

    def exists(self) -> bool:
        raise NotImplementedError("the worker only reads and creates files")

    def open(self, seekable: bool = True) -> InputStream:
        return cast(InputStream, pa.BufferReader(self._content()))

    def create(self, overwrite: bool = False) -> OutputStream:
        return cast(OutputStream, Upload(self))

    def store(self, content: bytes) -> None:
        self._worker.ask({"create": self.location}, content)
        self._length = len(content)

    def to_input_file(self) -> InputFile:
        return self


class Upload(io.BytesIO):
    """Collects the content of a new file, and stores it at the end."""

    def __init__(self, file: File) -> None:
        super().__init__()
        self._file = file

    def close(self) -> None:
        if not self.closed:
            self._file.store(self.getvalue())
        super().close()

    def __del__(self) -> None:
        """Stores nothing of a file that was abandoned."""


class Files(FileIO):
    """The files of the table."""

    def __init__(self, worker: Worker) -> None:
        super().__init__()
        self._worker = worker

    def new_input(self, location: str) -> InputFile:
        return File(self._worker, location)

    def new_output(self, location: str) -> OutputFile:
        return File(self._worker, location)

    def delete(self, location: str | InputFile | OutputFile) -> None:
        """Leaves the file to a clean. Both libraries would delete the files of a failed commit."""


class Catalog(NoopCatalog):
    """The table of the worker's task, under any name."""

    def __init__(self, worker: Worker) -> None:
        super().__init__("quorate")
        self._worker = worker

    def load_table(self, identifier: str | Identifier = "") -> Table:
        document = json.loads(self._worker.ask("metadata"))
        if (version := document["format-version"]) != 2:
            raise Refused(f"it has format version {version}, and only 2 is supported")
        given = document.get("properties", {})
        if "encryption.key-id" in given:
            raise Refused("it is encrypted")
        kept = {name: value for name, value in given.items() if name.startswith(PROPERTIES)}
        if kept.get("write.parquet.compression-codec", "zstd").lower() not in CODECS_WITH_LEVELS:
            kept.pop("write.parquet.compression-level", None)
        # PyIceberg's own repetition would skip the check of what other writers have done.
        document["properties"] = kept | {"commit.retry.num-retries": "0"}
        metadata = TableMetadataUtil.parse_raw(json.dumps(document))
        return Table(("task", "table"), metadata, "", Files(self._worker), self)

    def commit_table(
        self,
        table: Table,
        requirements: tuple[TableRequirement, ...],
        updates: tuple[TableUpdate, ...],
    ) -> CommitTableResponse:
        """Commits the new snapshot of `main`, with requirements of its own."""
        [own] = (one.snapshot for one in updates if isinstance(one, AddSnapshotUpdate))
        self.commit_snapshot(table, own)
        return CommitTableResponse.model_validate(
            {"metadata": self.load_table().metadata, "metadata-location": ""}
        )

    def commit_snapshot(self, table: Table, own: Snapshot) -> None:
        """Commits a child of the table's current snapshot, behind the appends that came first."""
        snapshot: Snapshot | None = own
        for _ in range(REBASES_MAX):
            if snapshot is None:
                break
            if self._commit(table, snapshot):
                return
            snapshot = rebased(own, table, self.load_table())
        raise CommitFailedException("a writer was faster")

    def _commit(self, table: Table, snapshot: Snapshot) -> bool:
        schema, parent = table.metadata.current_schema_id, snapshot.parent_snapshot_id
        head = {"ref-name": "main", "type": "branch", "snapshot-id": snapshot.snapshot_id}
        commit = {
            "requirements": [
                {"type": "assert-table-uuid", "uuid": str(table.metadata.table_uuid)},
                {"type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": parent},
                {"type": "assert-current-schema-id", "current-schema-id": schema},
            ],
            "updates": [
                {"action": "add-snapshot", "snapshot": json.loads(snapshot.model_dump_json())},
                {"action": "set-snapshot-ref", **head},
            ],
        }
        return bool(json.loads(self._worker.ask({"commit": json.dumps(commit)})))
