"""Tells whether two states of one table read the same rows from a file that both list."""

from collections.abc import Iterator, Set

import pyarrow as pa
from pyiceberg import types
from pyiceberg.table import Table
from pyiceberg.table.name_mapping import MappedField

from quorate._diff.files import Entry, Files
from quorate._diff.metadata import inner
from quorate._diff.schemas import ABSENT_IDS, shapes


class Meaning:
    """The things besides its bytes and its deletes that give a file its rows."""

    def __init__(self, old: Table, new: Table) -> None:
        shaped = shapes(old.schema(), new.schema(), True)
        mappings = (table.name_mapping() for table in (old, new))
        self._mappings = [mapping.root if mapping else [] for mapping in mappings]
        self._ids = shaped.before.field_ids, shaped.after.field_ids
        self._has_equal_columns = _have_equal_specs(old, new) and _read_alike(
            shaped.before.as_struct(), shaped.after.as_struct(), old.metadata.last_column_id
        )
        self.is_equal_for_all = (
            self._has_equal_columns
            and self._mappings[0] == self._mappings[1]
            and not _maps_any(self._mappings[1], self._ids[1] - self._ids[0])
        )

    def is_equal(self, files: Files, was: Entry, now: Entry) -> bool:
        if was.partition != now.partition or not self._has_equal_columns:
            return False
        if self.is_equal_for_all:
            return True
        files.budget.spend(files=1)
        with files.parquet(now.file) as opened:
            stored = pa.struct(opened.schema_arrow)
        sides = zip(self._mappings, self._ids, strict=True)
        before, after = (list(_field_ids(stored, *side)) for side in sides)
        return before == after


def _have_equal_specs(old: Table, new: Table) -> bool:
    """The id of a removed partitioning can come back with other fields."""
    had = old.specs()
    return all(had.get(id, spec) == spec for id, spec in new.specs().items())


def _maps_any(mapping: list[MappedField], ids: Set[int]) -> bool:
    return any(one.field_id in ids or _maps_any(one.fields, ids) for one in mapping)


def _read_alike(old: types.IcebergType, new: types.IcebergType, last_old_id: int) -> bool:
    """No shared file has a value for a field that is younger than the old state."""
    for was, now in zip(inner(old).fields, inner(new).fields, strict=False):
        is_younger = was.field_id >= ABSENT_IDS and now.field_id > last_old_id
        if repr(was.initial_default) != repr(now.initial_default):
            return False
        if not is_younger and (
            was.field_id != now.field_id
            or not _read_alike(was.field_type, now.field_type, last_old_id)
        ):
            return False
    return True


def _field_ids(kind: pa.DataType, mapping: list[MappedField], ids: Set[int]) -> Iterator[object]:
    """Yields for each field in a file the id under which it is read, or None."""
    if isinstance(kind, pa.BaseExtensionType):
        kind = kind.storage_type
    if pa.types.is_map(kind):
        fields = [kind.key_field.with_name("key"), kind.item_field.with_name("value")]
    elif pa.types.is_struct(kind):
        fields = list(kind)
    else:
        fields = [kind.value_field.with_name("element")] if kind.num_fields else []
    by_name = {name: one.field_id for one in mapping for name in one.names}
    below = {one.field_id: one.fields for one in mapping}
    for field in fields:
        own = (field.metadata or {}).get(b"PARQUET:field_id")
        id = by_name.get(field.name) if own is None else int(own)
        yield id if id in ids else None
        yield from _field_ids(field.type, below.get(id, []), ids)
