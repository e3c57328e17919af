"""Installs the rendered Helm chart in a stand-in for Kubernetes, and disturbs it under writes.

Start it with prove.sh. Only this file knows Quorate: the pods get all from the chart and the image.
"""

import argparse
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import linux
import requests
import yaml
from cluster import Cluster
from network import Network
from writer import Writer

ROOT = Path(__file__).resolve().parents[2]
RELEASE, NAMESPACE = "quorate", "lake"
IMAGE = {"repository": "quorate", "tag": "proof"}
# The name by which a client in another namespace calls the cluster.
SERVICE = f"{RELEASE}.{NAMESPACE}.svc"
HTTP_PORT, QUERY_PORT, REST_PORT = 8030, 9030, 8181
STORE_PORT = 9000
STORE = f"http://127.0.0.1:{STORE_PORT}"
STORE_KEYS = {
    "AWS_ENDPOINT_URL": STORE,
    "AWS_ACCESS_KEY_ID": "key",
    "AWS_SECRET_ACCESS_KEY": "secret",
    "AWS_REGION": "us-east-1",
    "AWS_ALLOW_HTTP": "true",
    "AWS_EC2_METADATA_DISABLED": "true",
}
# Names the cluster's CA for `requests`, and so for PyIceberg.
CA_VARIABLE = "REQUESTS_CA_BUNDLE"
STEP_SECONDS = 180
REQUEST_SECONDS = 15
POLL_SECONDS = 0.5
ROWS_AFTER_STEP = 3
LOG_LINES = 12


def output(*command, **options):
    ended = subprocess.run(command, capture_output=True, text=True, **options)
    assert ended.returncode == 0, f"{command[0]} has failed: {ended.stderr}"
    return ended.stdout


def unpack_image(program, folder):
    """Returns the files and the configuration of the image with this program."""
    layout, bundle = folder / "image", folder / "bundle"
    output(ROOT / "xtask/image.sh", "--draft", program, layout)
    output("umoci", "unpack", "--image", f"{layout}:quorate", bundle)

    def blob(named):
        return json.loads((layout / "blobs" / named["digest"].replace(":", "/")).read_text())

    manifest = blob(json.loads((layout / "index.json").read_text())["manifests"][0])
    return bundle / "rootfs", blob(manifest["config"])["config"]


def is_refused(port, path, login):
    url = f"https://{SERVICE}:{port}{path}"
    return requests.get(url, auth=login, timeout=REQUEST_SECONDS).status_code == 401


def sql(statement, password):
    command = f"mariadb --no-defaults -h {SERVICE} -P {QUERY_PORT} -u root".split()
    command += [f"--ssl-ca={os.environ[CA_VARIABLE]}", "--ssl-verify-server-cert", "-e"]
    environment = os.environ | {"MYSQL_PWD": password}
    return subprocess.run(
        [*command, statement], env=environment, capture_output=True, text=True, timeout=STEP_SECONDS
    )


class Proof:
    def __init__(self, cluster, chart):
        self.cluster, self.chart = cluster, chart
        self.password = self.cluster_id = self.writer = None
        self.values, self.ids_seen = {}, 0

    def helm(self, **changed):
        """Installs or upgrades the release."""
        self.values |= changed
        command = ["helm", "template", RELEASE, self.chart, "--namespace", NAMESPACE]
        text = output(*command, "--no-hooks", "--values", "-", input=json.dumps(self.values))
        objects = [one for one in yaml.safe_load_all(text) if one]
        # In an upgrade the chart looks up the secrets that it has generated. That needs an API
        # server, so they are kept here.
        is_upgrade = bool(self.cluster.objects)
        self.cluster.apply([one for one in objects if not (is_upgrade and one["kind"] == "Secret")])

    def wait(self, missing):
        """Waits until `missing` returns nothing. Until then it returns what is missing."""
        deadline = time.monotonic() + STEP_SECONDS
        while True:
            self.cluster.check()
            try:
                if not (reason := missing()):
                    return
            except requests.RequestException as error:
                reason = error
            assert time.monotonic() < deadline, f"after {STEP_SECONDS} s: {reason}"
            time.sleep(POLL_SECONDS)

    def frontends(self, pod):
        url = f"https://{pod.host}:{HTTP_PORT}/api/v1/frontends"
        answer = requests.get(url, auth=("root", self.password), timeout=REQUEST_SECONDS)
        assert answer.status_code not in (401, 403), f"{pod.name} refuses root: {answer.text}"
        answer.raise_for_status()
        return answer.json()["frontends"]

    def unsettled(self):
        """Returns why the pods are not yet, in the view of each, the voters of one cluster."""
        if not self.cluster.is_rolled_out():
            return "the pods are not all ready"
        pods = self.cluster.current()
        hosts = [pod.host for pod in pods]
        views = {pod: self.frontends(pod) for pod in pods}
        for pod, rows in views.items():
            self.cluster_id = self.cluster_id or rows[0]["ClusterId"]
            assert rows[0]["ClusterId"] == self.cluster_id, f"{pod.name} is in another cluster"
        for pod, rows in views.items():
            voters = sorted(row["IP"] for row in rows if row["IsHelper"] == "true")
            alive = sorted(row["IP"] for row in rows if row["Alive"] == "true")
            leaders = [row for row in rows if row["Role"] == "LEADER"]
            is_listed_twice = len({row["IP"] for row in rows}) < len(rows)
            if voters != hosts or alive != hosts or len(leaders) != 1 or is_listed_twice:
                shown = ("IP", "NodeId", "Role", "IsHelper", "Alive", "ErrMsg")
                lines = (str({name: row[name] for name in shown}) for row in rows)
                return "\n  ".join([f"{pod.name} lists these frontends:", *lines])

    def watch_cluster_id(self):
        """Asks each ready pod again and again whether it belongs to the first cluster."""
        while not self.cluster.closed.wait(POLL_SECONDS):
            for pod in (pod for pod in self.cluster.current() if pod.ready):
                url = f"http://{pod.address}:{HTTP_PORT}/api/bootstrap?cluster_id={self.cluster_id}"
                with suppress(requests.RequestException):
                    said = requests.get(url, timeout=1).json()["msg"]
                    assert said == "Success" or "not ready" in said, f"{pod.name}: {said}"
                    self.ids_seen += said == "Success"

    @contextmanager
    def step(self, name):
        """Waits after the step until the cluster is whole and takes writes."""
        print(f"{name:<48}", end="", flush=True)
        began = time.monotonic()
        before = len(self.writer.unanswered) if self.writer else 0
        yield
        self.wait(self.unsettled)
        result = f"{len(self.cluster.current())} voters"
        if writer := self.writer:
            goal = len(writer.acknowledged) + ROWS_AFTER_STEP
            self.wait(lambda: len(writer.acknowledged) < goal and "writes fail: see writer.log")
            failed = len(writer.unanswered) - before
            result += f", {len(writer.acknowledged)} rows so far, {failed} appends failed"
        print(f"{time.monotonic() - began:3.0f} s  {result}", flush=True)

    def refuse_strangers(self):
        for password in ("", "guessed"):
            login = ("root", password) if password else None
            assert is_refused(REST_PORT, "/v1/config", login), "rest_port is open"
            assert is_refused(HTTP_PORT, "/api/v1/frontends", login), "http_port is open"
            answer = sql("SHOW FRONTENDS", password)
            assert "ERROR 1045" in answer.stderr, f"query_port does not refuse a login: {answer}"

    def start_writer(self):
        created = sql(
            "CREATE EXTERNAL CATALOG lake PROPERTIES "
            "('type' = 'iceberg', 'iceberg.catalog.warehouse' = 's3://warehouse/lake')",
            self.password,
        )
        assert created.returncode == 0, created.stderr
        self.writer = Writer(
            self.cluster.logs / "writer.log",
            uri=f"https://{SERVICE}:{REST_PORT}",
            warehouse="lake",
            credential=f"root:{self.password}",
            **{
                "s3.endpoint": STORE,
                "s3.region": STORE_KEYS["AWS_REGION"],
                "s3.access-key-id": STORE_KEYS["AWS_ACCESS_KEY_ID"],
                "s3.secret-access-key": STORE_KEYS["AWS_SECRET_ACCESS_KEY"],
            },
        )
        return self.cluster.spawn(self.writer.run)

    def restart_in_turn(self):
        """Changes an annotation of the pods, as `kubectl rollout restart` does."""
        before = self.cluster.current()
        self.helm(podAnnotations={"kubectl.kubernetes.io/restartedAt": time.asctime()})
        self.wait(self.unsettled)
        assert all(pod.deleted.is_set() for pod in before), "not all pods were replaced"

    def scale(self, replicas):
        staying = self.cluster.current()[:replicas]
        self.helm(replicas=replicas)
        self.wait(self.unsettled)
        assert len(self.cluster.current()) == replicas, "the number of pods is another"
        assert not any(pod.deleted.is_set() for pod in staying), "scaling has restarted pods"

    def run(self):
        cluster = self.cluster
        with self.step("install"):
            self.helm(image=IMAGE, storageKeys={"values": STORE_KEYS})
            self.password = cluster.keys("Secret", f"{RELEASE}-root")["password"].decode()
            ca_file = cluster.logs / "ca.crt"
            ca_file.write_bytes(cluster.keys("Secret", f"{RELEASE}-ca")["ca.crt"])
            os.environ[CA_VARIABLE] = str(ca_file)
        cluster.spawn(self.watch_cluster_id)
        names = [pod.name for pod in cluster.current()]
        with self.step("strangers are refused, PyIceberg writes"):
            self.refuse_strangers()
            writing = self.start_writer()
        with self.step("rolling restart"):
            self.restart_in_turn()
        with self.step("all stop at once, and get new addresses"):
            cluster.delete(names)
        with self.step("all are killed at once, and get new addresses"):
            cluster.delete(names, kill=True)
        with self.step(f"{names[-1]} stops and loses its volume"):
            cluster.delete(names[-1:], lose_volumes=True)
        with self.step(f"{names[0]} is killed and loses its volume"):
            cluster.delete(names[:1], kill=True, lose_volumes=True)
        with self.step("scale to 5"):
            self.scale(5)
        with self.step("scale to 3"):
            self.scale(3)
        with self.step("rolling restart"):
            self.restart_in_turn()
        self.refuse_strangers()
        self.writer.stopped.set()
        self.wait(lambda: writing.is_alive() and "the last append does not end")
        rows = self.writer.check()
        cluster.check()
        assert self.ids_seen, "no pod has confirmed the cluster id"
        print(
            f"passed: cluster {self.cluster_id} in all {self.ids_seen} answers of ready pods; "
            f"all {len(self.writer.acknowledged)} acknowledged rows are among {rows}, each once"
        )


def start_store(stack, logs):
    with open(logs / "store.log", "w") as log:
        store = subprocess.Popen(
            ["moto_server", "-H", "127.0.0.1", "-p", str(STORE_PORT)],
            stdout=log,
            stderr=log,
            preexec_fn=linux.die_with_parent,
        )
    stack.callback(store.wait)
    stack.callback(store.kill)


def create_bucket():
    requests.put(f"{STORE}/warehouse", timeout=REQUEST_SECONDS).raise_for_status()


def show_failure(cluster):
    print("\nFAILED")
    for pod in cluster.current():
        print(f"--- {pod.name} at {pod.address}: {'ready' if pod.ready else pod.last_answer}")
        if pod.log.exists():
            print(*pod.log.read_text(errors="replace").splitlines()[-LOG_LINES:], sep="\n")
    print(f"--- The logs of all pods are kept in {cluster.logs}", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, help="any build of quorate")
    parser.add_argument("--chart", type=Path, default=ROOT / "deploy/helm/quorate")
    parser.add_argument("--keep-logs", action="store_true", help="also if the proof passes")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped by SIGTERM"))
    os.umask(0o022)
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="quorate-pods-")))
        print("making the image", flush=True)
        images = {":".join(IMAGE.values()): unpack_image(options.program.resolve(), folder)}
        logs = Path(tempfile.mkdtemp(prefix="quorate-pod-logs-"))
        network = Network(folder, logs, [STORE_PORT])
        stack.callback(network.close)
        start_store(stack, logs)
        cluster = Cluster(folder, logs, network, NAMESPACE, images)
        stack.callback(cluster.close)
        proof = Proof(cluster, options.chart)
        try:
            proof.wait(create_bucket)
            proof.run()
        except BaseException:
            show_failure(cluster)
            raise
        finally:
            if proof.writer:
                proof.writer.stopped.set()
    if options.keep_logs:
        print(f"The logs of all pods are kept in {logs}")
    else:
        shutil.rmtree(logs)


if __name__ == "__main__":
    main()
