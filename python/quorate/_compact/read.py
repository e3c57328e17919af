"""Reads the rows of an old file with Arrow, in the table's current schema.

PyIceberg's reader is not used: it wraps INT96 timestamps around and cuts off nanoseconds.
"""

from collections.abc import Iterator
from contextlib import contextmanager

import pyarrow as pa
import pyarrow.compute as compute
import pyarrow.parquet as parquet
from pyiceberg import types
from pyiceberg.io.pyarrow import schema_to_pyarrow
from pyiceberg.schema import Schema, sanitize_column_names
from pyiceberg.table import Table
from pyiceberg.table.name_mapping import MappedField
from pyiceberg.transforms import IdentityTransform

from quorate._compact.convert import convert, too_fine, wrong_type
from quorate._compact.pipe import Refused
from quorate._compact.scratch import Local

BATCH_ROWS = 1 << 15
# The size in memory at which batches aim. A file does not tell how large its decoded rows are, so
# the first batch of a large row group has few rows, and later ones grow by at most this factor.
BATCH_BYTES = 16 << 20
FIRST_BATCH_ROWS = 64
BATCH_GROWTH_MAX = 32
# Without a buffer, Arrow holds all stored bytes of a row group in memory.
COLUMN_BUFFER_BYTES = 64 << 10
NANOS_PER_MICRO = 1000
LISTS = (pa.ListArray, pa.LargeListArray, pa.FixedSizeListArray)
LIST_VIEWS = (pa.ListViewArray, pa.LargeListViewArray)


@contextmanager
def reading(what: str) -> Iterator[None]:
    """Declines what Arrow cannot decode."""
    try:
        yield
    except MemoryError:
        raise
    except (pa.ArrowException, OSError, UnicodeDecodeError) as error:
        raise Refused(f"{what} is damaged, or no Parquet that Arrow reads") from error


def named_files(delete: Local) -> set[str]:
    """Returns the locations of the data files that a delete file names."""
    found: set[str] = set()
    with reading(f"the file {delete.name}"):
        with parquet.ParquetFile(delete.path, read_dictionary=["file_path"]) as file:
            for batch in batches_of(file, ["file_path"]):
                found.update(batch["file_path"].unique().to_pylist())
    return found


def deleted_rows(old: list[Local], deletes: list[Local]) -> dict[str, list[pa.Array]]:
    """Returns the positions that are deleted in each of the old files, by its location."""
    found: dict[str, list[pa.Array]] = {file.entry.file_path: [] for file in old}
    for delete in deletes:
        with reading(f"the file {delete.name}"), parquet.ParquetFile(delete.path) as file:
            for batch in file.iter_batches(BATCH_ROWS, columns=["file_path", "pos"]):
                by_path = pa.table(batch).group_by("file_path").aggregate([("pos", "list")])
                paths = by_path["file_path"].to_pylist()
                for path, positions in zip(paths, by_path["pos_list"], strict=True):
                    if path in found:
                        found[path].append(positions.values.cast(pa.int64()))
    return found


class Reader:
    """Reads the data files of one table, in its current schema or in other `columns`."""

    def __init__(self, table: Table, columns: Schema | None = None) -> None:
        self.specs, self.columns = table.specs(), table.schema() if columns is None else columns
        self.mapping = table.name_mapping()
        try:
            # Iceberg's writers spell names in files as Avro allows.
            self.schema = schema_to_pyarrow(sanitize_column_names(self.columns))
        except ValueError:
            # Two names would be the same.
            self.schema = schema_to_pyarrow(self.columns)

    def batches(self, old: Local, deleted: list[pa.Array]) -> Iterator[pa.RecordBatch]:
        """Yields the rows that are not deleted."""
        projection, start = Projection(self, old), 0
        with reading(f"the file {old.name}"), opened(old, "us") as file:
            rows, listed = file.metadata.num_rows, old.entry.record_count
            if rows != listed:
                raise Refused(
                    f"the file {old.name} has {rows} rows, but its manifest says {listed}"
                )
            is_kept = kept(rows, deleted) if deleted else None
            for batch in decoded(file, projection.needed(file.schema_arrow), old.name):
                live = batch if is_kept is None else only(batch, is_kept.slice(start, len(batch)))
                start += len(batch)
                if len(live):
                    yield projection.rows(live)
            check_int96(old, file, projection.sources)


def opened(old: Local, int96_unit: str) -> parquet.ParquetFile:
    return parquet.ParquetFile(
        old.path,
        buffer_size=COLUMN_BUFFER_BYTES,
        coerce_int96_timestamp_unit=int96_unit,
        page_checksum_verification=True,
        pre_buffer=False,
    )


def batches_of(file: parquet.ParquetFile, columns: list[str]) -> Iterator[pa.RecordBatch]:
    """Arrow cannot read a nested dictionary across row groups."""
    for group in range(file.num_row_groups):
        stored_bytes = file.metadata.row_group(group).total_byte_size
        rows = min(max(BATCH_BYTES // max(stored_bytes, 1), FIRST_BATCH_ROWS), BATCH_ROWS)
        for batch in file.iter_batches(rows, [group], columns):
            yield batch
            fitting = BATCH_BYTES * len(batch) // max(batch.nbytes, 1) + 1
            rows = min(fitting, rows * BATCH_GROWTH_MAX, BATCH_ROWS)
            file.reader.set_batch_size(rows)


def decoded(
    file: parquet.ParquetFile, columns: dict[str, str], name: str
) -> Iterator[pa.RecordBatch]:
    """Yields batches of some columns. After an error, finds the column that has caused it."""
    try:
        yield from batches_of(file, list(columns))
    except pa.ArrowInvalid, pa.ArrowNotImplementedError, OSError:
        for own, column in columns.items():
            with reading(f"the column {column} of the file {name}"):
                for _ in batches_of(file, [own]):
                    pass
        raise


def kept(rows: int, deleted: list[pa.Array]) -> pa.Array:
    """Tells for each row whether it stays. A position outside of the file deletes nothing."""
    positions = pa.concat_arrays(deleted)
    inside = compute.and_(compute.greater_equal(positions, 0), compute.less(positions, rows))
    if not len(positions := positions.filter(inside)):
        return pa.repeat(True, rows)
    marks = compute.scatter(pa.repeat(True, len(positions)), positions, max_index=rows - 1)
    return marks.is_null()


def only(batch: pa.RecordBatch, is_kept: pa.Array) -> pa.RecordBatch:
    """Filters a batch. Arrow cannot filter views, which a writer's hint in the file can ask for."""
    plain = pa.schema(without_views(field) for field in batch.schema)
    return (batch if plain == batch.schema else batch.cast(plain)).filter(is_kept)


def without_views(field: pa.Field) -> pa.Field:
    kind = field.type
    if pa.types.is_string_view(kind):
        return field.with_type(pa.large_string())
    if pa.types.is_binary_view(kind):
        return field.with_type(pa.large_binary())
    if pa.types.is_struct(kind):
        return field.with_type(pa.struct(without_views(one) for one in kind))
    if pa.types.is_map(kind):
        return field.with_type(pa.map_(*map(without_views, (kind.key_field, kind.item_field))))
    if pa.types.is_list(kind) or pa.types.is_large_list(kind):
        return field.with_type(pa.large_list(without_views(kind.value_field)))
    return field


def check_int96(old: Local, file: parquet.ParquetFile, sources: dict[str, str]) -> None:
    """Declines nanoseconds in INT96, which both Arrow and DuckDB cut off without a word."""

    def numbers(source: parquet.ParquetFile, path: str) -> Iterator[pa.Array]:
        for batch in batches_of(source, [path]):
            yield from (leaf.view(pa.int64()) for leaf in timestamps(batch.to_struct_array()))

    for path in (leaf.path for leaf in file.schema if leaf.physical_type == "INT96"):
        owners = [name for start, name in sources.items() if f"{path}.".startswith(start)]
        if not owners:
            continue
        with opened(old, "ns") as exact:
            for micros, nanos in zip(numbers(file, path), numbers(exact, path), strict=True):
                # Both sides wrap around in the same way.
                if not compute.multiply(micros, NANOS_PER_MICRO).equals(nanos):
                    raise too_fine(owners[0])


def timestamps(values: pa.Array) -> Iterator[pa.Array]:
    if isinstance(values, pa.StructArray):
        for part in values.flatten():
            yield from timestamps(part)
    elif isinstance(values, LISTS + LIST_VIEWS):
        yield from timestamps(values.values)
    elif pa.types.is_timestamp(values.type):
        yield values


class Projection:
    """Finds the table's columns in one file, as the specification's "column projection" says."""

    def __init__(self, reader: Reader, old: Local) -> None:
        self._reader = reader
        self._mapping = reader.mapping.root if reader.mapping else []
        fields = enumerate(reader.specs[old.entry.spec_id].fields)
        self._constants = {
            field.source_id: old.entry.partition[at]
            for at, field in fields
            if isinstance(field.transform, IdentityTransform)
        }
        # The table's name of each column that was read, by its path in the file and a dot.
        self.sources: dict[str, str] = {}

    def needed(self, given: pa.Schema) -> dict[str, str]:
        """Returns the table's name for each column of the file that the table has."""
        columns = self._reader.columns
        places = self._places(pa.struct(given), columns.as_struct(), self._mapping)
        return {given[at].name: columns.find_field(id).name for id, at in places.items()}

    def rows(self, batch: pa.RecordBatch) -> pa.RecordBatch:
        reader = self._reader
        given, to = batch.to_struct_array(), pa.struct(reader.schema)
        parts = self._fields(given, reader.columns.as_struct(), to, self._mapping, "")
        return pa.RecordBatch.from_arrays(parts, schema=reader.schema)

    def _name(self, field: types.NestedField) -> str:
        return str(self._reader.columns.find_column_name(field.field_id))

    def _fields(
        self,
        given: pa.StructArray,
        kind: types.StructType,
        to: pa.StructType,
        mapping: list[MappedField],
        path: str,
    ) -> list[pa.Array]:
        places, parts, found = self._places(given.type, kind, mapping), given.flatten(), []
        inner = {one.field_id: one.fields for one in mapping}
        for field, target in zip(kind.fields, to, strict=True):
            if (at := places.get(field.field_id)) is None:
                values = self._absent(field, target.type, len(given))
            else:
                below, source = inner.get(field.field_id, []), f"{path}{given.type[at].name}."
                values = self._values(parts[at], field, target.type, below, source)
            found.append(self._required(values, field, given.null_count))
        return found

    def _places(
        self, given: pa.StructType, kind: types.StructType, mapping: list[MappedField]
    ) -> dict[int, int]:
        """Returns the position in the file of each field id."""
        mapped = {name: one.field_id for one in mapping for name in one.names}
        wanted = {field.field_id: field for field in kind.fields}
        places: dict[int, int] = {}
        nameless = []
        for at, field in enumerate(given):
            own = (field.metadata or {}).get(b"PARQUET:field_id")
            if (id := mapped.get(field.name) if own is None else int(own)) is None:
                nameless.append(field.name)
            elif id in wanted and places.setdefault(id, at) != at:
                raise Refused(f"the column {self._name(wanted[id])} is twice in one file")
        # After a compaction, a better mapping could no longer bring such values back.
        lacking = {one.name.casefold(): one for id, one in wanted.items() if id not in places}
        for name in nameless:
            like = lacking.get(name.casefold())
            if like is not None or self._reader.mapping is None:
                raise Refused(
                    f"the column {name if like is None else self._name(like)} has no field id in "
                    "a file, and the name mapping (schema.name-mapping.default) gives it none"
                )
        return places

    def _absent(self, field: types.NestedField, to: pa.DataType, rows: int) -> pa.Array:
        value = self._constants.get(field.field_id, field.initial_default)
        return nulls(rows, to) if value is None else pa.repeat(pa.scalar(value, to), rows)

    def _required(self, values: pa.Array, field: types.NestedField, excused: int) -> pa.Array:
        """Declines NULL in a required field, except for the rows whose struct is NULL."""
        if field.required and values.null_count > excused:
            raise Refused(f"the column {self._name(field)} is required, but a file has NULL in it")
        return without_nulls(values) if field.required and values.null_count else values

    def _values(
        self,
        values: pa.Array,
        field: types.NestedField,
        to: pa.DataType,
        mapping: list[MappedField],
        path: str,
    ) -> pa.Array:
        kind = field.field_type
        if pa.types.is_null(values.type):
            return nulls(len(values), to)
        if not isinstance(kind, types.StructType):
            self.sources.setdefault(path, self._name(field))
        if kind.is_primitive:
            return convert(values, self._name(field), kind, to)

        def items(given: pa.Array, item: types.NestedField, to: pa.DataType) -> pa.Array:
            below = next((one.fields for one in mapping if one.field_id == item.field_id), [])
            return self._required(self._values(given, item, to, below, path), item, 0)

        mask = values.is_null()
        if isinstance(kind, types.StructType) and isinstance(values, pa.StructArray):
            parts = self._fields(values, kind, to, mapping, path)
            return pa.StructArray.from_arrays(parts, fields=list(to), mask=mask)
        if isinstance(kind, types.MapType) and isinstance(values, pa.MapArray):
            pairs = as_list(values)
            keys, others = pairs.flatten().flatten()
            keys = items(keys, kind.key_field, to.key_type)
            others = items(others, kind.value_field, to.item_type)
            return pa.MapArray.from_arrays(offsets(pairs, pa.int32()), keys, others, to, mask=mask)
        if isinstance(kind, types.ListType) and isinstance(values, LISTS + LIST_VIEWS):
            parts = items(values.flatten(), kind.element_field, to.value_type)
            return pa.LargeListArray.from_arrays(offsets(values, pa.int64()), parts, to, mask=mask)
        raise wrong_type(self._name(field), kind, values.type)


def as_list(maps: pa.MapArray) -> pa.ListArray:
    kind, buffers = pa.list_(maps.values.type), maps.buffers()[:2]
    return pa.Array.from_buffers(kind, len(maps), buffers, -1, maps.offset, [maps.values])


def offsets(lists: pa.Array, to: pa.DataType) -> pa.Array:
    lengths = compute.list_value_length(lists).fill_null(0).cast(to)
    return pa.concat_arrays([pa.array([0], to), compute.cumulative_sum_checked(lengths)])


def nulls(rows: int, to: pa.DataType) -> pa.Array:
    if not pa.types.is_struct(to):
        return pa.nulls(rows, to)
    parts = [nulls(rows, one.type) for one in to]
    parts = [p if one.nullable else without_nulls(p) for p, one in zip(parts, to, strict=True)]
    return pa.StructArray.from_arrays(parts, fields=list(to), mask=pa.repeat(True, rows))


def without_nulls(values: pa.Array) -> pa.Array:
    """Unmarks the NULLs below a NULL struct, which Arrow's writer refuses in a required field."""
    kind = values.type
    if pa.types.is_struct(kind):
        parts = [values.field(at) for at in range(kind.num_fields)]
        return pa.StructArray.from_arrays(parts, fields=list(kind))
    if isinstance(values, pa.ExtensionArray):
        return pa.ExtensionArray.from_storage(kind, without_nulls(values.storage))
    buffers = [None, *values.buffers()[1 : kind.num_buffers]]
    children = [values.values] if isinstance(values, LISTS) else None
    return pa.Array.from_buffers(kind, len(values), buffers, 0, values.offset, children)
