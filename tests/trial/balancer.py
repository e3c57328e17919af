"""A load balancer that gives each request of an engine to the next frontend."""

import itertools
import threading
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from ports import BALANCER, MEMBERS, address, port
from servers import PATIENCE_SECONDS

HOP_HEADERS = {"connection", "content-length", "expect", "transfer-encoding", "upgrade"}


def passed_on(headers):
    return {name: value for name, value in headers.items() if name.lower() not in HOP_HEADERS}


class Relay(BaseHTTPRequestHandler):
    """Sends no request twice. If a frontend gives no answer, the engine gets none."""

    def connect(self):
        first = next(self.server.turns)
        for turn in range(first, first + len(MEMBERS)):
            frontend = address(turn % len(MEMBERS), "rest_port")
            connection = HTTPConnection(frontend, timeout=PATIENCE_SECONDS)
            with suppress(ConnectionRefusedError):
                connection.connect()
                return connection
        raise ConnectionRefusedError

    def exchange(self, body):
        with closing(self.connect()) as server:
            server.request(self.command, self.path, body or None, passed_on(self.headers))
            answer = server.getresponse()
            return answer.status, answer.headers, answer.read()

    def relay(self):
        with suppress(OSError, HTTPException):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            status, headers, body = self.exchange(body)
            self.send_response_only(status)
            length = headers.get("Content-Length", len(body))
            own = {"Content-Length": length, "Connection": "close"}
            for name, value in (passed_on(headers) | own).items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

    do_GET = do_HEAD = do_POST = do_PUT = do_DELETE = relay


class Server(ThreadingHTTPServer):
    request_queue_size = 512


def balancer():
    return serving(port(BALANCER, "rest_port"), Relay)


@contextmanager
def serving(port, relay):
    with Server(("127.0.0.1", port), relay) as server:
        server.turns = itertools.count()
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()
