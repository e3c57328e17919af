"""Finds the tables and views that differ between two states of a catalog, and compares each."""

from collections.abc import Set
from dataclasses import replace

import pydantic
from pyiceberg import exceptions
from pyiceberg.typedef import Identifier

from quorate import quoting
from quorate._diff import metadata as diff_metadata
from quorate._diff.guards import without_inherited
from quorate._diff.load import Loaded, load
from quorate._diff.members import further_changes
from quorate._diff.pairs import Pairing, Pairings, from_catalog
from quorate._diff.rows import with_rows
from quorate.branch import Branch
from quorate.diff import Change, Diff, DiffLimits, Keys, TableDiff
from quorate.warehouse import Warehouse

GONE = (exceptions.NoSuchTableError, exceptions.NoSuchViewError, exceptions.NoSuchNamespaceError)


def compare(
    before: Warehouse,
    after: Warehouse,
    keys: Keys,
    limits: DiffLimits,
    lake: Warehouse | None = None,
    only: Set[str] = frozenset(),
    checks_files: bool = False,
    database: str | None = None,
) -> Diff:
    """Compares two states. If `after` is a branch, `lake` is the catalog that has moved on.

    If `only` has names, the result has just the tables that have or had one of these names.
    `checks_files` asks the store for the size of each new data file. With a `database`, the result
    has only what is in that database, or in one within it.
    """
    pairs = from_catalog(before, after)
    unknown = {*keys, *only} - {pair.found.name for pair in pairs.tables}
    for side in before, after:
        unknown -= table_names(side) if unknown else set()
    if unknown:
        raise ValueError(f"{min(unknown)!r} is no table on either side; write 'database.table'")
    if database is not None:
        if all(database not in databases(side) for side in (before, after)):
            raise ValueError(f"{database!r} is no database on either side; see SHOW DATABASES")
        pairs = pairs.within(database)
    if only:
        pairs = Pairings(
            [it for it in pairs.tables if {it.found.name, it.found.renamed_from} & only]
        )
    tables = []
    for number, pair in enumerate(sorted(pairs.tables, key=lambda pair: pair.found.name)):
        if number >= limits.tables:
            problem = f"not compared: over {limits.tables:,} tables differ; raise the limit tables"
            found = replace(pair.found, problem=problem)
        else:
            key = keys.get(pair.found.name)
            columns = None if key is None else (key,) if isinstance(key, str) else tuple(key)
            found = _compared(pair, before, after, columns, limits, checks_files)
        if isinstance(after, Branch) and (after._with_appends or pair.rebases_appends):
            is_append = found.change == "changed" and found.deleted == 0 and bool(found.added)
            found = replace(found, may_rebase=is_append)
        if is_worth_showing(found):
            tables.append(found if lake is None else without_inherited(found))
    problem = f"you may not see {pairs.hidden:,} of the changed objects; ask for SELECT on them"
    # A merge would publish the hidden changes of a branch. Anyone else compares what they may read.
    needs_all = lake is not None and database is None
    return Diff(
        before.warehouse,
        after.warehouse,
        tuple(tables),
        tuple(sorted(pairs.created)),
        tuple(sorted(pairs.dropped)),
        {".".join(name): _of_database(name, before, after) for name in pairs.changed},
        pairs.hidden,
        (problem,) if pairs.hidden and needs_all else (),
    )


def _of_database(name: Identifier, before: Warehouse, after: Warehouse) -> tuple[Change, ...]:
    old, new = (side.catalog.load_namespace_properties(name) for side in (before, after))
    # A branch shows locations of its own.
    return tuple(one for one in diff_metadata.changes(old, new) if one.name != "location")


def table_names(state: Warehouse) -> set[str]:
    relation = quoting.name(state.warehouse, "information_schema", "iceberg_tables")
    rows = state._all_rows(f"SELECT TABLE_SCHEMA, TABLE_NAME FROM {relation}")
    return {f"{row['TABLE_SCHEMA']}.{row['TABLE_NAME']}" for row in rows}


def databases(state: Warehouse) -> set[str]:
    return {row["Database"] for row in state._all_rows("SHOW DATABASES")}


def _compared(
    pair: Pairing,
    before: Warehouse,
    after: Warehouse,
    key: tuple[str, ...] | None,
    limits: DiffLimits,
    checks_files: bool = False,
) -> TableDiff:
    """Loads both sides with the user's login, so the catalog decides who sees rows."""
    found = pair.found
    if found.problem:
        return found
    sides = (before.catalog, pair.old), (after.catalog, pair.new)
    try:
        old, new = (load(side, name, found.kind) if name else Loaded() for side, name in sides)
    except exceptions.ForbiddenError as error:
        return replace(found, problem=f"not compared: {error}")
    except GONE:
        return replace(found, problem="not compared: it is gone meanwhile; repeat the diff")
    except pydantic.ValidationError as error:
        why = error.errors()[0]["msg"]
        return replace(found, problem=f"not compared, because PyIceberg cannot load it: {why}")
    except (ValueError, exceptions.ValidationError) as error:
        return replace(found, problem=f"not compared, because it cannot be loaded: {error}")
    if found.kind == "view":
        found = diff_metadata.of_views(found, old.view, new.view)
    else:
        found = diff_metadata.of_tables(found, old.table, new.table)
    found = replace(
        found, definition=found.definition + further_changes(old.metadata, new.metadata)
    )
    if found.kind == "view" or (pair.is_only_compacted and not is_worth_showing(found)):
        return found
    return with_rows(found, old.table, new.table, key, limits, checks_files)


def is_worth_showing(found: TableDiff) -> bool:
    """Leaves out a table whose new commits have changed nothing, as those of a compaction."""
    parts = (found.columns, found.properties, found.definition, found.added, found.deleted)
    return found.change != "changed" or found.problem is not None or any(parts)
