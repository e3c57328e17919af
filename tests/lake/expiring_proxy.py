"""A proxy before a store of S3 that lets temporary keys expire within seconds."""

import json
import os
import re
import time
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

GRANTED_SECONDS = 20
# The end of each key that the store has issued, and the paths that came with expired keys.
expiries, refused = {}, []


class Proxy(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def forward(self):
        if self.path == "/proxy-state":
            state = {"last_expiry": max(expiries.values(), default=0), "refused": refused}
            return self.answer(200, {}, json.dumps(state).encode())
        body = self.body()
        key = re.search("Credential=([^/]+)", self.headers.get("Authorization", ""))
        if key and time.time() > expiries.get(key[1], float("inf")):
            refused.append(self.path)
            return self.answer(400, {}, b"<Error><Code>ExpiredToken</Code></Error>")
        store = HTTPConnection(os.environ["STORE_URL"].removeprefix("http://"))
        store.request(self.command, self.path, body, dict(self.headers))
        answer = store.getresponse()
        content = answer.read()
        store.close()
        if issued := re.search(b"<AccessKeyId>(.*?)<", content):
            end = expiries[issued[1].decode()] = int(time.time()) + GRANTED_SECONDS
            text = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(end))
            content = re.sub(b"(?<=<Expiration>)[^<]*", text.encode(), content)
        return self.answer(answer.status, dict(answer.getheaders()), content)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = forward

    def body(self):
        """Returns the body as it was sent. One in chunks ends with an empty chunk."""
        if self.headers.get("Transfer-Encoding") != "chunked":
            return self.rfile.read(int(self.headers.get("Content-Length", 0)))
        chunks, size = b"", None
        while size != 0:
            line = self.rfile.readline()
            size = int(line, 16)
            chunks += line + self.rfile.read(size + 2)
        return chunks

    def answer(self, status, headers, content):
        self.send_response_only(status)
        headers.pop("Transfer-Encoding", None)
        if self.command != "HEAD":
            headers["Content-Length"] = str(len(content))
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(content)

    def log_message(self, *_):
        pass


if __name__ == "__main__":
    server = ThreadingHTTPServer(("127.0.0.1", int(os.environ["PROXY_PORT"])), Proxy)
    print("listening", flush=True)
    server.serve_forever()
