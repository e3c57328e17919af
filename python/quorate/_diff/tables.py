"""Finds the tables and views that differ between two states of a catalog, and compares each."""

from collections.abc import Iterator, Set
from dataclasses import dataclass, replace
from typing import Literal

import pydantic
from pyiceberg import exceptions
from pyiceberg.catalog import Catalog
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


@dataclass(frozen=True)
class Listed:
    """A row of `information_schema.iceberg_tables`."""

    database: str
    table: str
    kind: Literal["table", "view"]
    #: Stays through a rename.
    id: int
    change_lsn: int

    @property
    def name(self) -> str:
        return f"{self.database}.{self.table}"

    @property
    def place(self) -> tuple[str, str, str]:
        return self.database, self.table, self.kind


Pair = tuple[TableDiff, Listed | None, Listed | None]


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
    is_told = after._knows_versions()
    pairs = from_catalog(before, after) if is_told else _from_lists(before, after, lake)
    unknown = {*keys, *only} - {pair.found.name for pair in pairs.tables}
    for side in before, after:
        unknown -= {one.name for one in listed(side).values()} if unknown else set()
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


def _from_lists(before: Warehouse, after: Warehouse, lake: Warehouse | None) -> Pairings:
    """Pairs the objects of a cluster that still runs the catalog of release 0.4.0."""
    old, new = listed(before), listed(after)
    in_lake = old if lake is None else listed(lake)
    had, has = databases(before), databases(after)
    pairs = Pairings(created=list(has - had), dropped=list(had - has))
    hidden = replaced_on(after) if old.keys() - new.keys() else set()
    for found, was, now in paired(old, new):
        if any(in_lake.get(one.id) != old[one.id] for one in (was, now) if one and one.id in old):
            found = replace(found, changed_in_lake=True)
        if now is None and found.name in hidden:
            problem = "not compared: you may not see the table that replaces it"
            found = replace(found, change="replaced", problem=problem)
        pairs.tables.append(_named(found, (before, was), (after, now)))
    return pairs


def _named(found: TableDiff, *sides: tuple[Warehouse, Listed | None]) -> Pairing:
    try:
        old, new = (identifier(side.catalog, one) if one else None for side, one in sides)
    except (ValueError, exceptions.ForbiddenError, *GONE) as error:
        return Pairing(replace(found, problem=f"not compared: {error}"), None, None)
    return Pairing(found, old, new)


def listed(state: Warehouse) -> dict[int, Listed]:
    relation = quoting.name(state.warehouse, "information_schema", "iceberg_tables")
    columns = "TABLE_SCHEMA, TABLE_NAME, TABLE_TYPE, TABLE_ID, CHANGE_LSN"
    return {
        row["TABLE_ID"]: Listed(
            row["TABLE_SCHEMA"],
            row["TABLE_NAME"],
            "view" if row["TABLE_TYPE"] == "VIEW" else "table",
            row["TABLE_ID"],
            row["CHANGE_LSN"],
        )
        for row in state._all_rows(f"SELECT {columns} FROM {relation}")
    }


def replaced_on(state: Warehouse) -> set[str]:
    """Returns the names that a branch has given to new objects. These get the grants of their names
    only at the merge, so a reader of the old object would take that for dropped."""
    changes = state.plan_merge().changes if isinstance(state, Branch) else ()
    return {f"{one.database}.{one.name}" for one in changes if one.change == "replace"}


def databases(state: Warehouse) -> set[str]:
    return {row["Database"] for row in state._all_rows("SHOW DATABASES")}


def paired(old: dict[int, Listed], new: dict[int, Listed]) -> Iterator[Pair]:
    """Matches an object with the earlier holder of its name, whose readers it gets, or by id."""
    holders = {one.place: one for one in old.values()}
    replaced = set()
    for now in new.values():
        was = old.get(now.id)
        holder = holders.get(now.place)
        if holder is not None and (was is None or was.place != now.place):
            if was is None:
                replaced.add(holder.id)
            yield TableDiff(now.name, now.kind, "replaced", was.name if was else None), holder, now
        elif was is None:
            yield TableDiff(now.name, now.kind, "created"), None, now
        elif was.place != now.place:
            yield TableDiff(now.name, now.kind, "renamed", was.name), was, now
        elif was != now:
            yield TableDiff(now.name, now.kind, "changed"), was, now
    for was in old.values():
        if was.id not in new and was.id not in replaced:
            yield TableDiff(was.name, was.kind, "dropped"), was, None


def compared(
    found: TableDiff,
    before: tuple[Warehouse, Listed | None],
    after: tuple[Warehouse, Listed | None],
    key: tuple[str, ...] | None,
    limits: DiffLimits,
) -> TableDiff:
    """Compares two rows of `listed`."""
    return _compared(_named(found, before, after), before[0], after[0], key, limits)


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


def identifier(catalog: Catalog, one: Listed) -> Identifier:
    """Returns Iceberg's name. In SQL, the namespaces ["a.b"] and ["a", "b"] have the same one."""

    def below(parent: Identifier) -> Iterator[Identifier]:
        for child in catalog.list_namespaces(parent):
            if (name := ".".join(child)) == one.database:
                yield (*child, one.table)
            elif one.database.startswith(f"{name}."):
                yield from below(child)

    if "." not in one.database:
        return one.database, one.table
    found = list(below(()))
    if len(found) > 1:
        names = catalog.list_views if one.kind == "view" else catalog.list_tables
        found = [name for name in found if name in names(name[:-1])]
    if len(found) != 1:
        raise ValueError(f"{len(found)} namespaces have it under the name {one.database}")
    return found[0]


def is_worth_showing(found: TableDiff) -> bool:
    """Leaves out a table whose new commits have changed nothing, as those of a compaction."""
    parts = (found.columns, found.properties, found.definition, found.added, found.deleted)
    return found.change != "changed" or found.problem is not None or any(parts)
