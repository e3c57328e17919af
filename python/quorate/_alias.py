"""Lets the name of a catalog mean one of its branches or points in time, as it does in DuckDB.

On the branch `job`, `DROP TABLE lake.shop.t` becomes ``DROP TABLE `lake@job`.shop.t``. A database,
table or column may have the catalog's name too, so the words before a name decide what it is.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from quorate import quoting
from quorate.frontend import log

# Quotes and comments follow `sql/src/lexer.rs`. The server runs the content of `/*! */`, unless a
# version above 8.0.33 follows the mark.
_VERSION_MAX = 80033
_EXECUTABLE = re.compile(r"/\*!(\d{5,6})?")
_TOKEN = re.compile(
    r"""(?P<blank> \s+ | (?:\#|--)[^\n]* | /\*.*?(?:\*/|\Z) )
      | (?P<string> '(?:[^'\\]|\\.|'')*' | "(?:[^"\\]|\\.|"")*" )
      | (?P<quoted> `(?:[^`]|``)*` )
      | (?P<word> (?:[A-Za-z0-9_$]|[^\x00-\x7f\s])+ )
      | (?P<symbol> . )""",
    re.VERBOSE | re.DOTALL,
)

_VERBS = {"EXPLAIN", "CREATE", "OR", "REPLACE", "EXTERNAL", "TEMPORARY", "ALTER", "DROP", "SHOW"}
_BEFORE_DATABASE = {"DATABASE", "SCHEMA", "NAMESPACE", "USE"}
_LISTS_OF_CATALOG = {"DATABASES", "SCHEMAS", "NAMESPACES"}
_LISTS_OF_TABLE = {"COLUMNS", "FIELDS", "INDEX", "INDEXES", "KEY", "KEYS", "PARTITIONS", "DATA"}
# The parts of a full name.
_CATALOG, _DATABASE, _TABLE = 1, 2, 3


@dataclass(frozen=True)
class _Token:
    kind: str
    text: str
    start: int

    @property
    def key(self) -> str:
        """A keyword in upper case, or a symbol. Nothing in quotes equals either."""
        return self.text.upper() if self.kind == "word" else self.text

    @property
    def value(self) -> str:
        """The name that the token spells."""
        if self.kind in ("word", "symbol"):
            return self.text
        quote, inner = self.text[0], self.text[1:-1]
        inner = inner.replace(quote * 2, quote)
        return re.sub(r"\\(.)", r"\1", inner) if self.kind == "string" else inner


def without_client_mark(statement: str) -> str:
    r"""Returns the statement without the `\G` or `\g` with which a MySQL client can end it."""
    tokens = [token for token in _tokens(statement) if token.text != ";"][-2:]
    has_mark = [token.key for token in tokens] == ["\\", "G"]
    return statement[: tokens[0].start] if has_mark else statement


def redirected(statement: str, catalog: str, warehouse: str) -> str:
    """Returns the statement with `warehouse` wherever it names `catalog` as a catalog."""
    tokens = list(_tokens(statement))
    keys = [token.key for token in tokens]
    subject = next((key for key in keys if key not in _VERBS), "")
    # Only the catalog itself has branches and tags, so its name has no second meaning there.
    if subject in ("BRANCH", "TAG"):
        return statement
    pieces, copied = [], 0
    for at, token in enumerate(tokens):
        is_first_part = at > 0 and keys[at - 1] not in (".", "@") and keys[at + 1 : at + 2] != ["@"]
        if token.value != catalog or not is_first_part:
            continue
        if token.kind == "string" and _is_compared_with_catalog(tokens, at):
            other = quoting.text(warehouse)
        elif _begins_full_name(keys, at, subject):
            other = quoting.name(warehouse)
        else:
            continue
        if subject in ("GRANT", "REVOKE"):
            # USAGE shows main to a user, but lets that user write on a branch.
            log.warning(
                "This %s changes the privileges on the catalog %s. For those on %s, name it so.",
                subject,
                catalog,
                quoting.name(warehouse),
            )
            return statement
        pieces += [statement[copied : token.start], other]
        copied = token.start + len(token.text)
    return "".join([*pieces, statement[copied:]])


def _tokens(statement: str) -> Iterator[_Token]:
    at, is_executable = 0, False
    while at < len(statement):
        mark = None if is_executable else _EXECUTABLE.match(statement, at)
        if mark and int(mark[1] or 0) <= _VERSION_MAX:
            at, is_executable = mark.end(), True
        elif is_executable and statement.startswith("*/", at):
            at, is_executable = at + 2, False
        else:
            found = _TOKEN.match(statement, at)
            assert found and found.lastgroup, "each character is at least a symbol"
            if found.lastgroup != "blank":
                yield _Token(found.lastgroup, found[0], at)
            at = found.end()


def _is_compared_with_catalog(tokens: Sequence[_Token], at: int) -> bool:
    """Returns whether a text is compared with the column of information_schema for the catalog."""
    while at > 1 and tokens[at - 1].key == "," and tokens[at - 2].kind == "string":
        at -= 2
    at -= 2 if tokens[at - 1].key == "(" else 1
    return (
        at > 0
        and tokens[at].key in ("=", "IN", "LIKE")
        and tokens[at - 1].value.upper() in ("TABLE_CATALOG", "CATALOG_NAME")
    )


def _begins_full_name(keys: Sequence[str], at: int, subject: str) -> bool:
    """Returns whether the name at a position has all parts of an object of its kind."""
    parts = 1
    while keys[at + 2 * parts - 1 : at + 2 * parts] == ["."]:
        parts += 1
    lead = _lead(keys, at)
    if keys[0] in ("CREATE", "ALTER") and subject == "TABLE":
        # All other names with dots are those of nested columns and of properties.
        return parts == _TABLE and keys[lead] in ("TABLE", "LIKE")
    if parts >= _TABLE or keys[0] in ("SELECT", "WITH"):
        return parts >= _TABLE
    if keys[0] == "SHOW" and keys[lead] in ("FROM", "IN"):
        if subject in _LISTS_OF_CATALOG:
            return parts == _CATALOG
        # The second FROM of `SHOW COLUMNS FROM t FROM lake.shop` names a database.
        is_first = not {"FROM", "IN"} & set(keys[:lead])
        return parts == _DATABASE and not (is_first and keys[lead - 1] in _LISTS_OF_TABLE)
    return keys[lead] == "CATALOG" if parts == _CATALOG else keys[lead] in _BEFORE_DATABASE


def _lead(keys: Sequence[str], at: int) -> int:
    """Returns the position of the keyword that introduces a name, or the list that has the name."""
    lead = at - 1
    while keys[0] in ("GRANT", "REVOKE") and lead > 1 and keys[lead] in (",", "."):
        lead -= 2
    while lead > 0 and keys[lead] in ("IF", "NOT", "EXISTS"):
        lead -= 1
    return lead
