"""Puts names and texts into statements, so that they stay names and texts."""


def name(*parts: str) -> str:
    """Returns a name for Quorate's SQL, or a full name from its parts."""
    return ".".join("`" + part.replace("`", "``") + "`" for part in parts)


def text(value: str) -> str:
    """Returns a string literal for Quorate's SQL."""
    return "'" + value.replace("\\", "\\\\").replace("'", "''") + "'"


def duckdb_name(value: str) -> str:
    """Returns a name for DuckDB."""
    return '"' + value.replace('"', '""') + '"'


def duckdb_text(value: str) -> str:
    """Returns a string literal for DuckDB, in which a backslash is an ordinary character."""
    return "'" + value.replace("'", "''") + "'"
