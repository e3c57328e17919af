"""Extends the compactor's projection by the types and promotions of format 3."""

import json

import pyarrow as pa
from pyiceberg import types
from pyiceberg.table.name_mapping import MappedField

from quorate._compact.convert import BYTES
from quorate._compact.pipe import Refused
from quorate._compact.read import LISTS, Projection
from quorate._diff.types import VariantType


class DiffProjection(Projection):
    def _values(
        self,
        values: pa.Array,
        field: types.NestedField,
        to: pa.DataType,
        mapping: list[MappedField],
        path: str,
    ) -> pa.Array:
        if isinstance(values, pa.ExtensionArray):
            values = values.storage
        if isinstance(field.field_type, VariantType):
            parts = _stored_parts(values)
            texts = (None if one is None else json.dumps(one, sort_keys=True) for one in parts)
            return pa.array(texts, to)
        if pa.types.is_date(values.type) and pa.types.is_timestamp(to) and to.tz is None:
            values = values.cast(to)
        found = super()._values(values, field, to, mapping, path)
        if field.field_id in self._constants and not _is_all(found, super()._absent(field, to, 1)):
            raise Refused(
                f"the column {self._name(field)} has values that contradict their file's "
                "partition, so engines read different rows; write that file again"
            )
        return found

    def _absent(self, field: types.NestedField, to: pa.DataType, rows: int) -> pa.Array:
        kind = field.field_type
        if isinstance(kind, types.StructType) and (
            field.initial_default == "{}" or self._has_constant(kind)
        ):
            pairs = zip(kind.fields, to, strict=True)
            parts = [self._absent(one, target.type, rows) for one, target in pairs]
            return pa.StructArray.from_arrays(parts, fields=list(to))
        if not kind.is_primitive and field.initial_default is not None:
            raise Refused(f"the column {self._name(field)} has a nested value as its default")
        return super()._absent(field, to, rows)

    def _has_constant(self, struct: types.StructType) -> bool:
        return any(
            self._has_constant(one.field_type)
            if isinstance(one.field_type, types.StructType)
            else self._constants.get(one.field_id) is not None
            for one in struct.fields
        )


def _is_all(values: pa.Array, one: pa.Array) -> bool:
    both = pa.concat_arrays([one, values])
    return len((both.storage if isinstance(both, pa.ExtensionArray) else both).unique()) == 1


def _stored_parts(values: pa.Array) -> list[object]:
    """Returns JSON for each value of a variant's group, with the type of each shredded value."""
    if isinstance(values, pa.ExtensionArray):
        return _stored_parts(values.storage)
    kind = values.type
    found: list[object]
    if isinstance(values, pa.StructArray):
        rows = zip(*map(_stored_parts, values.flatten()), strict=True)
        found = [
            {name: one for name, one in zip(kind.names, row, strict=True) if one is not None}
            for row in rows
        ]
    elif isinstance(values, LISTS):
        items = iter(_stored_parts(values.flatten()))
        found = [[next(items) for _ in range(n or 0)] for n in values.value_lengths().to_pylist()]
    elif any(is_one(kind) for is_one in BYTES):
        found = [one.hex() if isinstance(one, bytes) else repr(one) for one in values.to_pylist()]
    elif pa.types.is_temporal(kind):
        found = [f"{kind} {one.value}" for one in values]
    else:
        found = [f"{kind} {one}" for one in values.to_pylist()]
    pairs = zip(found, values.is_valid().to_pylist(), strict=True)
    return [one if is_valid else None for one, is_valid in pairs]
