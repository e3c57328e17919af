"""Works with the branches and the history of a Quorate cluster, or runs a temporary catalog.

with quorate.connect("http://127.0.0.1:8030").branch("nightly") as branch:
    branch.duckdb.sql("DELETE FROM lake.shop.orders WHERE status = 'cancelled'")
    print(branch.diff())

with quorate.start(sample=True) as lake:
    lake.duckdb.sql("FROM lake.shop.orders").show()
"""

from quorate.branch import Branch
from quorate.connection import Connection, connect
from quorate.diff import Change, Diff, DiffLimits, RowChange, TableDiff
from quorate.errors import GateFailed, OutcomeUnknown, QuorateError, Unreachable
from quorate.lake import Lake, start
from quorate.results import MergePlan, Moment, Outcome, PlannedChange, Rows, Tag
from quorate.warehouse import Warehouse

__all__ = [
    "Branch",
    "Change",
    "Connection",
    "Diff",
    "DiffLimits",
    "GateFailed",
    "Lake",
    "MergePlan",
    "Moment",
    "Outcome",
    "OutcomeUnknown",
    "PlannedChange",
    "QuorateError",
    "RowChange",
    "Rows",
    "TableDiff",
    "Tag",
    "Unreachable",
    "Warehouse",
    "connect",
    "start",
]
