"""Starts and kills the frontends and Trino. All listen on loopback only."""

import itertools
import os
import signal
import subprocess
import time
from contextlib import contextmanager, suppress
from pathlib import Path
from random import Random

import requests
from model import Finding
from ports import KEYS, MEMBERS, RELAY_PORT, TRINO_PORT, address, port
from tools import SqlError, sql

# Maximum time for anything that must happen, on a machine that is badly overloaded.
PATIENCE_SECONDS = 300
TRINO_START_SECONDS = 1200
ATTEMPTS = 3
# At each start, a frontend gets memory for no documents, for a few, or for all.
CACHE_BYTES = (0, 32 << 10, 64 << 20, 64 << 20)
UNANSWERED = (requests.RequestException, SqlError, subprocess.SubprocessError)


class Stuck(BaseException):
    """The history cannot go on. No client may take this for a failure of its request."""


def persist(action, seconds=PATIENCE_SECONDS):
    """Repeats a request until it succeeds, and returns its result."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            return action()
        except UNANSWERED as error:
            if time.monotonic() > deadline:
                raise Stuck(f"no success within {seconds} s") from error
            time.sleep(0.5)


def insist(*statements, frontend=0):
    """Runs statements that can be repeated, until they succeed."""
    return persist(lambda: sql(*statements, frontend=frontend))


class Cluster:
    def __init__(self, program, folder, merges, seed):
        self.program, self.folder, self.random = program, folder, Random(f"caches {seed}")
        self.processes, self.numbers, self.generation = {}, itertools.count(), 1
        # The first worker has Trino, if that runs. All others find the compactor by themselves.
        engine = f"[*]\ntype = trino\nurl = {os.environ['TRINO_URL']}\n"
        (folder / "engines.conf").write_text(engine if merges else "")

    def data(self, frontend):
        return self.folder / f"frontend-{frontend}"

    def start(self, *frontends):
        variables = os.environ | {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{RELAY_PORT}"}
        for frontend in frontends:
            keys = {key: port(frontend, key) for key in KEYS} | {
                "meta_dir": self.data(frontend),
                "election_profile": "lan",
                "ballast_bytes": 0,
                "insecure": "true",
                "document_cache_bytes": self.random.choice(CACHE_BYTES),
                "storage_keys_from_metadata": "false",
                "lake_webhooks_file": self.folder / "webhooks.conf",
            }
            if frontend == 0:
                keys["lake_engines_file"] = self.folder / "engines.conf"
            if frontend in MEMBERS:
                keys["initial_members"] = ",".join(address(n, "edit_log_port") for n in MEMBERS)
            command = [self.program, "start", *(f"--set={key}={keys[key]}" for key in keys)]
            with open(f"{self.data(frontend)}.log", "a") as log:
                print(*command, file=log, flush=True)
                started = subprocess.Popen(
                    command, cwd=self.folder, env=variables, stdout=log, stderr=log
                )
            self.processes[frontend] = started
        self.fence()

    def kill(self, *frontends):
        for frontend in frontends:
            self.processes[frontend].kill()
        for frontend in frontends:
            self.processes.pop(frontend).wait()

    @contextmanager
    def killed(self, frontend):
        self.kill(frontend)
        self.fence()
        yield
        self.start(frontend)

    @contextmanager
    def paused(self, frontend):
        """The frontend keeps its memory, and has not caught up when this ends."""
        process = self.processes.pop(frontend)
        try:
            process.send_signal(signal.SIGSTOP)
            self.fence()
            yield
        finally:
            self.processes[frontend] = process
            process.send_signal(signal.SIGCONT)

    def check_alive(self):
        for frontend, process in self.processes.items():
            if process.poll() is not None:
                raise Finding(f"frontend {frontend} has ended with code {process.returncode}")

    def fence(self):
        """Writes through each frontend. Whatever they proposed earlier is decided then."""

        def write():
            self.check_alive()
            for frontend in self.processes:
                sql(f"CREATE DATABASE fence_{next(self.numbers)}", frontend=frontend)

        persist(write)

    def once(self, statement):
        """Runs a statement that is refused if it has had its effect already."""
        for _ in range(ATTEMPTS):
            with suppress(*UNANSWERED):
                return sql(statement)
            self.fence()

    def leader(self):
        """Returns the leader, or any frontend during an election."""
        leading = {
            row["EditLogPort"] for row in insist("SHOW FRONTENDS") if row["Role"] == "LEADER"
        }
        return max(MEMBERS, key=lambda frontend: str(port(frontend, "edit_log_port")) in leading)

    def run(self, *arguments):
        command = [self.program, *map(str, arguments)]
        ended = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        with open(self.folder / "commands.log", "a") as log:
            print(time.strftime("%T"), *command, f"\n{ended.stdout}{ended.stderr}", file=log)
        return ended

    def ask(self, *arguments):
        """Runs a command of the program that talks to the cluster."""
        return self.run(*arguments, "--endpoints", address(0, "rpc_port"))

    def restore(self, backup, frontend):
        place = ["--host", "127.0.0.1", "--edit-log-port", port(frontend, "edit_log_port")]
        ended = self.run("snapshot", "restore", backup, "--meta-dir", self.data(frontend), *place)
        if ended.returncode:
            raise Finding(f"{backup} cannot be restored: {ended.stderr}")


@contextmanager
def trino_server(folder):
    installed, url = Path(os.environ["ENGINES_FOLDER"]), os.environ["TRINO_URL"]
    home = installed / "opt/trino-server"
    (folder / "plugin").mkdir(parents=True)
    (folder / "plugin/iceberg").symlink_to(home / "plugin/iceberg")
    (folder / "config.properties").write_text(
        "node.environment=test\nnode.bind-ip=127.0.0.1\nnode.internal-address=127.0.0.1\n"
        f"http-server.http.port={TRINO_PORT}\nhttp-server.log.enabled=false\ndiscovery.uri={url}\n"
        "catalog.management=dynamic\ncatalog.store=memory\nplugin.dir=plugin\n"
    )
    java = [installed / "bin/java", "-Xmx3G", "-XX:+UseG1GC", "-XX:TieredStopAtLevel=1"]
    java += ["-XX:ReservedCodeCacheSize=256m", "-Djdk.attach.allowAttachSelf=true"]
    java += ["-Dconfig=config.properties", "-cp", home / "lib/*", "io.trino.server.TrinoServer"]
    variables = {"LANG": "C.UTF-8", "AWS_EC2_METADATA_DISABLED": "true"}
    with open(folder / "server.log", "w") as log:
        server = subprocess.Popen(java, cwd=folder, env=variables, stdout=log, stderr=log)

    def probe():
        if server.poll() is not None:
            raise Stuck(f"Trino has ended: see {folder}/server.log")
        if requests.get(f"{url}/v1/info", timeout=PATIENCE_SECONDS).json()["starting"]:
            raise requests.ConnectionError("Trino is starting")

    try:
        persist(probe, TRINO_START_SECONDS)
        yield
    finally:
        server.kill()
        server.wait()
