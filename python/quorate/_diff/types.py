"""Reads a schema of Iceberg, also with the types and defaults that PyIceberg does not know."""

import json
from typing import Any

import pyarrow as pa
from pyiceberg import types
from pyiceberg.conversions import from_json

Json = dict[str, Any]


class VariantType(types.StringType):
    """A variant, whose values are read as a text of their stored parts."""

    def __str__(self) -> str:
        return "variant"


class SpatialType(types.BinaryType):
    """A geometry or geography with its parameters, whose values are read as bytes."""

    root: str  # type: ignore[assignment]

    def __str__(self) -> str:
        return self.root


def with_parsed_fields(struct: Json) -> Json:
    """Returns the JSON of a schema in a form that PyIceberg's models take as it is."""
    return struct | {"fields": [_field(one) for one in struct["fields"]]}


def _field(field: Json) -> types.NestedField:
    kind = _type(field["type"])
    plain = types.NestedField(field["id"], field["name"], kind, field["required"], field.get("doc"))
    defaults = {
        "initial_default": _default(kind, field.get("initial-default")),
        "write_default": _default(kind, field.get("write-default")),
    }
    return plain.model_copy(update=defaults)


def _type(kind: str | Json) -> types.IcebergType:
    match kind:
        case "variant":
            return VariantType()
        case str() if kind.startswith(("geometry", "geography")):
            return SpatialType.model_construct(kind)
        case str():
            return types.NestedField(0, "", kind).field_type
        case {"type": "list"}:
            element = _type(kind["element"])
            return types.ListType(kind["element-id"], element, kind["element-required"])
        case {"type": "map"}:
            key = kind["key-id"], _type(kind["key"])
            value = kind["value-id"], _type(kind["value"])
            return types.MapType(*key, *value, kind["value-required"])
    return types.StructType(*map(_field, kind["fields"]))


def _default(kind: types.IcebergType, value: object) -> object:
    """The default of a nested type stays JSON, because a field must have a hash."""
    if value is None:
        return None
    if isinstance(kind, types.TimestampNanoType | types.TimestamptzNanoType):
        zone = "UTC" if isinstance(kind, types.TimestamptzNanoType) else None
        return pa.scalar(value).cast(pa.timestamp("ns", zone)).value
    if isinstance(kind, types.FloatType):
        # Engines write one float with different numbers of digits.
        return float(pa.scalar(from_json(kind, value), pa.float32()).cast(pa.string()).as_py())
    if isinstance(kind, types.PrimitiveType):
        return from_json(kind, value)
    return json.dumps(value, sort_keys=True)
