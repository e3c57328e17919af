"""Keeps warehouses in folders, or in a bucket of MinIO.

The trial knows each file by a path. MinIO has a folder for each object, so a look at its disk tells
which files exist, and costs no request.
"""

import os
import subprocess
import time
from contextlib import contextmanager
from http.client import HTTPConnection
from pathlib import Path

import boto3
import requests
from balancer import Relay, serving
from ports import MINIO_PORT, RELAY_PORT
from pyiceberg.io.pyarrow import PyArrowFileIO
from servers import PATIENCE_SECONDS, persist

BUCKET = "s3://trial"
KEY, SECRET, REGION = "administrator", "administrator-secret", "us-east-1"
ENDPOINT = f"http://127.0.0.1:{MINIO_PORT}"
# The properties of Iceberg's libraries. With a folder, nothing uses them.
PROPERTIES = {
    "s3.endpoint": ENDPOINT,
    "s3.access-key-id": KEY,
    "s3.secret-access-key": SECRET,
    "s3.region": REGION,
    "client.region": REGION,
    "s3.path-style-access": "true",
}
IO = PyArrowFileIO(PROPERTIES)
# The file in the folder of each object.
OBJECT = "xl.meta"


def bucket():
    """Returns the folder in which MinIO has the bucket, if the trial uses one."""
    return os.environ.get("TRIAL_BUCKET")


def local(url):
    if str(url).startswith(BUCKET):
        return bucket() + url.removeprefix(BUCKET)
    return "/" + str(url).removeprefix("file:").lstrip("/")


def url_of(path):
    return BUCKET + str(path).removeprefix(bucket()) if bucket() else f"file://{path}"


def new_warehouse(folder):
    """Returns the path for the warehouse of the history with this folder."""
    if bucket():
        return Path(bucket(), folder.name)
    (folder / "lake").mkdir()
    return folder / "lake"


def below(folder):
    """Returns the files in a folder, except for hidden ones such as Hadoop's checksums."""
    found = os.walk(folder)
    if bucket():
        return {at for at, _, names in found if OBJECT in names and not at.endswith("__XLDIR__")}
    return {f"{at}/{name}" for at, _, names in found for name in names if name[0] != "."}


def create_file(path):
    return IO.new_output(url_of(path)).create()


def backdate(path, seconds):
    """Makes a file seem older. A bucket does not allow that."""
    if not bucket():
        os.utime(path, (os.stat(path).st_mtime - seconds,) * 2)


class Unreliable(Relay):
    """Stands between the frontends and MinIO. `fault` maps a request to what happens to it."""

    fault = None

    def connect(self):
        return HTTPConnection("127.0.0.1", MINIO_PORT, timeout=PATIENCE_SECONDS)

    def exchange(self, body):
        fault = Unreliable.fault
        fate = fault and fault(self.command, self.path)
        if fate == "refused":
            return 403, {}, b""
        if fate == "slow":
            time.sleep(1)
        answer = super().exchange(body)
        return (500, {}, b"") if fate == "unanswered" else answer


@contextmanager
def failing(fault):
    Unreliable.fault = fault
    try:
        yield
    finally:
        Unreliable.fault = None


@contextmanager
def minio_server(folder):
    """Runs MinIO, and names it in the variables that frontends and engines read."""
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        del os.environ[name]
    name = BUCKET.removeprefix("s3://")
    os.environ.update(
        AWS_ENDPOINT_URL=ENDPOINT,
        AWS_ACCESS_KEY_ID=KEY,
        AWS_SECRET_ACCESS_KEY=SECRET,
        AWS_REGION=REGION,
        AWS_ALLOW_HTTP="true",
        AWS_EC2_METADATA_DISABLED="true",
        MINIO_URL=ENDPOINT,
        MINIO_KEY=KEY,
        MINIO_SECRET=SECRET,
        QUORATE_ENGINE_KEYS_FILE=str(folder / "engine.keys"),
        TRIAL_BUCKET=str(folder / "data" / name),
    )
    command = [Path(os.environ["ENGINES_FOLDER"], "bin/minio"), "server", "--quiet"]
    command += ["--address", f"127.0.0.1:{MINIO_PORT}", "--certs-dir", "certs", folder / "data"]
    variables = {"MINIO_ROOT_USER": KEY, "MINIO_ROOT_PASSWORD": SECRET, "HOME": folder}
    variables |= {"MINIO_UPDATE": "off", "MINIO_BROWSER": "off"}
    folder.mkdir()
    keys = f"s3.endpoint = {ENDPOINT}\ns3.access-key-id = {KEY}\ns3.secret-access-key = {SECRET}\n"
    (folder / "engine.keys").write_text(f"[sign {BUCKET}]\n{keys}")
    with open(folder / "server.log", "w") as log:
        server = subprocess.Popen(command, cwd=folder, env=variables, stdout=log, stderr=log)
    try:
        health = f"{ENDPOINT}/minio/health/cluster"
        persist(lambda: requests.get(health, timeout=PATIENCE_SECONDS).raise_for_status())
        boto3.client("s3", REGION, endpoint_url=ENDPOINT).create_bucket(Bucket=name)
        with serving(RELAY_PORT, Unreliable):
            yield
    finally:
        server.kill()
        server.wait()
