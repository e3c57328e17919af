"""A catalog that vends keys, and a job that has only a token. `tests/it/vending.rs` starts it."""

import os

import pyarrow as pa
import quorate

CONSOLE = os.environ["CONSOLE_URL"]
COLUMNS = pa.schema([("id", pa.int64()), ("name", pa.string())])

admin = quorate.connect(CONSOLE)
for statement in (
    """ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = 'true',
        'aws.s3.enable_path_style_access' = 'true')""",
    "CREATE DATABASE lake.shop",
    "CREATE USER etl IDENTIFIED BY 'a-secret'",
    "GRANT WRITER ON DATABASE lake.shop TO USER etl",
    "GRANT CREATE BRANCH ON CATALOG lake TO USER etl",
):
    admin.sql(statement)
TOKEN = admin.sql("CREATE TOKEN FOR etl")[0]["Token"]


def job():
    return quorate.connect(CONSOLE, token=TOKEN)


def rows(*ids):
    return pa.table({"id": ids, "name": ["old"] * len(ids)}, COLUMNS)
