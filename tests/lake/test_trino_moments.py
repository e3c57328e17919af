"""Trino reads moments, cannot harm them, merges for the catalog, and writes to restored tables."""

import os

import boto3
import test_moments
from botocore.exceptions import ClientError
from clients import pyiceberg, rows
from test_moments import age, data_files, local
from tools import sql
from trino import Trino, TrinoError


class Case(test_moments.Case):
    """A test in which Trino reads and writes beside the other engines."""

    @classmethod
    def setUpClass(cls):
        cls.trino = Trino()

    def read(self, name, warehouse):
        trino = self.trino if warehouse == "lake" else Trino(warehouse=warehouse)
        return super().read(name, warehouse) | {"Trino": trino(f"SELECT * FROM {name}")}

    def write(self, name, first):
        self.trino(f"INSERT INTO {name} VALUES ({first}, {10 * first})")
        return [first, *super().write(name, first + 1)]


class Moments(Case):
    def test_a_moment_is_read_and_not_written(self):
        self.keep_history()
        self.create("t", 1, 2)
        moments = self.moments()
        self.damage("t")
        name, past = self.name("t"), Trino(warehouse=moments[0])
        for statement in (f"INSERT INTO {name} VALUES (3, 30)", f"DROP TABLE {name}"):
            self.assertRaises(TrinoError, past, statement)
        for moment in moments:
            self.assert_rows("t", [1, 2], moment)
        self.assert_rows("t", [1], total=False)

    def test_the_maintenance_of_trino_deletes_nothing_through_a_moment(self):
        table, name = self.create("t", 1), self.name("t")
        table.append(rows(2))
        moment = self.tag()
        table.append(rows(3))
        age(table)
        folder, past = local(table.location()), Trino(warehouse=moment)
        files, execute = set(folder.rglob("*")), f"ALTER TABLE {name} EXECUTE"
        past(f"{execute} remove_orphan_files(retention_threshold => '0s')")
        self.assertEqual(files - set(folder.rglob("*")), set())
        for procedure in ("expire_snapshots(retention_threshold => '0s')", "optimize"):
            self.assertRaises(TrinoError, past, f"{execute} {procedure}")
        self.assertEqual(files - set(folder.rglob("*")), set())
        self.assert_rows("t", [1, 2], moment)
        self.assert_rows("t", [1, 2, 3])

    def test_a_tag_outlives_the_maintenance_of_trino(self):
        table, name = self.create("t", 1, 2), self.name("t")
        moment = self.tag()
        table.overwrite(rows(3))
        table.overwrite(rows(4))
        for procedure in ("expire_snapshots", "remove_orphan_files"):
            self.trino(f"ALTER TABLE {name} EXECUTE {procedure}(retention_threshold => '0s')")
            self.assert_rows("t", [1, 2], moment)
        self.assertEqual(data_files(table), 2, "only the file with row 3 is gone")
        self.assert_rows("t", [4])

    def test_all_engines_write_to_restored_tables(self):
        self.create("t", 1, 2, 3)
        self.create("dropped", 4)
        self.tag()
        self.trino(f"DELETE FROM {self.name('t')} WHERE id = 2")
        self.trino(f"ALTER TABLE {self.name('t')} DROP COLUMN total")
        self.lakes[0].drop_table(self.name("dropped"))
        sql(f"RESTORE DATABASE lake.{self.space} TO 'good'")
        for table, ids in (("t", [1, 2, 3]), ("dropped", [4])):
            self.assert_rows(table, ids + self.write(self.name(table), 10))

    def test_the_mariadb_client_lets_trino_merge(self):
        # The frontends send their statements to the catalog with this name.
        Trino(name="lake")
        table = self.create("t", 1)
        table.append(rows(2))
        sql(f"ALTER TABLE lake.{self.name('t')} EXECUTE rewrite_data_files()")
        summary = table.refresh().current_snapshot().summary
        self.assertEqual((summary.operation.value, summary["total-data-files"]), ("replace", "1"))
        self.assert_rows("t", [1, 2])


class Keys(Case):
    """The engines have only the keys that the catalog sends with a table."""

    def test_the_keys_of_a_moment_only_read(self):
        self.create("t", 1)
        moment = self.tag()
        self.damage("t")
        self.assert_rows("t", [1], moment)
        table = pyiceberg(0, moment).load_table(self.name("t"))
        keys = table.io.properties
        s3 = boto3.client(
            "s3",
            endpoint_url=os.environ["MINIO_URL"],
            region_name="us-east-1",
            aws_access_key_id=keys["s3.access-key-id"],
            aws_secret_access_key=keys["s3.secret-access-key"],
            aws_session_token=keys["s3.session-token"],
        )
        bucket, key = table.current_snapshot().manifest_list.removeprefix("s3://").split("/", 1)
        self.assertEqual(s3.get_object(Bucket=bucket, Key=key)["Body"].read(3), b"Obj")
        for call, target in ((s3.put_object, key + ".new"), (s3.delete_object, key)):
            with self.assertRaises(ClientError) as refused:
                call(Bucket=bucket, Key=target)
            self.assertEqual(refused.exception.response["Error"]["Code"], "AccessDenied")
