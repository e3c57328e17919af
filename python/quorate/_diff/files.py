"""Lists and reads the files of one table's snapshot, within the limits of a diff."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import pyarrow as pa
import pyarrow.parquet as parquet
from pyiceberg import manifest
from pyiceberg.avro.file import AvroFile
from pyiceberg.io.pyarrow import schema_to_pyarrow
from pyiceberg.manifest import DataFile, FileFormat, ManifestContent, ManifestFile
from pyiceberg.schema import Schema
from pyiceberg.table import Table

from quorate._compact.pipe import Refused
from quorate._compact.read import Reader, batches_of
from quorate._compact.scratch import Local
from quorate._diff.projection import DiffProjection
from quorate._diff.whole import check_list, check_manifest
from quorate.diff import DiffLimits

# PyIceberg itself reads manifests as format 2, which lacks the place of a deletion vector.
FORMAT: Final = 3
PLACES = {field.name: at for at, field in enumerate(manifest.DATA_FILE_TYPE[FORMAT].fields)}
PATH_FIELD_ID = 2147483546
# DuckDB stores the bounds of the path under this id, where other engines do not look.
DUCKDB_PATH_FIELD_ID = 2147483646
UNUSED = ("column_sizes", "value_counts", "null_value_counts", "nan_value_counts", "split_offsets")


class Budget:
    """Counts the reads for one table, and refuses the one that would exceed a limit."""

    def __init__(self, limits: DiffLimits) -> None:
        self.limits = limits
        self._spent: dict[str, int] = {}

    def spend(self, **amounts: int) -> None:
        for name, amount in amounts.items():
            self._spent[name] = self._spent.get(name, 0) + amount
            if self._spent[name] > (limit := getattr(self.limits, name)):
                what = name.replace("_", " ")
                raise Refused(f"that takes over {limit:,} {what}; raise the limit {name}")

    def spend_on(self, file: DataFile) -> None:
        self.spend(files=1, bytes=file.file_size_in_bytes, rows=file.record_count)


@dataclass(frozen=True)
class Entry:
    """A data file or delete file of a snapshot."""

    file: DataFile
    sequence: int
    #: The only data file to which position deletes apply, if the manifest tells.
    target: str | None
    #: The offset and the length of a deletion vector in its file.
    span: tuple[int, int] | None
    #: The same as `target`, if only DuckDB sees it.
    duckdb_target: str | None = None
    #: A hash of the bounds of all columns.
    bounds: int = 0

    @property
    def partition(self) -> tuple[int, str]:
        return self.file.spec_id, repr(self.file.partition)


class Files:
    """The files of the current snapshot of a table. The table's own credentials read them."""

    def __init__(self, table: Table, budget: Budget) -> None:
        self.table, self.budget = table, budget
        self._manifests: list[ManifestFile] = []
        if snapshot := table.current_snapshot():
            listing = table.io.new_input(snapshot.manifest_list)
            self._manifests = list(manifest.read_manifest_list(listing))
            check_list(snapshot, self._manifests)

    def manifests(self, content: ManifestContent) -> list[ManifestFile]:
        return [one for one in self._manifests if one.content == content]

    def entries(self, manifests: list[ManifestFile]) -> Iterator[Entry]:
        self.budget.spend(files=len(manifests), bytes=sum(one.manifest_length for one in manifests))
        for one in manifests:
            file, live_files = self.table.io.new_input(one.manifest_path), 0
            with AvroFile[manifest.ManifestEntry](
                file,
                manifest.MANIFEST_ENTRY_SCHEMAS[FORMAT],
                read_types={-1: manifest.ManifestEntry, 2: DataFile},
                read_enums={
                    0: manifest.ManifestEntryStatus,
                    101: FileFormat,
                    134: manifest.DataFileContent,
                },
            ) as rows:
                for row in rows:
                    self.budget.spend(listed_files=1)
                    if row.status != manifest.ManifestEntryStatus.DELETED:
                        live_files += 1
                        yield entry_of(row, one)
            check_manifest(one, file, rows.header.sync, live_files)

    @contextmanager
    def parquet(self, file: DataFile) -> Iterator[parquet.ParquetFile]:
        if file.file_format != FileFormat.PARQUET or file.key_metadata:
            form = "encrypted" if file.key_metadata else f"in the format {file.file_format.name}"
            raise Refused(f"the file {file.file_path} is {form}; a diff reads only plain Parquet")
        with (
            self.table.io.new_input(file.file_path).open() as stream,
            parquet.ParquetFile(stream, coerce_int96_timestamp_unit="us") as opened,
        ):
            if (rows := opened.metadata.num_rows) != file.record_count:
                listed = f"its manifest says {file.record_count}"
                raise Refused(f"the file {file.file_path} has {rows} rows, but {listed}")
            yield opened

    def batches(self, file: DataFile, columns: Schema) -> Iterator[pa.RecordBatch]:
        """Yields all rows of a file, in their order.

        The compactor's projection is used, since PyIceberg's makes a NULL list of structs empty.
        """
        reader = Reader(self.table, columns)
        reader.schema = schema_to_pyarrow(columns, include_field_ids=False)
        projection = DiffProjection(reader, Local(file, Path()))
        with self.parquet(file) as opened:
            for batch in batches_of(opened, list(projection.needed(opened.schema_arrow))):
                yield projection.rows(batch)


def entry_of(row: manifest.ManifestEntry, owner: ManifestFile) -> Entry:
    file = row.data_file
    file.spec_id = owner.partition_spec_id
    lower = dict(file.lower_bounds or {})
    upper = dict(file.upper_bounds or {})

    def only_path(id: int) -> str | None:
        return lower[id].decode() if lower.get(id) and lower[id] == upper.get(id) else None

    target = file[PLACES["referenced_data_file"]] or only_path(PATH_FIELD_ID)
    bounds = hash((frozenset(lower.items()), frozenset(upper.items())))
    offset, length = file[PLACES["content_offset"]], file[PLACES["content_size_in_bytes"]]
    # The statistics of the columns would take most of the memory.
    for name in (*UNUSED, "lower_bounds", "upper_bounds"):
        file[PLACES[name]] = None
    sequence = owner.sequence_number if row.sequence_number is None else row.sequence_number
    span = None if offset is None else (offset, length)
    return Entry(file, sequence, target, span, only_path(DUCKDB_PATH_FIELD_ID), bounds)
