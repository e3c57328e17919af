"""Names the engines of the trial."""

from engines import DuckDb, PyIceberg, Spark, Trino
from newer_engines import Dlt, Go, Polars, Sail

ENGINES = {"pyiceberg": PyIceberg, "duckdb": DuckDb, "spark": Spark, "trino": Trino}
ENGINES |= {"polars": Polars, "sail": Sail, "dlt": Dlt, "iceberg-go": Go}
