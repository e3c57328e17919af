"""Names the engines of the trial."""

from arrow_engines import Dlt, Go, Polars, Sail
from engines import DuckDb, PyIceberg, Spark, Trino

ENGINES = {"pyiceberg": PyIceberg, "duckdb": DuckDb, "spark": Spark, "trino": Trino}
ENGINES |= {"polars": Polars, "sail": Sail, "dlt": Dlt, "iceberg-go": Go}
