"""Rewrites a group of files into new files on the local disk."""

import uuid
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import cast

import pyarrow as pa
from pyiceberg.manifest import DataFile, DataFileContent, FileFormat
from pyiceberg.partitioning import PartitionKey, PartitionSpec
from pyiceberg.table import Table
from pyiceberg.typedef import Record

from quorate._compact.arrange import arranged
from quorate._compact.metrics import metrics
from quorate._compact.parquet import ROW_GROUP_ROWS as ROW_GROUP_ROWS
from quorate._compact.parquet import leaf_ids, write
from quorate._compact.pipe import Refused
from quorate._compact.read import Reader, deleted_rows
from quorate._compact.scratch import Local, Scratch

# The size of the rows of one new file in memory. The worker takes files of up to 256 MiB.
ROWS_BYTES_MAX = 128 << 20


@dataclass
class Folder:
    """All that PyIceberg needs of a partition to name a file."""

    path: str

    def to_path(self) -> str:
        return self.path


def rewritten(table: Table, old: list[Local], deletes: list[Local], to: Scratch) -> list[Local]:
    """Returns files with the rows that are not deleted, in the latest schema, spec and order."""
    folder_of(table, table.specs()[old[0].entry.spec_id], old[0].entry.partition)
    reader, deleted = Reader(table), deleted_rows(old, deletes)
    batches = (one for file in old for one in reader.batches(file, deleted[file.entry.file_path]))
    new: list[Local] = []
    # The C library keeps freed memory, which neither a sort's large arrays nor DuckDB can reuse.
    pool = pa.default_memory_pool()
    for portion in portions(batches):
        pool.release_unused()
        new += [to.hold(written(table, *part, to)) for part in arranged(portion, table)]
        # Otherwise these rows would stay in memory while the next are read.
        del portion
    pool.release_unused()
    return new


def portions(batches: Iterable[pa.RecordBatch]) -> Iterator[pa.Table]:
    """Collects rows up to `ROWS_BYTES_MAX`."""
    held: list[pa.RecordBatch] = []
    size = 0
    for batch in (part for one in batches for part in halved(one)):
        if held and size + batch.nbytes > ROWS_BYTES_MAX:
            yield pa.Table.from_batches(held)
            held, size = [], 0
        held.append(batch)
        size += batch.nbytes
    if held:
        yield pa.Table.from_batches(held)


def halved(batch: pa.RecordBatch) -> Iterator[pa.RecordBatch]:
    if len(batch) == 1 or batch.nbytes <= ROWS_BYTES_MAX:
        yield batch
    else:
        yield from halved(batch.slice(0, len(batch) // 2))
        yield from halved(batch.slice(len(batch) // 2))


def written(table: Table, partition: Record, rows: pa.Table, to: Scratch) -> Local:
    path = to.new_path()
    footer = write(table, rows, path)
    groups = [footer.row_group(at) for at in range(footer.num_row_groups)]
    firsts = [group.column(0) for group in groups]
    entry = DataFile.from_args(
        content=DataFileContent.DATA,
        file_path=location(table, partition),
        file_format=FileFormat.PARQUET,
        partition=partition,
        record_count=len(rows),
        file_size_in_bytes=path.stat().st_size,
        column_sizes={
            id: sum(group.column(at).total_compressed_size for group in groups)
            for at, id in enumerate(leaf_ids(table.schema()))
        },
        split_offsets=[one.dictionary_page_offset or one.data_page_offset for one in firsts],
        sort_order_id=table.sort_order().order_id or None,
        **metrics(rows, table),  # type: ignore[arg-type]
    )
    return Local(entry, path)


def location(table: Table, partition: Record) -> str:
    folder = Folder(folder_of(table, table.spec(), partition)) if table.spec().fields else None
    name = f"{uuid.uuid4()}.parquet"
    return table.location_provider().new_data_location(name, cast(PartitionKey | None, folder))


def folder_of(table: Table, spec: PartitionSpec, partition: Record) -> str:
    """Declines a partition that PyIceberg cannot print, as it must for the snapshot's summary."""
    parts = []
    for at, field in enumerate(spec.fields):
        try:
            alone = PartitionSpec(field)
            parts.append(alone.partition_to_path(Record(partition[at]), table.schema()))
        except (OverflowError, ValueError) as error:
            name = table.schema().find_column_name(field.source_id)
            raise Refused(
                f"the column {name} has a partition outside of the years 1 to 9999"
            ) from error
    return "/".join(parts)
