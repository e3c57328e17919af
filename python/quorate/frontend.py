"""Sends statements to a frontend, by the calls that its console makes."""

from __future__ import annotations

import json
import logging
import ssl
from collections.abc import Sequence
from http import HTTPStatus
from http.client import BadStatusLine, HTTPException, RemoteDisconnected
from ipaddress import ip_address
from typing import Any
from urllib import request
from urllib.error import URLError
from urllib.parse import SplitResult, urlsplit

from quorate import quoting
from quorate.errors import (
    ACCESS_DENIED,
    CERTAIN_FAILURES,
    MAY_HAVE_RUN,
    OutcomeUnknown,
    QuorateError,
    Unreachable,
)
from quorate.login import Login
from quorate.results import Rows

# A frontend ends a statement after 300 seconds, and gets some more to say so.
STATEMENT_SECONDS_MAX = 310
GREETING_SECONDS_MAX = 30
ANSWER_BYTES_MAX = 256 << 20
EXAMPLE = "https://fe1.example:8030"
# Global variables must not change the answers that this package reads itself.
ALL_ROWS = f"SET sql_select_limit = {(1 << 64) - 1}"
IN_UTC = "SET time_zone = '+00:00'"

log = logging.getLogger("quorate")


def parsed(url: str) -> SplitResult:
    """Checks an address. No error quotes it, because it may have a password."""
    try:
        parts = urlsplit(url)
        is_valid = parts.scheme in ("http", "https") and parts.hostname and parts.port != 0
    except ValueError:
        is_valid = False
    if not is_valid or parts.query or parts.fragment[:1] not in ("", "/"):
        raise ValueError(f"the address is no plain URL of HTTP or HTTPS; write it as {EXAMPLE}")
    if "@" in parts.netloc:
        raise ValueError("the address has a login; give that as user and password instead")
    # The browser shows the console's page after a "#".
    return parts._replace(fragment="")


class Frontend:
    """The HTTP port of a frontend, or a load balancer before several. Threads can share it."""

    def __init__(self, url: str, login: Login) -> None:
        self.url, self.login, self._parts = url.partition("#")[0].rstrip("/"), login, parsed(url)
        #: False for a cluster without the catalog, which knows no SET CATALOG.
        self.sets_catalog = True
        # Without a handler for redirections, the login goes to no other address.
        self._opener = request.OpenerDirector()
        if self._parts.scheme == "https":
            self._opener.add_handler(request.HTTPSHandler(context=login.tls()))
        elif login.ca_file or login.cert_file:
            raise ValueError("ca_file and cert_file need TLS; begin the address with https://")
        self._opener.add_handler(request.HTTPHandler())
        if not is_loopback(self._parts.hostname or ""):
            self._opener.add_handler(request.ProxyHandler())

    def modules(self, seconds: float = GREETING_SECONDS_MAX) -> dict[str, Any]:
        """Asks for the facts about the active modules. Has none if the frontend does not say."""
        asked = request.Request(f"{self.url}/api/v1/console/modules", None, self.login.headers())
        try:
            with self._opener.open(asked, timeout=seconds) as response:
                return dict(json.loads(response.read(ANSWER_BYTES_MAX)))
        except OSError, HTTPException, ValueError, TypeError:
            return {}

    def catalog_url(self, seconds: float = GREETING_SECONDS_MAX) -> str:
        """Asks for the address of Iceberg's REST protocol, which also takes calls of modules."""
        facts, parts = self._call("/api/v1/console", None, seconds), self._parts
        if not (facts["catalog_url"] or facts["rest_port"]):
            raise QuorateError(
                f"{self.url} serves no catalog and no calls; set rest_port in fe.conf"
            )
        host = parts.netloc.removesuffix(f":{parts.port}")
        is_secure = parts.scheme == "https"
        scheme = "https" if is_secure and facts["rest_tls"] else "http"
        url: str = facts["catalog_url"] or f"{scheme}://{host}:{facts['rest_port']}"
        is_step_back = is_secure and urlsplit(url).scheme != "https"
        if is_step_back or (self.login.has_secret and is_exposed(url) and not self.login.insecure):
            raise QuorateError(
                f"the cluster serves its catalog without TLS, at {url}; turn on TLS for rest_port. "
                "To send your login there anyway, give that address to connect() as catalog_url, "
                "with insecure=True"
            )
        return url

    def run(
        self, catalog: str, statement: str, *further: str, seconds: float = STATEMENT_SECONDS_MAX
    ) -> Rows:
        """Runs a statement in a new session, once, after `further` settings.

        Its warnings also go to the log.
        """
        # An engine may have committed through another frontend just before.
        settings = ["SET read_consistency = 'linearizable'"]
        settings += [f"SET CATALOG {quoting.name(catalog)}"] if self.sets_catalog else []
        asked = {"statement": statement, "settings": [*settings, *further], "typed": True}
        answer = self._call("/api/v1/console/statement", json.dumps(asked).encode(), seconds)
        for warning in answer["warnings"]:
            log.warning("%s", warning)
        names = _distinct([column["name"] for column in answer["columns"]])
        rows = (dict(zip(names, map(_value, row), strict=True)) for row in answer["rows"])
        return Rows(rows, names, answer["warnings"], answer["warning_codes"])

    def _call(self, path: str, body: bytes | None, seconds: float) -> dict[str, Any]:
        headers = {"Content-Type": "application/json", **self.login.headers()} if body else {}
        doubt = "; the statement may have run, so look before you repeat it" if body else ""
        unanswered = OutcomeUnknown if body else QuorateError
        other_port = f"; give the address of the console (http_port), such as {EXAMPLE}"
        try:
            asked = request.Request(self.url + path, body, headers)
            with self._opener.open(asked, timeout=seconds) as response:
                status, content = response.status, response.read(ANSWER_BYTES_MAX + 1)
        except URLError as error:
            is_doubted = isinstance(error.reason, ssl.SSLCertVerificationError)
            cure = "give the file of the cluster's CA" if is_doubted else "check the address"
            raise Unreachable(f"cannot reach {self.url}: {error.reason}; {cure}") from None
        except (OSError, HTTPException) as error:
            if isinstance(error, BadStatusLine) and not isinstance(error, RemoteDisconnected):
                raise unanswered(f"{self.url} does not speak HTTP{doubt or other_port}") from None
            raise unanswered(f"{self.url} has not answered: {error!r}{doubt}") from None
        if len(content) > ANSWER_BYTES_MAX:
            raise QuorateError(f"the answer has over {ANSWER_BYTES_MAX >> 20} MiB; add a LIMIT")
        try:
            answer = json.loads(content)
        except ValueError:
            answer = None
        if isinstance(answer, dict) and isinstance(reason := answer.get("error"), str):
            if status == HTTPStatus.UNAUTHORIZED:
                cure = "log in with a valid token, or with user and password"
                raise QuorateError(f"{reason}; {cure}", ACCESS_DENIED)
            code = answer.get("code")
            # A proxy answers so when it has given up waiting.
            if status >= HTTPStatus.INTERNAL_SERVER_ERROR and code in (None, status):
                raise unanswered(f"{reason}{doubt}")
            if code in MAY_HAVE_RUN and (code, answer.get("sqlstate")) not in CERTAIN_FAILURES:
                raise OutcomeUnknown(reason, code)
            raise QuorateError(reason, code)
        if isinstance(answer, dict) and ("rows" if body else "rest_port") in answer:
            return answer
        raise unanswered(f"{self.url} has answered with status {status}{doubt or other_port}")


def is_loopback(host: str) -> bool:
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def is_exposed(url: str) -> bool:
    """Tells whether the network can read the requests to an address."""
    parts = urlsplit(url)
    return parts.scheme != "https" and not is_loopback(parts.hostname or "")


def refuse_exposed(urls: Sequence[str]) -> None:
    """Keeps a password or token from crossing the network in clear text."""
    for url in urls:
        if is_exposed(url):
            raise ValueError(
                f"{url} is another machine, and without TLS the password or token could be read on "
                "the way; begin the address with https://, or pass insecure=True"
            )


def _distinct(names: Sequence[str]) -> list[str]:
    """Gives a repeated name `_2`, `_3` and so on, as `quorate sql --format json` does."""
    found: list[str] = []
    for name in names:
        numbered = (f"{name}_{number}" for number in range(2, 2 * len(names) + 2))
        free = (one for one in numbered if one not in found and one not in names)
        found.append(next(free) if name in found else name)
    return found


def _value(cell: object) -> object:
    """Returns a value as `quorate sql --format json` prints it."""
    return json.loads(cell["decimal"]) if isinstance(cell, dict) and "decimal" in cell else cell
