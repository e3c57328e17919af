"""Asks the catalog which objects differ between two states, how they pair, and what is hidden."""

import json
from dataclasses import dataclass, field
from typing import Any

from pyiceberg.typedef import Identifier

from quorate import quoting
from quorate.diff import TableDiff
from quorate.warehouse import Warehouse


@dataclass(frozen=True)
class Pairing:
    """A table or view, with its name on each side that has it."""

    found: TableDiff
    old: Identifier | None
    new: Identifier | None
    #: The catalog vouches that both sides have the same rows.
    is_only_compacted: bool = False
    #: Main rebases appends to this table, whether or not a merge asks for that.
    rebases_appends: bool = False


@dataclass
class Pairings:
    tables: list[Pairing] = field(default_factory=list)
    #: The names of the created, dropped and changed databases.
    created: list[str] = field(default_factory=list)
    dropped: list[str] = field(default_factory=list)
    changed: list[Identifier] = field(default_factory=list)
    hidden: int = 0

    def within(self, database: str) -> Pairings:
        """Keeps what is or was in a database. Hidden objects have no names, so all still count."""

        def is_inside(namespace: str) -> bool:
            return f"{namespace}.".startswith(f"{database}.")

        def has_part(pair: Pairing) -> bool:
            # The names in `found` are all that is known of a pair with a problem.
            known = [".".join(name[:-1]) for name in (pair.old, pair.new) if name]
            others = [pair.found.renamed_from] if known else [pair.found.name]
            known += [name.rpartition(".")[0] for name in others if name]
            return any(map(is_inside, known))

        return Pairings(
            list(filter(has_part, self.tables)),
            list(filter(is_inside, self.created)),
            list(filter(is_inside, self.dropped)),
            [name for name in self.changed if is_inside(".".join(name))],
            self.hidden,
        )


def from_catalog(before: Warehouse, after: Warehouse) -> Pairings:
    old, new = (quoting.name(side.pinned_warehouse) for side in (before, after))
    found = Pairings()
    for row in after._all_rows(f"SHOW CHANGED OBJECTS FROM {old} TO {new}"):
        match row["Kind"], row["Change"]:
            case None, _:
                found.hidden += 1
            case "database", "created":
                found.created.append(".".join(json.loads(row["Namespace"])))
            case "database", "dropped":
                found.dropped.append(".".join(json.loads(row["OldNamespace"])))
            case "database", _:
                found.changed.append(tuple(json.loads(row["Namespace"])))
            case _:
                found.tables.append(_pairing(row))
    return found


def _pairing(row: dict[str, Any]) -> Pairing:
    old, new = (
        None if name is None else (*json.loads(namespace), name)
        for namespace, name in (
            (row["OldNamespace"], row["OldName"]),
            (row["Namespace"], row["Name"]),
        )
    )
    problem = None
    if row["Hidden"] and row["Change"] == "replaced" and new is None:
        problem = "not compared: you may not see the table that replaces it"
    elif row["Hidden"]:
        problem = f"not compared: you may not see its {'earlier' if new else 'new'} state"
    found = TableDiff(
        ".".join(new or old or ()),
        row["Kind"],
        row["Change"],
        row["RenamedFrom"],
        problem=problem,
        changed_in_lake=bool(row["ChangedInMain"]),
    )
    return Pairing(found, old, new, bool(row["OnlyCompacted"]), bool(row["RebasesAppends"]))
