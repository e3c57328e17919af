"""The Python package uses MinIO without any key. The catalog signs each request."""

import os
import pickle
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

# s3fs needs another botocore than the other tests, so its folder must come before any import.
sys.path.insert(0, os.environ["S3FS_FOLDER"])

import quorate
from clients import COLUMNS, rows
from pyiceberg.exceptions import SignError
from pyiceberg.io.fsspec import FsspecFileIO

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
SIGNED = {
    "header.X-Iceberg-Access-Delegation": "remote-signing",
    "s3.endpoint": os.environ["MINIO_URL"],
    "client.region": "us-east-1",
}


def connect(**login):
    return quorate.connect(os.environ["CONSOLE_URL"], properties=SIGNED, **login)


def ids(table):
    return sorted(table.scan().to_arrow()["id"].to_pylist())


class Signers(unittest.TestCase):
    def setUp(self):
        self.space = self._testMethodName[:40]
        self.lake = self.enterContext(connect())
        self.lake.catalog.create_namespace(self.space)

    def create(self, name, *values):
        table = self.lake.catalog.create_table(f"{self.space}.{name}", COLUMNS)
        table.append(rows(*values))
        return table

    def test_two_tables_are_used_in_turn(self):
        orders, returns = self.create("orders", 1), self.create("returns", 2)

        orders.append(rows(3))
        returns.append(rows(4))

        self.assertEqual((ids(orders), ids(returns)), ([1, 3], [2, 4]))

    def test_threads_write_their_own_tables_at_once(self):
        def write(number):
            table = self.create(f"t{number}", number)
            table.append(rows(number + 10))
            return ids(table)

        with ThreadPoolExecutor(4) as pool:
            found = list(pool.map(write, range(4)))

        self.assertEqual(found, [[number, number + 10] for number in range(4)])

    def test_plain_pyiceberg_in_the_same_process_keeps_its_own_signer(self):
        orders = self.create("orders", 1)
        plain = FsspecFileIO(orders.io.properties).new_input(orders.metadata_location)

        returns = self.create("returns", 2)

        self.assertEqual(ids(returns), [2])
        with plain.open() as file:
            self.assertEqual(file.read(1), b"{")

    def test_two_logins_in_one_process_keep_their_own_privileges(self):
        name = f"{self.space}.orders"
        self.create("orders", 1)
        self.lake.sql(f"CREATE USER {self.space} IDENTIFIED BY 'secret-word'")
        self.lake.sql(f"GRANT SELECT ON TABLE lake.{name} TO USER {self.space}")
        reader = self.enterContext(connect(user=self.space, password="secret-word"))
        read = reader.catalog.load_table(name)
        self.assertEqual(ids(read), [1])

        written = self.lake.catalog.load_table(name)
        written.append(rows(2))

        with self.assertRaisesRegex(SignError, "403"):
            read.io.new_output(f"{read.location()}/x").create(overwrite=True).close()
        self.assertEqual(ids(written), [1, 2])

    def test_a_diff_reads_the_rows_of_main_and_of_a_branch(self):
        name = f"{self.space}.orders"
        self.create("orders", 1, 2)
        branch = self.lake.branch(self.space)
        branch.catalog.load_table(name).overwrite(rows(2, 3, 4))

        changed = branch.diff()[name]

        self.assertEqual((changed.problem, changed.added, changed.deleted), (None, 2, 1))

    def test_the_files_of_a_table_can_be_sent_to_another_process(self):
        table = self.create("orders", 1)

        copy = pickle.loads(pickle.dumps(table.io))

        self.assertTrue(copy.new_input(table.metadata_location).exists())
