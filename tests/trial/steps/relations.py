"""Filters on names give the same rows as a pass over the whole relation."""

from model import Finding
from servers import ATTEMPTS, insist

from steps import step

FULL_NAMES = ("warehouse_tables", "warehouse_folders", "warehouse_holds")
SHORT_NAMES = ("table_health", "table_names", "maintenance", "holds")


@step(1)
def filter_relations(history):
    """Both counts come from one statement, and so from one state. No function is handed down."""
    name = history.table(history.model.tables | history.model.dropped).name
    filters = [(relation, "Name", f"lake.db.{name}") for relation in FULL_NAMES]
    for column, value in (("Catalog", "lake"), ("Database", "db"), ("Table", name)):
        filters += [(relation, column, value) for relation in SHORT_NAMES]
    for relation, column, value in filters:
        count = f"SELECT COUNT(*) FROM quorate.{relation} WHERE"
        narrow, whole = f"{count} `{column}` = '{value}'", f"{count} LOWER(`{column}`) = '{value}'"
        query = f"SELECT ({narrow}) AS narrow, ({whole}) AS whole"
        # A hold may end between the two scans.
        tries = (insist(query, frontend=history.frontend)[0] for _ in range(ATTEMPTS))
        if all(row["narrow"] != row["whole"] for row in tries):
            raise Finding(f"a filter changes the number of rows: {query}")
