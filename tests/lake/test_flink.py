"""Jobs of Flink pause with files that wait for their commit, and go on with each row once.

FLINK_FOLDER is the folder that `xtask/setup.sh flink` prints. FRONTEND_PROCESSES has the process id
of each frontend, separated by commas: the test kills the leader.
"""

import os
import signal
import subprocess
import tempfile
from contextlib import suppress
from itertools import product
from pathlib import Path

import clients
from clients import URIS, duck, rows
from test_moments import data_files, local
from tools import PORTS, SqlError, becomes_true, sql

JOB = Path(__file__).parent.parent / "clients/flink/Job.java"
SHORT_AGES = {
    "maintenance.longest-write": "10s",
    "maintenance.min-file-age": "10s",
    "maintenance.interval": "1s",
    "maintenance.clean-interval": "1s",
    "history.expire.max-snapshot-age-ms": "1000",
    "maintenance": "on",
}
# The number of rows in each checkpoint.
BATCH = 5


class FlinkError(Exception):
    """A command has failed."""


class Pauses(clients.Case):
    def setUp(self):
        super().setUp()
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.scratch = scratch.name
        libraries = os.environ["FLINK_FOLDER"] + "/*"
        subprocess.run(["javac", "-cp", libraries, "-d", self.scratch, JOB], check=True)
        options = ["-XX:TieredStopAtLevel=1", f"-Djava.io.tmpdir={self.scratch}"]
        # The scripts of a whole installation of Flink open these packages too.
        for package in ("lang", "nio", "util"):
            options.append(f"--add-opens=java.base/java.{package}=ALL-UNNAMED")
        self.java = subprocess.Popen(
            ["java", *options, "-cp", f"{self.scratch}:{libraries}", "Job"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        self.addCleanup(self.java.communicate)
        self.addCleanup(self.java.kill)
        # The frontend that all clients use.
        self.at = 0

    def flink(self, *words):
        """Runs a command of the job, and returns its result."""
        print(*words, file=self.java.stdin, flush=True)
        outcome, _, result = self.java.stdout.readline().strip().partition(" ")
        if outcome != "ok":
            raise FlinkError(f"{words}: {result or 'Java has ended'}")
        return result

    def load(self, table):
        return self.lakes[self.at].load_table(self.name(table))

    def ids(self, table):
        return sorted(self.load(table).scan().to_arrow()["id"].to_pylist())

    def commit(self, table, last):
        """Lets the job write a batch that ends with this id, and waits for its commit."""
        self.flink("write", BATCH)
        self.flink("checkpoint")
        self.assertTrue(becomes_true(lambda: last in self.ids(table), pause=0.5), table)

    def run_and_pause(self, table, sink, commits):
        """Returns the savepoint of a new job, which has one more batch than it has committed."""
        created = self.create(table)
        self.flink("start", URIS[self.at], self.name(table), sink)
        for number in range(1, commits + 1):
            self.commit(table, number * BATCH)
        self.flink("write", BATCH)
        savepoint = self.flink("pause", f"file://{self.scratch}")
        self.assertEqual(len(self.ids(table)), commits * BATCH)
        self.assertEqual(data_files(created), commits + 1)
        return savepoint

    def write_and_maintain(self, tables, id):
        """Appends a row to each table, and waits until maintenance has deleted younger garbage."""
        for table in tables:
            self.load(table).append(rows(id))
        witness = self.load("witness")
        (dead,) = [local(task.file.file_path) for task in witness.scan().plan_files()]
        orphan = dead.with_name("orphan.parquet")
        orphan.write_bytes(dead.read_bytes())
        witness.overwrite(rows(id))
        self.assertTrue(becomes_true(lambda: not dead.exists() and not orphan.exists()))

    def leader(self):
        """Returns the position of the leader, or None during an election."""
        with suppress(SqlError):
            for row in sql("SHOW FRONTENDS", frontend=self.at):
                if (row["Role"], row["Alive"]) == ("LEADER", "true"):
                    return PORTS.index(row["QueryPort"])
        return None

    def kill_leader(self):
        killed = self.leader()
        os.kill(int(os.environ["FRONTEND_PROCESSES"].split(",")[killed]), signal.SIGKILL)
        self.at = (killed + 1) % len(URIS)
        self.assertTrue(becomes_true(lambda: self.leader() not in (None, killed)))

    def test_each_row_is_there_once_after_maintenance_and_a_failover(self):
        settings = ", ".join(f"'{name}' = '{value}'" for name, value in SHORT_AGES.items())
        sql(f"ALTER CATALOG lake SET ({settings})")
        self.create("witness", 0)
        kinds = product(("FlinkSink", "IcebergSink"), (2, 0))
        jobs = {f"{sink.lower()}_{commits}": (sink, commits) for sink, commits in kinds}
        savepoints = {table: self.run_and_pause(table, *job) for table, job in jobs.items()}

        self.write_and_maintain(jobs, -1)
        self.kill_leader()
        self.write_and_maintain(jobs, -2)

        for table, (sink, commits) in jobs.items():
            with self.subTest(sink=sink, commits=commits):
                self.flink("start", URIS[self.at], self.name(table), sink, savepoints[table])
                self.flink("pause", f"file://{self.scratch}")
                self.assertEqual(self.ids(table), [-2, -1, *range(1, (commits + 1) * BATCH + 1)])

        # As after a crash, each job starts from the same savepoint again. Only its last snapshot
        # tells it that these rows are committed by now.
        self.write_and_maintain(jobs, -3)
        for table, (sink, commits) in jobs.items():
            with self.subTest(sink=sink, commits=commits):
                self.flink("start", URIS[self.at], self.name(table), sink, savepoints[table])
                last = (commits + 2) * BATCH
                self.commit(table, last)
                self.flink("pause", f"file://{self.scratch}")
                expected = [-3, -2, -1, *range(1, last + 1)]
                self.assertEqual(self.ids(table), expected)
                read = duck(self.at).sql(f"SELECT id FROM lake.{self.name(table)}").fetchall()
                self.assertEqual(sorted(id for (id,) in read), expected)
