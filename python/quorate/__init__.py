"""Runs a temporary Iceberg REST catalog from Python.

with quorate.start(sample=True) as lake:
    lake.duckdb.sql("FROM lake.shop.orders").show()
"""

from quorate.lake import Lake, start
from quorate.program import QuorateError

__all__ = ["Lake", "QuorateError", "start"]
