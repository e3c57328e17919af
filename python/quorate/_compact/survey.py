"""Lists the files of a table, and refuses the tables that the compactor does not take."""

from collections.abc import Callable
from dataclasses import dataclass

from pyiceberg import types
from pyiceberg.manifest import DataFile, DataFileContent, FileFormat, ManifestEntry
from pyiceberg.schema import index_by_id
from pyiceberg.table import FileScanTask, Table
from pyiceberg.table.delete_file_index import DeleteFileIndex
from pyiceberg.transforms import UnknownTransform

from quorate._compact.pipe import Refused

# The types of partition values with which the compaction is tested.
PARTITION_TYPES = (
    types.BooleanType,
    types.DateType,
    types.IntegerType,
    types.LongType,
    types.StringType,
    types.TimestampType,
    types.TimestamptzType,
)

# The paths of the data files that each delete file names.
Targets = dict[DataFile, set[str]]
TargetsOf = Callable[[DataFile], set[str]]


@dataclass
class Survey:
    """The head of a table's branch `main`."""

    table: Table
    # Each data file with the delete files that name it, by its path.
    tasks: dict[str, FileScanTask]
    deletes: Targets


def survey(table: Table, targets_of: TargetsOf) -> Survey:
    """Reads the manifests of a table."""
    head = table.current_snapshot()
    manifests = head.manifests(table.io) if head else []
    entries = [entry for one in manifests for entry in one.fetch_manifest_entry(table.io)]
    files = [entry.data_file for entry in entries]
    check_columns(table)
    check_partitions(table, {table.spec().spec_id, *(file.spec_id for file in files)})
    check_sort_order(table)
    check_files(files)
    data = {
        entry.data_file.file_path: entry
        for entry in entries
        if entry.data_file.content == DataFileContent.DATA
    }
    tasks = {path: FileScanTask(entry.data_file) for path, entry in data.items()}
    deletes: Targets = {}
    for entry in entries:
        if (file := entry.data_file).content != DataFileContent.POSITION_DELETES:
            continue
        deletes[file] = targets_of(file)
        for path in filter(data.__contains__, deletes[file]):
            if not applies(entry, data[path]):
                raise Refused("engines can disagree on the rows that a delete file removes")
            tasks[path].delete_files.add(file)
    return Survey(table, tasks, deletes)


def applies(delete: ManifestEntry, data: ManifestEntry) -> bool:
    """Tells whether sequence numbers, partitions and bounds lead an engine to the delete file."""
    index, file = DeleteFileIndex(), data.data_file
    index.add_delete_file(delete, delete.data_file.partition)
    return bool(index.for_data_file(data.sequence_number or 0, file, file.partition))


def check_files(files: list[DataFile]) -> None:
    if any(file.content == DataFileContent.EQUALITY_DELETES for file in files):
        raise Refused("it has equality deletes")
    if any(file.file_format != FileFormat.PARQUET or file.key_metadata for file in files):
        raise Refused("it has files other than plain Parquet")
    if len({file.file_path for file in files}) < len(files):
        raise Refused("it lists a file twice")


def check_columns(table: Table) -> None:
    """The proof knows only primitive values in lists and maps."""
    for field in index_by_id(table.schema()).values():
        if isinstance(field.field_type, types.ListType | types.MapType):
            parts = index_by_id(field.field_type).values()
            if not all(part.field_type.is_primitive for part in parts):
                name = table.schema().find_column_name(field.field_id)
                raise Refused(f"the column {name} is a list or map of nested values")


def check_sort_order(table: Table) -> None:
    columns = index_by_id(table.schema())
    for field in table.sort_order().fields:
        if (source := columns.get(field.source_id)) is None:
            raise Refused(f"its sort order has a column that was dropped (id {field.source_id})")
        kind, transform = source.field_type, field.transform
        if not kind.is_primitive or not transform.can_transform(kind):
            name = table.schema().find_column_name(field.source_id)
            raise Refused(f"the column {name} has no known transform in the sort order")


def check_partitions(table: Table, specs: set[int]) -> None:
    columns = index_by_id(table.schema())
    sources = [field.source_id for field in table.spec().fields]
    if len(set(sources)) < len(sources):
        raise Refused("two partition fields have the same column")
    for field in (field for spec in specs for field in table.specs()[spec].fields):
        source = columns.get(field.source_id)
        if source is None or isinstance(field.transform, UnknownTransform):
            raise Refused(f"the partition field {field.name} has no known column or transform")
        if not isinstance(kind := field.transform.result_type(source.field_type), PARTITION_TYPES):
            raise Refused(f"the partition field {field.name} has the type {kind}")
