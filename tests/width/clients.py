"""The interfaces that users call, and those of the peers.

A client has those of these actions that its interface offers: `call`, `batch`, `flood`, `select`,
`events`, and `watch` with `change`.
"""

import csv
import io
import json
import re
import sys
import time
from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import ExitStack, closing
from functools import cache
from http.client import HTTPConnection
from itertools import islice
from pathlib import Path
from threading import Semaphore
from typing import Any

import grpc
import mysql.connector
import psycopg
import quorate
from processes import HERE, ROOT, STEP_SECONDS_MAX, run, running, tool

type Arguments = dict[str, Any]

ANSWER_SECONDS_MAX = 60

csv.field_size_limit(sys.maxsize)


class Client:
    def time(self, action: str, *arguments: object) -> tuple[float, Any]:
        """Returns the seconds that an action takes, and its result."""
        start = time.perf_counter()
        result = getattr(self, action)(*arguments)
        return time.perf_counter() - start, result


class TypeScript(Client):
    def __init__(self, stack: ExitStack, project: Path, url: str) -> None:
        library = project / "client/quorate-client/src/index.js"
        self.driver = stack.enter_context(running(tool("node"), HERE / "driver.js", library, url))

    def time(self, action: str, *arguments: object) -> tuple[float, Any]:
        assert self.driver.stdout
        print(json.dumps([action, *arguments]), file=self.driver.stdin, flush=True)
        answer = json.loads(self.driver.stdout.readline())
        if "error" in answer:
            raise RuntimeError(answer["error"])
        return answer["seconds"], answer["result"]


class Python(Client):
    def __init__(self, stack: ExitStack, console: str) -> None:
        self.connection = quorate.connect(console)
        self.module = stack.enter_context(self.connection.module("width"))
        self.watches = stack.enter_context(ExitStack())

    def call(self, name: str, arguments: Arguments) -> Any:
        return self.module.call(name, **arguments)

    def batch(self, name: str, calls: list[Arguments]) -> object:
        return self.module.batch((name, arguments) for arguments in calls)

    def flood(self, name: str, calls: list[Arguments], in_flight: int) -> object:
        futures: list[Future[Any]] = []
        for at, arguments in enumerate(calls):
            if at >= in_flight:
                futures[at - in_flight].result()
            futures.append(self.module.submit(name, **arguments))
        return [future.result() for future in futures]

    def select(self, statement: str) -> object:
        return self.connection.sql(statement)

    def events(self, count: int) -> object:
        _, position = self.module.call_with_position("tally")
        self.module.call("tick", events=count)
        with self.module.events("ticks", after=position) as events:
            return [events.get(ANSWER_SECONDS_MAX).data for _ in range(count)]

    def watch(self, id: int) -> None:
        self.watches.close()
        self.watched = self.watches.enter_context(self.module.watch("note", id=id))
        self.watched.get(ANSWER_SECONDS_MAX)

    def change(self, arguments: Arguments) -> object:
        self.module.call("put", **arguments)
        return self.watched.get(ANSWER_SECONDS_MAX)


class Http(Client):
    def __init__(self, stack: ExitStack, port: int, token: str = "") -> None:
        self.headers = {"Authorization": f"Bearer {token}"} if token else {}
        self.connection = HTTPConnection("127.0.0.1", port, timeout=STEP_SECONDS_MAX)
        stack.callback(self.connection.close)

    def call(self, name: str, arguments: Arguments) -> Any:
        body = json.dumps(arguments).encode()
        self.connection.request("POST", f"/modules/width/{name}", body, self.headers)
        response = self.connection.getresponse()
        return decoded(response.status, response.read())

    def batch(self, name: str, calls: list[Arguments]) -> object:
        listed = [{"call": name, "arguments": arguments} for arguments in calls]
        return [one.get("result") for one in self.call("batch.json", {"calls": listed})["results"]]

    def is_ready(self) -> bool:
        self.connection.request("GET", "/readyz")
        with self.connection.getresponse() as response:
            response.read()
            return response.status == 200

    def hold(self, name: str, calls: list[Arguments]) -> None:
        """Turns the connection into a stream of live queries, and waits for their results."""
        added = {str(at): {"call": name, "arguments": one} for at, one in enumerate(calls)}
        self.connection.request("POST", "/modules/width/watch.json", json.dumps({"add": added}))
        self.stream = self.connection.getresponse()
        events = (json.loads(line[5:]) for line in self.stream if line.startswith(b"data:"))
        results = (one for event in events for one in event.get("results", {}).values())
        if sum("result" in one for one in islice(results, len(calls))) != len(calls):
            raise RuntimeError(f"a stream with status {self.stream.status} lacks results")


class Grpc(Client):
    def __init__(self, stack: ExitStack, port: int) -> None:
        self.messages, services = protocol(ROOT / "host/proto/client.proto")
        self.calls = services.CallsStub(opened := channel(stack, port))
        self.statements = services.ClientStub(opened)

    def request(self, name: str, arguments: Arguments, id: int = 0) -> object:
        body = json.dumps(arguments).encode()
        return self.messages.CallRequest(id=id, module="width", call=name, json=body)

    def call(self, name: str, arguments: Arguments) -> object:
        answer = self.calls.Call(self.request(name, arguments))
        return decoded(answer.status, answer.json)

    def flood(self, name: str, calls: list[Arguments], in_flight: int) -> object:
        window, results = Semaphore(in_flight), {}

        def requests() -> Iterator[object]:
            for at, arguments in enumerate(calls):
                window.acquire(timeout=ANSWER_SECONDS_MAX)
                yield self.request(name, arguments, at)

        for answer in self.calls.CallStream(requests()):
            window.release()
            results[answer.id] = decoded(answer.status, answer.json)
        return [results[at] for at in range(len(calls))]

    def select(self, statement: str) -> object:
        rows = self.statements.Execute(self.messages.ExecuteRequest(statement=statement)).rows.rows
        return ([getattr(one, one.WhichOneof("value")) for one in row.values] for row in rows)


class Sql(Client):
    def select(self, statement: str) -> Any:
        raise NotImplementedError

    def call(self, name: str, arguments: Arguments) -> object:
        texts = (value if isinstance(value, int) else f"'{value}'" for value in arguments.values())
        return self.select(f"CALL {name}({', '.join(map(str, texts))})")


class MySql(Sql):
    def __init__(self, stack: ExitStack, port: int) -> None:
        connection = mysql.connector.connect(
            host="127.0.0.1", port=port, user="root", autocommit=True, ssl_disabled=True
        )
        self.cursor = stack.enter_context(closing(connection)).cursor()
        self.cursor.execute("SET module = 'width'")

    def select(self, statement: str) -> Any:
        self.cursor.execute(statement)
        return self.cursor.fetchall()


class Cli(Sql):
    """Starts a program for each statement: `quorate sql`, or `psql`."""

    def __init__(self, *command: object) -> None:
        self.command = command

    def select(self, statement: str) -> Any:
        return islice(csv.reader(io.StringIO(run(*self.command, input=statement))), 1, None)


class Postgres(Client):
    def __init__(self, stack: ExitStack, address: str) -> None:
        self.connection = stack.enter_context(psycopg.connect(address, autocommit=True))

    def select(self, statement: str, *parameters: object) -> Any:
        cursor = self.connection.execute(statement, parameters or None)
        return cursor.fetchall() if cursor.description else []

    def batch(self, _: str, calls: list[Arguments]) -> object:
        columns = ([call[column] for call in calls] for column in ("id", "note"))
        statement = "INSERT INTO notes SELECT * FROM unnest(%s::int[], %s::text[]) RETURNING id"
        return self.select(statement, *columns)

    def events(self, count: int) -> object:
        self.select("SELECT pg_notify('ticks', n::text) FROM generate_series(0, %s - 1) n", count)
        notices = self.connection.notifies(timeout=ANSWER_SECONDS_MAX, stop_after=count)
        return [notice.payload for notice in notices]


class Etcd(Client):
    """Has the calls `put` and `note` of the service."""

    def __init__(self, stack: ExitStack, port: int) -> None:
        self.messages, services = protocol(ROOT / "tests/src/bench/etcd.proto")
        self.store = services.KVStub(opened := channel(stack, port))
        self.maintenance, self.port = services.MaintenanceStub(opened), port

    def status(self) -> Any:
        request = self.messages.StatusRequest()
        return self.maintenance.Status(request, wait_for_ready=True, timeout=ANSWER_SECONDS_MAX)

    def leads(self) -> bool:
        status = self.status()
        return bool(status.leader == status.header.member_id)

    def call(self, name: str, arguments: Arguments) -> object:
        key = b"%d" % arguments["id"]
        if name == "put":
            self.store.Put(self.messages.PutRequest(key=key, value=arguments["note"].encode()))
            return arguments["id"]
        return self.store.Range(self.messages.RangeRequest(key=key)).kvs[0].value.decode()

    def load(self, count: int, in_flight: int) -> tuple[float, int]:
        """Returns the seconds of many puts, and the number that took effect.

        They come from etcd's own generator, because gRPC in Python would hold etcd back.
        """
        before = self.status().header.revision
        options = [f"--endpoints=127.0.0.1:{self.port}", f"--clients={in_flight}", "--val-size=100"]
        options += [f"--total={count}", f"--key-space-size={count}", "--sequential-keys"]
        [seconds] = re.findall(r"Total:\s+([\d.]+) secs", run(tool("etcd-load"), "put", *options))
        return float(seconds), self.status().header.revision - before


def decoded(status: int, body: bytes) -> Any:
    if status != 200:
        raise RuntimeError(f"status {status}: {body.decode()}")
    return json.loads(body)


def channel(stack: ExitStack, port: int) -> grpc.Channel:
    options = [("grpc.max_receive_message_length", -1), ("grpc.enable_http_proxy", 0)]
    return stack.enter_context(grpc.insecure_channel(f"127.0.0.1:{port}", options))


@cache
def protocol(file: Path) -> Any:
    sys.path.append(str(file.parent))
    return grpc.protos_and_services(file.name)
