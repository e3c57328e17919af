"""The frontends of a client, and its login there."""

from __future__ import annotations

import os
import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from os import PathLike
from pathlib import Path

from quorate._module_http import NoAnswer, Port
from quorate.errors import QuorateError
from quorate.frontend import EXAMPLE, Frontend, is_exposed, parsed, refuse_exposed
from quorate.login import Login


@dataclass(frozen=True)
class Cluster:
    """The settings with which a client reaches a cluster."""

    urls: Sequence[str]
    login: Login
    #: Returns a token, which replaces that of the login.
    new_token: Callable[[], str] | None = None
    #: True if the addresses are those of consoles, which tell the address for calls.
    has_consoles: bool = False

    @staticmethod
    def of(
        url: str | Sequence[str],
        user: str | None,
        password: str | None,
        token: str | Callable[[], str] | None,
        ca_file: str | PathLike[str] | None,
        cert_file: str | PathLike[str] | None,
        *,
        insecure: bool,
    ) -> Cluster:
        """Checks the arguments of `connect`."""
        urls = (url,) if isinstance(url, str) else tuple(url)
        if not urls:
            raise ValueError(f"the list of addresses is empty; give one such as {EXAMPLE}")
        addresses = [parsed(one) for one in urls]
        ca, cert = (None if it is None else Path(it).absolute() for it in (ca_file, cert_file))
        if (ca or cert) and any(it.scheme != "https" for it in addresses):
            raise ValueError("ca_file and cert_file need TLS; begin the address with https://")

        if (token or password) and not insecure:
            refuse_exposed(urls)

        if callable(token):
            if user is not None or password is not None:
                raise ValueError("a token names its user; give either token, or user and password")
            return Cluster(urls, Login(ca_file=ca, cert_file=cert, insecure=insecure), token)
        is_private = not any(map(is_exposed, urls))
        if is_private and all(given is None for given in (user, password, token, cert)):
            token = os.environ.get("QUORATE_TOKEN") or None
        return Cluster(urls, Login(user, password, token, ca, cert, insecure))


class Frontends:
    """All requests go to one frontend until that fails. Threads can share it."""

    def __init__(self, cluster: Cluster) -> None:
        self.count = len(cluster.urls)
        self._cluster, self._lock = cluster, threading.Lock()
        self._ports: dict[int, Port] = {}
        #: The index of the frontend for the next request.
        self.chosen = 0

    def port(self, index: int, seconds: float) -> Port:
        """Returns a frontend's port for calls. The first use may have to ask its console."""
        if port := self._ports.get(index):
            return port
        url, login = self._cluster.urls[index], self._cluster.login
        if self._cluster.has_consoles:
            try:
                url = Frontend(url, login).catalog_url(seconds)
            except QuorateError as error:
                raise NoAnswer(url, error, was_sent=False) from None
        return self._ports.setdefault(index, Port(url, login))

    def leave(self, index: int) -> None:
        """Goes on to the next frontend, unless another thread has done that."""
        with self._lock:
            if self.chosen == index:
                self.chosen = (index + 1) % self.count
        # Behind a balancer, the kept connections may lead to the frontend that has failed.
        if port := self._ports.get(index):
            port.close_idle()

    def close(self) -> None:
        for port in list(self._ports.values()):
            port.close_idle()


class Credentials:
    """The login of the moment. Threads can share it, and ask for one new token together."""

    def __init__(self, cluster: Cluster) -> None:
        self._login, self._new_token = cluster.login, cluster.new_token
        self._is_stale = self._login.token is None
        self._lock = threading.Lock()

    def current(self) -> Login:
        with self._lock:
            if self._new_token and self._is_stale:
                self._login = replace(self._login, token=asked(self._new_token))
                self._is_stale = False
            return self._login

    def discard(self, refused: Login) -> bool:
        """Notes that the cluster has refused a login. Returns whether there can be another."""
        with self._lock:
            self._is_stale |= refused is self._login
        return self._new_token is not None


def asked(new_token: Callable[[], str]) -> str:
    token = new_token()
    if not isinstance(token, str):
        raise TypeError(f"the function for tokens must return a str, not {type(token).__name__}")
    return token
