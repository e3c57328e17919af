"""Starts Quorate, PostgreSQL and etcd on loopback."""

import json
import os
import shutil
import tempfile
from contextlib import ExitStack
from pathlib import Path
from subprocess import DEVNULL

import clients
from processes import HERE, START_SECONDS_MAX, free_ports, run, running, tool, until

#: The ports of a frontend, in the order in which `quorate dev --base-port` assigns them.
PORTS = ("edit_log_port", "rpc_port", "query_port", "http_port", "rest_port")
FRONTENDS = 3
RECEIVERS = "[sink]\nurl = {url}\nmodules = width\nmax_requests = 256\n"
SCHEMA = """
    CREATE SCHEMA width;
    CREATE TABLE orders (id int PRIMARY KEY, owner bigint, shop int, cents int, note text);
    CREATE INDEX ON orders (owner);
    CREATE TABLE shops (id int PRIMARY KEY, region int);
    INSERT INTO shops SELECT id, id % 10 FROM generate_series(0, 999) id;
    CREATE TABLE people (email text PRIMARY KEY, name text, born bigint, biography text);
    CREATE INDEX ON people (name);
    CREATE TABLE notes (id int PRIMARY KEY, note text);
    CREATE TABLE timers (id int PRIMARY KEY, due timestamptz); CREATE INDEX ON timers (due, id);
    CREATE TABLE tally AS SELECT 0 AS runs, 0 AS total;
    LISTEN ticks
"""


def temporary(stack: ExitStack) -> Path:
    return Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="quorate-width-")))


class Cluster:
    """Three frontends with the service as their default module. Clients call the leader."""

    def __init__(self, stack: ExitStack, program: Path, module: Path, base_port: int) -> None:
        self.program, self.module, self.base_port = program, module, base_port
        self.folder, self.receivers = temporary(stack), temporary(stack) / "receivers.conf"
        receiver = stack.enter_context(running(tool("node"), HERE / "receiver.js"))
        assert receiver.stdout
        self.receiver_url = f"http://127.0.0.1:{int(receiver.stdout.readline())}"
        self.receivers.write_text(RECEIVERS.format(url=self.receiver_url))
        self.stack = stack.enter_context(ExitStack())
        self.endpoints = ("--endpoints", f"127.0.0.1:{self.ports(0)['rpc_port']}")
        self.restart()

    def ports(self, frontend: int) -> dict[str, int]:
        return {name: self.base_port + frontend * len(PORTS) + at for at, name in enumerate(PORTS)}

    def command(self, *words: object) -> str:
        return run(self.program, *words, *self.endpoints)

    def restart(self, **variables: str) -> None:
        self.stack.close()
        options = [
            "--dir",
            self.folder,
            "--base-port",
            self.base_port,
            "--receivers",
            self.receivers,
            "--json",
            "--stop-with-stdin",
        ]
        if not any(self.folder.iterdir()):
            options += ["--module", self.module]
        dev = running(self.program, "dev", *options, env=os.environ | variables)
        output = self.stack.enter_context(dev).stdout
        if not output or not (addresses := output.readline()):
            raise RuntimeError("`quorate dev` has not started; its messages above say why")
        edit_log, rpc, query, _, rest = self.ports(0).values()
        self.clients: dict[str, clients.Client] = {
            "TypeScript": clients.TypeScript(
                self.stack, self.module.parent, f"http://127.0.0.1:{rest}"
            ),
            "Python": clients.Python(self.stack, json.loads(addresses)["console"]),
            "HTTP": clients.Http(self.stack, rest),
            "gRPC": clients.Grpc(self.stack, rpc),
            "MySQL": clients.MySql(self.stack, query),
            "CLI": clients.Cli(self.program, "sql", "--format", "csv", *self.endpoints),
        }
        self.address = f"127.0.0.1:{edit_log}"
        roles = {str(row["EditLogPort"]): row["Role"] for row in self.sql("SHOW FRONTENDS")}
        if roles[str(edit_log)] != "LEADER":
            self.command("sql", f'ALTER SYSTEM TRANSFER LEADER TO "{self.address}"')

    def sql(self, statement: str) -> list[dict[str, object]]:
        return list(self.clients["Python"].time("select", statement)[1])


class Postgres:
    """One server with the default settings, which sync each commit. A query gets one core."""

    def __init__(self, stack: ExitStack) -> None:
        self.bin, self.folder, [port] = tool("postgres"), temporary(stack), free_ports(1)
        self.address = f"host=127.0.0.1 port={port} user=postgres options=-csearch_path=width"
        # PostgreSQL refuses to run as root.
        user = "nobody" if os.getuid() == 0 else None
        if user:
            shutil.chown(self.folder, user)

        def control(*words: object) -> None:
            run(self.bin / "pg_ctl", "-D", self.folder / "data", *words, user=user, cwd="/")

        control("init", "-o", "--auth=trust --username=postgres --encoding=UTF8 --locale=C")
        options = f"-h 127.0.0.1 -p {port} -c unix_socket_directories= -c max_parallel_workers=0"
        options += " -c max_parallel_workers_per_gather=0 -c max_parallel_maintenance_workers=0"
        control("start", "--log", self.folder / "log", "-o", options)
        stack.callback(control, "stop", "--mode", "immediate")
        self.client = clients.Postgres(stack, self.address)
        self.client.select(SCHEMA)
        self.cli = clients.Cli(self.bin / "psql", "-X", "--csv", self.address)


def start_etcd(stack: ExitStack) -> clients.Etcd:
    """Starts three members with the default settings, and returns a client of the leader."""
    folder, ports = temporary(stack), free_ports(2 * FRONTENDS)
    urls = [f"http://127.0.0.1:{port}" for port in ports]
    peers = ",".join(f"m{at}={url}" for at, url in enumerate(urls[FRONTENDS:]))
    for at, (client, peer) in enumerate(zip(urls, urls[FRONTENDS:], strict=False)):
        options = ["--name", f"m{at}", "--data-dir", folder / f"m{at}", "--initial-cluster", peers]
        options += ["--listen-client-urls", client, "--advertise-client-urls", client]
        options += ["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer]
        stack.enter_context(running(tool("newest-etcd"), *options, stderr=DEVNULL))
    members = [clients.Etcd(stack, port) for port in ports[:FRONTENDS]]
    until(lambda: any(member.leads() for member in members), START_SECONDS_MAX)
    return max(members, key=clients.Etcd.leads)
