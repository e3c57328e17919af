"""A cluster without a catalog whose frontends a test can kill, and a relay before a frontend."""

import http.client
import json
import os
import signal
import socket
import subprocess
import threading
from contextlib import ExitStack, contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from types import SimpleNamespace

import quorate
from commands import run
from quorate import program
from waiting import SECONDS_MAX, wait_until

PORTS = ("edit_log_port", "rpc_port", "query_port", "http_port", "rest_port")
PASSWORD = "a long secret"


def module_file(name):
    return Path(os.environ["QUORATE_MODULES"]) / f"{name}.wasm"


def free_ports(count):
    """Stays below the ports of outgoing connections, which could take that of a killed frontend."""
    found = []
    for port in range(10_000 + os.getpid() % 500 * 20, 30_000):
        with suppress(OSError), socket.create_server(("127.0.0.1", port)):
            found.append(port)
        if len(found) == count:
            return found
    raise AssertionError("there are no free ports")


class Frontend:
    def __init__(self, folder, ports, settings):
        self.settings = settings
        self.folder, self.ports, self.process = folder, dict(zip(PORTS, ports, strict=True)), None
        self.console = f"http://127.0.0.1:{self.ports['http_port']}"
        self.rest = f"http://127.0.0.1:{self.ports['rest_port']}"
        self.rpc = f"127.0.0.1:{self.ports['rpc_port']}"
        self.peer = f"127.0.0.1:{self.ports['edit_log_port']}"

    def start(self, *arguments):
        settings = self.ports | {"meta_dir": self.folder, "development": "true", "ballast_bytes": 0}
        settings["insecure"] = "true"
        words = [f"--set={key}={value}" for key, value in (settings | self.settings).items()]
        # All clusters of a test run compile each module once.
        compiled = {"QUORATE_COMPILED_MODULES": str(self.folder.parents[1] / "compiled")}
        with self.folder.with_suffix(".log").open("a") as log:
            self.process = subprocess.Popen(
                [program.find(), "start", "--stop-with-stdin", *words, *arguments],
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=log,
                env=program.environment() | compiled,
            )

    def kill(self):
        if self.process:
            with self.process:
                self.process.kill()

    @contextmanager
    def frozen(self):
        self.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)

    def is_ready(self):
        assert self.process.poll() is None, self.folder.with_suffix(".log").read_text()
        connection = http.client.HTTPConnection("127.0.0.1", self.ports["http_port"], SECONDS_MAX)
        with suppress(OSError), ExitStack() as ending:
            ending.callback(connection.close)
            connection.request("GET", "/readyz")
            return connection.getresponse().status == 200
        return False


class Cluster:
    """Its first module is a version of seats."""

    def __init__(self, folder, count, module, settings):
        self.module = module
        ports = iter(free_ports(count * len(PORTS)))
        own_ports = ([next(ports) for _ in PORTS] for _ in range(count))
        self.frontends = [
            Frontend(folder / f"fe{at}", own, settings) for at, own in enumerate(own_ports)
        ]
        self.consoles = [frontend.console for frontend in self.frontends]
        self.variables = {"QUORATE_ENDPOINTS": ",".join(one.rpc for one in self.frontends)}

    def start(self):
        first, *others = self.frontends
        first.start(f"--module={module_file(self.module)}")
        wait_until(first.is_ready, "the first frontend is ready")
        for other in others:
            self.sql(f"ALTER SYSTEM ADD FOLLOWER '{other.peer}'")
            other.start(f"--helper={first.peer}")
        self.heal()

    def heal(self):
        """Starts the frontends that were killed, and waits until all vote."""
        for frontend in self.frontends:
            if frontend.process.poll() is not None:
                frontend.start()
            wait_until(frontend.is_ready, "the frontend is ready")
        wait_until(lambda: all(row["Join"] == "true" for row in self.members()), "all vote")

    def members(self):
        return self.sql("SHOW FRONTENDS")

    def leader(self):
        ports = [int(row["RpcPort"]) for row in self.members() if row["Role"] == "LEADER"]
        return next(one for one in self.frontends if one.ports["rpc_port"] in ports)

    def command(self, *words):
        code, shown, errors = run([program.find()], *words, **self.variables)
        assert code == 0, errors
        return shown

    def sql(self, statement):
        return json.loads(self.command("sql", "--format=json", statement) or "[]")

    def demand_logins(self):
        self.sql(f"SET PASSWORD = PASSWORD('{PASSWORD}')")
        self.variables["QUORATE_PASSWORD"] = PASSWORD

    def user(self, name):
        """Creates a user of seats, and returns a token."""
        self.sql(f"CREATE USER {name} IDENTIFIED BY '{PASSWORD}'")
        self.sql(f"GRANT USE MODULE ON MODULE seats TO USER {name}")
        return self.token(name)

    def token(self, user):
        row = self.sql(f"CREATE TOKEN FOR {user}")[0]
        return SimpleNamespace(
            secret=row["Token"], drop=lambda: self.sql(f"DROP TOKEN {row['Id']}")
        )

    def connect(self, first=None, **login):
        """The client begins with the frontend `first`."""
        frontends = sorted(self.frontends, key=lambda one: one is not first)
        return quorate.connect([one.console for one in frontends], **login)


@contextmanager
def running_cluster(folder, count, module="seats-1.0.0", settings=None):
    cluster = Cluster(folder, count, module, settings or {})
    with ExitStack() as ending:
        for frontend in cluster.frontends:
            ending.callback(frontend.kill)
        cluster.start()
        yield cluster


class Relayed(BaseHTTPRequestHandler):
    """One request at the relay."""

    protocol_version = "HTTP/1.1"

    def do_GET(self):
        self.body = None
        self.forward()

    def do_POST(self):
        self.body = self.rfile.read(int(self.headers["Content-Length"]))
        seen = SimpleNamespace(headers=self.headers, body=self.body, client=self.client_address)
        self.server.posts.append(seen)
        self.server.on_post(self)

    @contextmanager
    def asked(self):
        connection = http.client.HTTPConnection("127.0.0.1", self.server.target, SECONDS_MAX)
        with ExitStack() as ending:
            ending.callback(connection.close)
            connection.request(self.command, self.path, self.body, dict(self.headers))
            yield connection.getresponse()

    def forward(self):
        with self.asked() as response:
            if response.length is not None:
                return self.answer(response.status, response.read(), response.getheaders())
            self.close_connection = True
            with suppress(OSError, http.client.HTTPException):
                self.wfile.write(b"HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n")
                while part := response.read1():
                    self.wfile.write(part)

    def lose_answer(self):
        with self.asked() as response:
            response.read()
        self.hang_up()

    def hang_up(self):
        self.close_connection = True

    def answer(self, status, body, headers=()):
        own = [(name, value) for name, value in headers if name.lower().startswith("quorate-")]
        lines = "".join(f"{name}: {value}\r\n" for name, value in own)
        head = f"HTTP/1.1 {status} -\r\n{lines}Content-Length: {len(body)}\r\n\r\n"
        self.wfile.write(head.encode() + body)

    def log_message(self, *_):
        pass


@contextmanager
def relay(frontend):
    """Yields a proxy that notes each POST in `posts`, and lets `on_post` handle it."""
    with ThreadingHTTPServer(("127.0.0.1", 0), Relayed) as server:
        server.target, server.posts = frontend.ports["rest_port"], []
        server.on_post, server.url = Relayed.forward, f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


def in_turn(*handlers):
    """Returns an `on_post` that uses each handler once, and then forwards."""
    left = iter(handlers)
    return lambda request: next(left, Relayed.forward)(request)
