"""Receives webhooks on loopback, and verifies them with the library of Standard Webhooks.

As a program, takes a folder. Writes `webhooks.conf` there, and each event into `events.jsonl`.
"""

import base64
import json
import secrets
import sys
import threading
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from standardwebhooks import Webhook

# The receiver `flaky` refuses the posts whose number is a power of three.
REFUSED_POSTS = {3**power for power in range(10)}
NAMES = ("good", "flaky", "redirecting", "endless", "slow")


def new_secret() -> str:
    return f"whsec_{base64.b64encode(secrets.token_bytes(32)).decode()}"


class Receiver(ThreadingHTTPServer):
    def __init__(self, folder: Path) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.folder, self.secret = folder, new_secret()
        self.lock, self.posts = threading.Lock(), 0
        self.events: list[dict[str, Any]] = []
        rest = f"secret = {new_secret()}\nsecret = {self.secret}\nowner = ann\n"
        url = f"http://127.0.0.1:{self.server_port}"
        draft = folder / "webhooks.new"
        draft.write_text("".join(f"[{name}]\nurl = {url}/{name}\n{rest}" for name in NAMES))
        draft.rename(folder / "webhooks.conf")

    def accept(self, event: dict[str, Any], is_flaky: bool) -> bool:
        with self.lock, open(self.folder / "events.jsonl", "a") as file:
            self.posts += is_flaky
            if is_flaky and self.posts in REFUSED_POSTS:
                return False
            self.events.append(event)
            file.write(f"{json.dumps(event)}\n")
            return True


class Handler(BaseHTTPRequestHandler):
    server: Receiver

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"]))
        event = Webhook(self.server.secret).verify(body, dict(self.headers))
        assert event["id"] == self.headers["webhook-id"]
        with suppress(ConnectionError):
            if self.path == "/slow":
                self.rfile.read()
            elif self.path == "/redirecting":
                self.answer(307)
            elif self.path == "/endless":
                self.answer(200)
                while True:
                    self.wfile.write(bytes(1 << 16))
            else:
                self.answer(204 if self.server.accept(event, self.path == "/flaky") else 503)

    def answer(self, status: int) -> None:
        self.send_response_only(status)
        self.send_header("location", "/good")
        self.end_headers()


if __name__ == "__main__":
    Receiver(Path(sys.argv[1])).serve_forever()
