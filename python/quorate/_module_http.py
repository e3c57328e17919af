"""Single requests to one frontend, on connections that are kept alive."""

from __future__ import annotations

import base64
import socket
import ssl
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from urllib.parse import SplitResult, unquote, urlsplit
from urllib.request import getproxies, proxy_bypass

from quorate.frontend import ANSWER_BYTES_MAX, is_loopback, parsed
from quorate.login import Login

IDLE_CONNECTIONS_MAX = 64
PART_BYTES = 1 << 16


@dataclass(frozen=True)
class Request:
    """A request for a path within a module. With a body, it is a POST."""

    path: str
    body: bytes | None = None
    headers: Mapping[str, str] = field(default_factory=dict, repr=False)


class NoAnswer(Exception):
    """A request has got no whole answer. The message says why."""

    def __init__(self, url: str, cause: BaseException, *, was_sent: bool) -> None:
        self.was_sent = was_sent
        self.is_silence = isinstance(cause, TimeoutError)
        self.is_distrust = isinstance(cause, ssl.SSLCertVerificationError)
        cure = "; give the file of the cluster's CA" if self.is_distrust else ""
        super().__init__(f"{url} has not answered: {cause}{cure}")


class Answer:
    """An answer whose head has arrived. Its receiver calls `read` or `close`."""

    def __init__(
        self, port: Port, connection: HTTPConnection, sock: socket.socket, response: HTTPResponse
    ) -> None:
        self.port, self.status = port, response.status
        self.position = response.getheader("Quorate-Position", "")
        self.outcome = response.getheader("Quorate-Outcome")
        self._connection, self._socket, self._response = connection, sock, response

    def read(self, silence_seconds: float, deadline: float) -> bytes:
        """Returns the whole body, and keeps the connection for another request."""
        body = bytearray()
        try:
            while part := self.read_part(min(silence_seconds, deadline - time.monotonic())):
                body += part
                if len(body) > ANSWER_BYTES_MAX:
                    raise HTTPException(f"the answer has over {ANSWER_BYTES_MAX >> 20} MiB")
            if self._response.length:
                raise HTTPException("the answer was cut short")
        except BaseException as error:
            self.close()
            if isinstance(error, OSError | HTTPException):
                raise NoAnswer(self.port.url, error, was_sent=True) from None
            raise
        self._response.close()
        self.port.keep(self._connection)
        return bytes(body)

    def read_part(self, seconds: float) -> bytes:
        """Returns the next bytes of the body, or none at its end."""
        if self._response.isclosed() or self._response.length == 0:
            return b""
        if seconds <= 0:
            raise TimeoutError("timed out")
        self._socket.settimeout(seconds)
        return self._response.read1(PART_BYTES)

    def interrupt(self) -> None:
        """Ends the read of another thread."""
        with suppress(OSError):
            # The method of a socket with TLS would take its session away from that thread.
            socket.socket.shutdown(self._socket, socket.SHUT_RDWR)

    def close(self) -> None:
        self._response.close()
        self._connection.close()


class Port:
    """One port of a frontend, or of a balancer. Threads can share it."""

    def __init__(self, url: str, login: Login) -> None:
        self._parts = parsed(url)
        self.url = self._parts.geturl().rstrip("/")
        self._tls = login.tls() if self._parts.scheme == "https" else None
        self._proxy = _proxy_for(self._parts)
        self._lock = threading.Lock()
        self._idle: list[HTTPConnection] = []

    def connect(self, seconds: float) -> HTTPConnection:
        """Returns a connection for `send`."""
        if connection := self._take():
            return connection
        connection = self._new_connection(seconds)
        with self._closing_after_failure(connection, was_sent=False):
            connection.connect()
        return connection

    def send(
        self, request: Request, seconds: float, connection: HTTPConnection | None = None
    ) -> Answer:
        """Sends a request once. It follows no redirection, so the login goes nowhere else."""
        connection = connection or self.connect(seconds)
        target, headers = self._parts.path.rstrip("/") + request.path, dict(request.headers)
        if self._proxy and not self._tls:
            target, headers = self.url + request.path, headers | _proxy_login(self._proxy)
        method, parts = "GET", None
        if (body := request.body) is not None:
            headers |= {"Content-Type": "application/json", "Content-Length": str(len(body))}
            # Each part has the whole time limit, so a slow upload is no silence.
            method = "POST"
            parts = [body[at : at + PART_BYTES] for at in range(0, len(body), PART_BYTES)]
        with self._closing_after_failure(connection, was_sent=True):
            sock = connection.sock
            sock.settimeout(seconds)
            # A frontend can refuse a large body, and hang up, before it has read all of it.
            with suppress(BrokenPipeError, ConnectionResetError):
                connection.request(method, target, parts, headers)
            return Answer(self, connection, sock, connection.getresponse())

    @contextmanager
    def _closing_after_failure(
        self, connection: HTTPConnection, *, was_sent: bool
    ) -> Iterator[None]:
        try:
            yield
        except BaseException as error:
            connection.close()
            if isinstance(error, OSError | HTTPException):
                raise NoAnswer(self.url, error, was_sent=was_sent) from None
            raise

    def keep(self, connection: HTTPConnection) -> None:
        with self._lock:
            if connection.sock is not None and len(self._idle) < IDLE_CONNECTIONS_MAX:
                self._idle.append(connection)
                return
        connection.close()

    def close_idle(self) -> None:
        with self._lock:
            idle, self._idle = self._idle, []
        for connection in idle:
            connection.close()

    def _take(self) -> HTTPConnection | None:
        while True:
            with self._lock:
                if not self._idle:
                    return None
                connection = self._idle.pop()
            # A request on a connection that the frontend has closed would leave needless doubt.
            if _is_quiet(connection.sock):
                return connection
            connection.close()

    def _new_connection(self, seconds: float) -> HTTPConnection:
        host, port = _address(self._proxy or self._parts)
        if not self._tls:
            return HTTPConnection(host, port, timeout=seconds)
        connection = HTTPSConnection(host, port, timeout=seconds, context=self._tls)
        if self._proxy:
            connection.set_tunnel(*_address(self._parts), _proxy_login(self._proxy))
        return connection


def _is_quiet(sock: socket.socket) -> bool:
    try:
        sock.setblocking(False)
        sock.recv(1)
    except OSError as error:
        return isinstance(error, BlockingIOError | ssl.SSLWantReadError)
    return False


def _address(parts: SplitResult) -> tuple[str, int]:
    return parts.hostname or "", parts.port or (443 if parts.scheme == "https" else 80)


def _proxy_for(parts: SplitResult) -> SplitResult | None:
    """Returns the proxy that the environment names, as statements use it too."""
    proxy = None if is_loopback(parts.hostname or "") else getproxies().get(parts.scheme)
    if not proxy or proxy_bypass(parts.netloc):
        return None
    return urlsplit(proxy if "://" in proxy else f"http://{proxy}")


def _proxy_login(proxy: SplitResult) -> dict[str, str]:
    if not proxy.username:
        return {}
    pair = f"{unquote(proxy.username)}:{unquote(proxy.password or '')}"
    return {"Proxy-Authorization": f"Basic {base64.b64encode(pair.encode()).decode()}"}
