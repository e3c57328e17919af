"""`python -m quorate.install_extensions` gives DuckDB its extensions for Iceberg.

All programs of the user with this version of DuckDB then find them, dbt among them.
"""

import sys

from quorate import _extensions
from quorate.clients import require
from quorate.errors import QuorateError

if __name__ == "__main__":
    try:
        require("duckdb")
        import duckdb

        _extensions.install(duckdb.connect())
    except (ModuleNotFoundError, QuorateError) as error:
        sys.exit(str(error))
