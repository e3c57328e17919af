"""Turns all kinds of delete files into the positions that they delete in a data file."""

import zlib
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import chain

import pyarrow as pa
from duckdb import DuckDBPyConnection
from pyiceberg import types
from pyiceberg.io.pyarrow import schema_to_pyarrow
from pyiceberg.manifest import DataFileContent, FileFormat, ManifestContent
from pyiceberg.schema import Schema
from pyiceberg.transforms import VoidTransform
from pyroaring import BitMap64

from quorate._compact.pipe import Refused
from quorate._compact.read import batches_of
from quorate._diff.files import Entry, Files
from quorate._diff.forms import with_nanoseconds
from quorate._diff.schemas import optional

# A deletion vector has a length, these bytes, the bitmap, and a checksum.
VECTOR_MAGIC = b"\xd1\xd3\x39\x64"
WORD_BYTES = 4


@dataclass(frozen=True)
class Keys:
    """A table in DuckDB with the rows of equality deletes that name the same columns."""

    name: str
    columns: Schema
    #: The number that marks the rows of each delete file.
    numbers: dict[str, int]


class Deletes:
    """The delete files of a snapshot. Each is read at most once, and only if it is needed."""

    def __init__(self, files: Files, database: DuckDBPyConnection, side: str) -> None:
        self._files, self._database, self._side = files, database, side
        self._by_scope: dict[object, list[Entry]] = defaultdict(list)
        self._positions: dict[str, dict[str, BitMap64]] = {}
        self._keys: dict[frozenset[int], Keys] = {}
        # The position deletes that name a data file without a `target`, by both locations.
        self._naming: dict[str, dict[str, Entry]] = defaultdict(dict)
        self.all = list(files.entries(files.manifests(ManifestContent.DELETES)))
        specs = files.table.specs()
        for one in self.all:
            if one.file.content == DataFileContent.POSITION_DELETES:
                self._by_scope[one.target or one.partition].append(one)
                if one.duckdb_target and not one.target:
                    self._naming[one.duckdb_target][one.file.file_path] = one
            else:
                fields = specs[one.file.spec_id].fields
                is_global = all(isinstance(field.transform, VoidTransform) for field in fields)
                self._by_scope[None if is_global else one.partition].append(one)

    def find_targets(self, deletes: Iterable[Entry]) -> None:
        """Reads those position deletes whose entries do not tell which data files they name."""
        for one in deletes:
            if not (is_equality(one) or one.target or one.duckdb_target):
                for path in self._listed(one):
                    self._naming[path][one.file.file_path] = one

    def disputed(self, data: Entry) -> list[Entry]:
        """Returns the deletes in other partitions that name a data file. Only some engines obey."""
        naming = self._naming.get(data.file.file_path, {}).values()
        later = (one for one in naming if one.sequence >= data.sequence)
        return [one for one in later if one.partition != data.partition]

    def applying(self, data: Entry) -> list[Entry]:
        """Returns the delete files for a data file, by the specification's "scan planning"."""
        scopes = (data.file.file_path, data.partition, None)
        near = [one for scope in scopes for one in self._by_scope.get(scope, ())]
        by_value = [one for one in near if is_equality(one) and one.sequence > data.sequence]
        by_place = [one for one in near if not is_equality(one) and one.sequence >= data.sequence]
        vectors = [one for one in by_place if one.file.file_format == FileFormat.PUFFIN]
        return (vectors or by_place) + by_value

    def live(self, data: Entry) -> BitMap64:
        """Returns the positions of the rows that are not deleted."""
        for one in self.disputed(data):
            raise Refused(
                f"engines disagree on the delete file {one.file.file_path}, because it names rows "
                "of another partition; write these rows again"
            )
        live = BitMap64()
        live.add_range(0, data.file.record_count)
        by_columns: dict[frozenset[int], list[Entry]] = defaultdict(list)
        for one in self.applying(data):
            if is_equality(one):
                by_columns[frozenset(one.file.equality_ids or ())].append(one)
            elif one.file.file_format == FileFormat.PUFFIN:
                live -= self._vector(one)
            else:
                live -= self._listed(one).get(data.file.file_path, BitMap64())
        for ids, deletes in by_columns.items():
            live -= self._matching(data, ids, deletes)
        return live

    def _vector(self, delete: Entry) -> BitMap64:
        path = delete.file.file_path
        if delete.span is None or delete.file.key_metadata:
            raise Refused(f"the deletion vector in {path} is encrypted, or has no offset")
        offset, length = delete.span
        self._files.budget.spend(files=1, bytes=length)
        with self._files.table.io.new_input(path).open() as stream:
            stream.seek(offset)
            blob = stream.read(length)
        content, checksum = blob[WORD_BYTES:-WORD_BYTES], int.from_bytes(blob[-WORD_BYTES:], "big")
        if not content.startswith(VECTOR_MAGIC) or zlib.crc32(content) != checksum:
            raise Refused(f"the deletion vector in {path} is damaged")
        return BitMap64.deserialize(content.removeprefix(VECTOR_MAGIC))

    def _listed(self, delete: Entry) -> dict[str, BitMap64]:
        """Returns the positions in a delete file, by the location of their data file."""
        if (found := self._positions.get(delete.file.file_path)) is not None:
            return found
        self._files.budget.spend_on(delete.file)
        found = self._positions[delete.file.file_path] = defaultdict(BitMap64)
        with self._files.parquet(delete.file) as opened:
            for batch in batches_of(opened, ["file_path", "pos"]):
                by_path = pa.table(batch).group_by("file_path").aggregate([("pos", "list")])
                for row in by_path.to_pylist():
                    found[row["file_path"]].update(row["pos_list"])
        return found

    def _matching(self, data: Entry, ids: frozenset[int], deletes: list[Entry]) -> BitMap64:
        """Returns the positions of the rows that equal a row of the deletes. NULL equals NULL."""
        if ids not in self._keys:
            name = f"{self._side}_keys_{len(self._keys)}"
            self._keys[ids] = Keys(name, self._columns(ids), {})
        keys, database = self._keys[ids], self._database
        for delete in deletes:
            if delete.file.file_path not in keys.numbers:
                number = keys.numbers[delete.file.file_path] = len(keys.numbers)
                self._load(keys.name, delete, keys.columns, number)
        database.execute("DROP TABLE IF EXISTS candidates")
        self._load("candidates", data, keys.columns, 0)
        equal = " AND ".join(f"c.k{at} IS NOT DISTINCT FROM d.k{at}" for at in range(len(ids)))
        numbers = ", ".join(str(keys.numbers[one.file.file_path]) for one in deletes)
        wanted = f"SELECT * FROM {keys.name} WHERE file IN ({numbers})"
        query = f"SELECT place FROM candidates c SEMI JOIN ({wanted}) d ON {equal}"
        found = BitMap64()
        for batch in database.sql(query).to_arrow_reader():
            found.update(batch["place"].to_pylist())
        return found

    def _load(self, name: str, entry: Entry, columns: Schema, number: int) -> None:
        self._files.budget.spend_on(entry.file)
        # The empty batch creates the table, also for a file without rows.
        start, empty = 0, pa.RecordBatch.from_pylist([], schema_to_pyarrow(columns))
        for batch in chain([empty], self._files.batches(entry.file, columns)):
            values = list(leaves(batch.to_struct_array()))
            rows = pa.table({f"k{at}": one for at, one in enumerate(values)})
            rows = rows.append_column("place", pa.arange(start, start + len(batch)))
            source = f"SELECT *, {number} AS file FROM batch"
            self._database.register("batch", rows)
            self._database.execute(f"CREATE TABLE IF NOT EXISTS {name} AS {source} LIMIT 0")
            self._database.execute(f"INSERT INTO {name} {source}")
            start += len(batch)

    def _columns(self, ids: frozenset[int]) -> Schema:
        """Returns only these fields, in their newest types. A dropped column still deletes rows."""
        table = self._files.table
        earlier = sorted(table.schemas().values(), key=lambda one: -one.schema_id)
        for schema in (table.schema(), *earlier):
            fields = pruned(schema.as_struct(), ids)
            if ids and ids <= Schema(*fields).field_ids:
                return Schema(*fields)
        raise Refused(f"equality deletes name the field ids {sorted(ids)}, which no schema has")


def is_equality(delete: Entry) -> bool:
    return delete.file.content == DataFileContent.EQUALITY_DELETES


def pruned(struct: types.StructType, ids: frozenset[int]) -> list[types.NestedField]:
    found = []
    for field in struct.fields:
        kind = field.field_type
        if kind.is_primitive and field.field_id in ids:
            found.append(optional(field, field.name, kind))
        elif isinstance(kind, types.StructType) and (below := pruned(kind, ids)):
            found.append(optional(field, field.name, types.StructType(*below)))
    return found


def leaves(values: pa.Array) -> Iterator[pa.Array]:
    if isinstance(values, pa.StructArray):
        for part in values.flatten():
            yield from leaves(part)
    else:
        yield with_nanoseconds(values)
