"""Leaves out of a branch's diff the properties that the merge hands on to a replacing table."""

from dataclasses import replace

from quorate.diff import Change, TableDiff

PREFIXES = ("history.", "maintenance.", "rule.")
NAMES = (
    "commit.check-appends",
    "commit.merge-appends",
    "maintenance",
    "write.metadata.previous-versions-max",
)


def without_inherited(found: TableDiff) -> TableDiff:
    if found.change != "replaced" or found.renamed_from:
        return found
    return replace(found, properties=tuple(it for it in found.properties if not _is_inherited(it)))


def _is_inherited(change: Change) -> bool:
    return change.after is None and (change.name in NAMES or change.name.startswith(PREFIXES))
