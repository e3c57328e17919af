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

    def relay(self):
        with suppress(OSError, HTTPException), closing(self.connect()) as frontend:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            frontend.request(self.command, self.path, body or None, passed_on(self.headers))
            answer = frontend.getresponse()
            body = answer.read()
            self.send_response_only(answer.status)
            own = {"Content-Length": len(body), "Connection": "close"}
            for name, value in (passed_on(answer.headers) | own).items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

    do_GET = do_HEAD = do_POST = do_DELETE = relay


@contextmanager
def balancer():
    with ThreadingHTTPServer(("127.0.0.1", port(BALANCER, "rest_port")), Relay) as server:
        server.turns = itertools.count()
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()
