"""Lists the files of a table, and refuses the tables that Zamboni could damage."""

from dataclasses import dataclass

import pyarrow.parquet as parquet
from pyiceberg import types
from pyiceberg.manifest import DataFile, DataFileContent, FileFormat
from pyiceberg.schema import index_by_id
from pyiceberg.table import FileScanTask, Table
from pyiceberg.transforms import UnknownTransform

from quorate.compact_pipe import Refused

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


@dataclass
class Survey:
    """The head of a table's branch `main`."""

    table: Table
    # Each data file with its delete files, by its path.
    tasks: dict[str, FileScanTask]
    deletes: Targets


def survey(table: Table, known: Targets) -> Survey:
    """Reads the manifests of a table, and the delete files that are not `known`."""
    head = table.current_snapshot()
    manifests = head.manifests(table.io) if head else []
    files = [entry.data_file for one in manifests for entry in one.fetch_manifest_entry(table.io)]
    check_columns(table)
    check_partitions(table, {table.spec().spec_id, *(file.spec_id for file in files)})
    check_files(files)
    tasks = {task.file.file_path: task for task in table.scan().plan_files()}
    deletes: Targets = {}
    for file in files:
        if file.content == DataFileContent.POSITION_DELETES:
            paths = deletes[file] = known.get(file) or targets(table, file)
            if any(file not in tasks[path].delete_files for path in paths if path in tasks):
                raise Refused("engines can disagree on the rows that a delete file removes")
    return Survey(table, tasks, deletes)


def targets(table: Table, delete: DataFile) -> set[str]:
    with table.io.new_input(delete.file_path).open() as content:
        rows = parquet.ParquetFile(content, read_dictionary=["file_path"]).read(["file_path"])
    return set(rows["file_path"].unique().to_pylist())


def check_files(files: list[DataFile]) -> None:
    if any(file.content == DataFileContent.EQUALITY_DELETES for file in files):
        raise Refused("it has equality deletes")
    if any(file.file_format != FileFormat.PARQUET or file.key_metadata for file in files):
        raise Refused("it has files other than plain Parquet")
    if len({file.file_path for file in files}) < len(files):
        raise Refused("it lists a file twice")


def check_columns(table: Table) -> None:
    """PyIceberg reads a list or map of structs that is NULL as an empty one."""
    for field in index_by_id(table.schema()).values():
        if isinstance(field.field_type, types.ListType | types.MapType):
            parts = index_by_id(field.field_type).values()
            if not all(part.field_type.is_primitive for part in parts):
                name = table.schema().find_column_name(field.field_id)
                raise Refused(f"the column {name} is a list or map of nested values")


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
