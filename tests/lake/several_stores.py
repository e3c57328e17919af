"""Takes a catalog in each section of a file of keys through the life of a table."""

import configparser
import os
import sys
from collections.abc import Mapping

import boto3
from clients import COLUMNS, pyiceberg, rows
from pyiceberg.catalog import Catalog
from tools import becomes_true, quorate, sql

KEYS_FILE = sys.argv[1]
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"


class Store:
    """One section, and a catalog with the name of its folder."""

    def __init__(self, url: str, section: Mapping[str, str]) -> None:
        self.url = url
        self.bucket, self.name = url.removeprefix("s3://").split("/")
        self.endpoint = section["AWS_ENDPOINT_URL"]
        self.client = boto3.client(
            "s3",
            endpoint_url=self.endpoint,
            region_name="us-east-1",
            aws_access_key_id=section["AWS_ACCESS_KEY_ID"],
            aws_secret_access_key=section["AWS_SECRET_ACCESS_KEY"],
        )

    def files(self, ending: str = "") -> list[str]:
        found = self.client.list_objects_v2(Bucket=self.bucket)["Contents"]
        return [file["Key"] for file in found if file["Key"].endswith(ending)]

    def write(self) -> None:
        """The catalog's property names a wrong endpoint, which the vended keys must override."""
        sql(
            f"""CREATE EXTERNAL CATALOG {self.name} PROPERTIES ('type' = 'iceberg',
                'iceberg.catalog.warehouse' = '{self.url}/tables',
                'iceberg.catalog.vended-credentials-enabled' = 'true',
                'aws.s3.region' = 'us-east-1', 'aws.s3.endpoint' = 'http://127.0.0.1:1')""",
            f"CREATE DATABASE {self.name}.shop",
        )
        table = self.open().create_table("shop.orders", COLUMNS)
        assert table.io.properties["s3.endpoint"] == self.endpoint
        assert "s3.session-token" in table.io.properties
        for number in range(3):
            table.append(rows(number))

    def open(self) -> Catalog:
        return pyiceberg(0, self.name)

    def maintain(self) -> None:
        alter = f"ALTER TABLE {self.name}.shop.orders"
        sql(f"{alter} EXECUTE rewrite_data_files(rewrite_all => true)")
        assert len(self.files(".parquet")) == 4
        sql(
            f"""ALTER CATALOG {self.name} SET ('maintenance.longest-write' = '1s',
                'maintenance.min-file-age' = '1s')""",
            f"{alter} SET ('history.expire.max-snapshot-age-ms' = '1')",
        )

        def is_clean() -> bool:
            sql(f"{alter} EXECUTE expire_snapshots()")
            sql(f"{alter} EXECUTE remove_orphan_files()")
            return len(self.files(".parquet")) == 1

        assert becomes_true(is_clean, pause=1), self.files()

    def check(self) -> None:
        found = self.open().load_table("shop.orders").scan().to_arrow()
        assert sorted(found["id"].to_pylist()) == [0, 1, 2]
        quorate("lake", "check", self.name, "--keys-file", KEYS_FILE)
        quorate("backup", "save", f"{self.url}/backups/first.qbk", "--keys-file", KEYS_FILE)
        assert len(self.files(".qbk")) == 1
        assert all(file.startswith(f"{self.name}/") for file in self.files())


keys = configparser.ConfigParser()
keys.read(KEYS_FILE)
stores = [Store(title.split()[1], keys[title]) for title in keys if title.startswith("store ")]
assert len(stores) == 2
for step in (Store.write, Store.maintain, Store.check):
    for store in stores:
        step(store)
