"""Compares the columns, properties and definitions of two tables or views."""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from pyiceberg import types
from pyiceberg.schema import Schema
from pyiceberg.table import Table
from pyiceberg.view import View

from quorate.diff import Change, TableDiff

# Branches and moments show their own values for these, so that engines delete no files there.
FENCE = (
    "gc.enabled",
    "write.data.path",
    "write.folder-storage.path",
    "write.metadata.delete-after-commit.enabled",
    "write.metadata.path",
    "write.object-storage.path",
)


def is_same_table(old: Table, new: Table) -> bool:
    """Tells whether field ids have the same meaning in both. Otherwise only names pair columns."""
    return old.metadata.table_uuid == new.metadata.table_uuid


def of_tables(found: TableDiff, old: Table | None, new: Table | None) -> TableDiff:
    if new is None:
        return found
    by_id = old is not None and is_same_table(old, new)
    schemas = old.schema() if old else Schema(), new.schema()
    # All new tables have a format version, so only another one is news.
    had = definition(old) if old else {"format version": str(new.format_version)}
    return replace(
        found,
        columns=tuple(columns(schemas[0].as_struct(), schemas[1].as_struct(), by_id)),
        properties=properties(old.properties if old else {}, new.properties),
        definition=changes(had, definition(new)) + order(*schemas, by_id),
    )


def of_views(found: TableDiff, old: View | None, new: View | None) -> TableDiff:
    def parts(view: View | None) -> tuple[Schema, Mapping[str, str], dict[str, str]]:
        if view is None:
            return Schema(), {}, {}
        version = view.current_version()
        queries = {f"query ({one.root.dialect})": one.root.sql for one in version.representations}
        return view.schema(), view.properties, queries

    if new is None:
        return found
    had, has = parts(old), parts(new)
    return replace(
        found,
        columns=tuple(columns(had[0].as_struct(), has[0].as_struct(), False)),
        properties=properties(had[1], has[1]),
        definition=changes(had[2], has[2])
        + _query_order(had[2], has[2])
        + order(had[0], has[0], False),
    )


def _query_order(old: Mapping[str, str], new: Mapping[str, str]) -> tuple[Change, ...]:
    """An engine without a query in its own dialect may take the first one."""
    before, after = (", ".join(it for it in side if it in old and it in new) for side in (old, new))
    return () if before == after else (Change("order of queries", before, after),)


def changes(old: Mapping[str, str], new: Mapping[str, str]) -> tuple[Change, ...]:
    pairs = (Change(name, old.get(name), new.get(name)) for name in sorted({*old, *new}))
    return tuple(one for one in pairs if one.before != one.after)


def properties(old: Mapping[str, str], new: Mapping[str, str]) -> tuple[Change, ...]:
    return tuple(one for one in changes(old, new) if one.name not in FENCE)


def definition(table: Table) -> dict[str, str]:
    schema = table.schema()
    name = schema.find_column_name
    parts = {
        "format version": [str(table.format_version)],
        "partitioning": [f"{one.transform}({name(one.source_id)})" for one in table.spec().fields],
        "primary key": sorted(schema.identifier_field_names()),
        "sort order": [
            f"{one.transform}({name(one.source_id)}) {one.direction} {one.null_order}"
            for one in table.sort_order().fields
        ],
    }
    return {label: ", ".join(words) for label, words in parts.items() if words}


def identity(field: types.NestedField, by_id: bool) -> int | str:
    return field.field_id if by_id else field.name


def order(
    old: Schema | types.StructType, new: Schema | types.StructType, by_id: bool, *path: str
) -> tuple[Change, ...]:
    had, has = ({identity(one, by_id): one.name for one in side.fields} for side in (old, new))
    before, after = ([has[one] for one in side if one in had and one in has] for side in (had, has))
    label = f"order of fields in {'.'.join(path)}" if path else "order of columns"
    found = [] if before == after else [Change(label, ", ".join(before), ", ".join(after))]
    earlier = {identity(one, by_id): one.field_type for one in old.fields}
    for now in new.fields:
        if (was := earlier.get(identity(now, by_id))) is not None:
            found += order(inner(was), inner(now.field_type), by_id, *path, now.name)
    return tuple(found)


def columns(
    old: types.StructType, new: types.StructType, by_id: bool, path: str = ""
) -> Iterator[Change]:
    """Yields the dropped columns and then the others. A struct's fields are columns too."""
    had, has = ({identity(one, by_id): one for one in side.fields} for side in (old, new))
    for was in (field for key, field in had.items() if key not in has):
        yield Change(path + was.name, described(was, True), None)
    for key, now in has.items():
        if key in had:
            yield from column(had[key], now, by_id, path)
        else:
            yield Change(path + now.name, None, described(now, True))


def column(
    was: types.NestedField, now: types.NestedField, by_id: bool, path: str
) -> Iterator[Change]:
    old, new = was.field_type, now.field_type
    is_whole = type(old) is not type(new)
    before, after = described(was, is_whole), described(now, is_whole)
    if repr(was.initial_default) != repr(now.initial_default):
        before += f" initial default {was.initial_default!r}"
        after += f" initial default {now.initial_default!r}"
    if was.name != now.name:
        before, after = f"{was.name} {before}", f"{now.name} {after}"
    if before != after:
        yield Change(path + now.name, before, after)
    if not is_whole and not new.is_primitive:
        yield from columns(inner(old), inner(new), by_id, f"{path}{now.name}.")


def inner(kind: types.IcebergType) -> types.StructType:
    """Returns the fields of a struct, the element of a list, or key and value of a map."""
    if isinstance(kind, types.ListType):
        return types.StructType(kind.element_field)
    if isinstance(kind, types.MapType):
        return types.StructType(kind.key_field, kind.value_field)
    return kind if isinstance(kind, types.StructType) else types.StructType()


def described(field: types.NestedField, is_whole: bool) -> str:
    words = [type_name(field.field_type, is_whole)]
    words += ["not null"] if field.required else []
    words += [] if field.write_default is None else [f"default {field.write_default!r}"]
    words += [f"comment {field.doc!r}"] if field.doc else []
    return " ".join(words)


def type_name(kind: types.IcebergType, is_whole: bool) -> str:
    """Returns a type without the field ids, which PyIceberg's own text has."""
    if kind.is_primitive:
        return str(kind)
    name = {types.ListType: "list", types.MapType: "map"}.get(type(kind), "struct")
    parts = [
        (f"{one.name}: " if name == "struct" else "") + type_name(one.field_type, True)
        for one in inner(kind).fields
    ]
    return f"{name}<{', '.join(parts)}>" if is_whole else name
