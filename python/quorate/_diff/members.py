"""Compares all members of the metadata of a table or view, except those that this file names."""

import json
from collections.abc import Iterator

from quorate._diff.metadata import changes
from quorate._diff.types import Json
from quorate.diff import Change

# The columns, the definition, the properties and the rows of a diff show these.
SHOWN_ELSEWHERE = frozenset(
    """current-schema-id current-snapshot-id current-version-id default-sort-order-id
    default-spec-id format-version partition-spec partition-specs properties representations
    schema schema-id schemas sort-orders table-uuid view-uuid""".split()
)
# These tell how a state has come about.
HISTORY = frozenset(
    """last-column-id last-partition-id last-sequence-number last-updated-ms metadata-log
    next-row-id snapshot-log snapshots summary timestamp-ms version-id version-log
    versions""".split()
)
# Branches and points in time do not show the table's own values for these.
FENCED = frozenset(["location", "partition-statistics", "statistics"])
LEFT_OUT = SHOWN_ELSEWHERE | HISTORY | FENCED
# The columns of a diff show these members of a field.
OF_COLUMNS = frozenset("doc id initial-default name required type write-default".split())
# The catalog pins snapshots with tags whose names begin so.
PIN_PREFIX = "quorate-moment-"


def further_changes(old: Json | None, new: Json | None) -> tuple[Change, ...]:
    if old is None or new is None:
        return ()
    found = changes(_members(old), _members(new))
    return *found, *_renamed_partition_fields(old, new), *_new_statistics(old, new)


def _members(metadata: Json) -> dict[str, str]:
    found = metadata | _current(metadata, "versions", "version-id", "current-version-id")
    pointer = "current-schema-id" if "current-schema-id" in found else "schema-id"
    found.update(_attributes(_current(found, "schemas", "schema-id", pointer)))
    for name, ref in found.pop("refs", {}).items():
        if name.startswith(PIN_PREFIX):
            continue
        known = {"type", "snapshot-id"} if name == "main" else {"type"}
        found[f"{ref['type']} {name}"] = {key: ref[key] for key in ref.keys() - known}
    if keys := found.get("encryption-keys"):
        found["encryption-keys"] = [key["key-id"] for key in keys]
    return {
        name: json.dumps(value, sort_keys=True, ensure_ascii=False)
        for name, value in found.items()
        if name not in LEFT_OUT and value not in (None, [], {})
    }


def _attributes(kind: str | Json, *path: str) -> Iterator[tuple[str, object]]:
    """Yields the members that a writer has added to the fields of a type."""
    if isinstance(kind, str):
        return
    items = [{"name": one, "type": kind[one]} for one in ("element", "key", "value") if one in kind]
    for field in kind.get("fields", items):
        names = *path, field["name"]
        for key in field.keys() - OF_COLUMNS:
            yield f"{key} of column {'.'.join(names)}", field[key]
        yield from _attributes(field["type"], *names)


def _current(metadata: Json, among: str, id_name: str, pointer: str) -> Json:
    return next((one for one in metadata.get(among, ()) if one[id_name] == metadata[pointer]), {})


def _renamed_partition_fields(old: Json, new: Json) -> tuple[Change, ...]:
    def names(metadata: Json) -> dict[str, str]:
        spec = _current(metadata, "partition-specs", "spec-id", "default-spec-id")
        return {f"partition field {one['field-id']}": one["name"] for one in spec.get("fields", ())}

    return tuple(one for one in changes(names(old), names(new)) if one.before and one.after)


def _new_statistics(old: Json, new: Json) -> Iterator[Change]:
    """A branch inherits no statistics files, so a missing one means nothing."""
    # Some engines write such a file with each snapshot.
    if old.get("current-snapshot-id") != new.get("current-snapshot-id"):
        return
    for name in "partition-statistics", "statistics":
        had, has = ([one["statistics-path"] for one in side.get(name) or ()] for side in (old, new))
        yield from (Change(name, None, path) for path in has if path not in had)
