"""Stands in for kubelet: runs the container of one pod, probes it, and restarts and stops it."""

import json
import re
import socket
import subprocess
import sys
import time
from contextlib import closing
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from threading import Event

import volumes
from network import DOMAIN, resolv_conf

TICK_SECONDS = 0.05
# The pauses before the first restart of a container, the second, and so on.
BACK_OFF_SECONDS = (0, 10, 20, 40, 80, 160, 300)


def expand(text, variables):
    """Replaces $(NAME) and $$. The name of an unknown variable stays."""
    return re.sub(
        r"\$\$|\$\(([^)]*)\)",
        lambda found: "$" if found[0] == "$$" else variables.get(found[1], found[0]),
        text,
    )


class Pod:
    """One pod from its creation to its end. A pod that replaces it is another object."""

    def __init__(self, cluster, owner, ordinal):
        self.cluster, self.ordinal = cluster, ordinal
        self.owner = owner["metadata"]["name"]
        self.name = f"{self.owner}-{ordinal}"
        self.subdomain = owner["spec"]["serviceName"]
        self.host = f"{self.name}.{self.subdomain}.{cluster.namespace}.svc.{DOMAIN}"
        self.template = owner["spec"]["template"]
        self.spec = self.template["spec"]
        [self.container] = self.spec["containers"]
        self.security = self.spec.get("securityContext") or {}
        self.labels = self.template["metadata"]["labels"] | {
            "statefulset.kubernetes.io/pod-name": self.name,
            "apps.kubernetes.io/pod-index": str(ordinal),
        }
        claims = [one["metadata"]["name"] for one in owner["spec"].get("volumeClaimTemplates", [])]
        self.claims = {name: cluster.folder / "claims" / f"{name}-{self.name}" for name in claims}
        self.address = cluster.network.add_pod()
        self.folder = cluster.folder / "pods" / self.address
        self.log = cluster.logs / f"{self.name}-{self.address}.log"
        self.deleted, self.killed = Event(), Event()
        self.ready, self.last_answer = False, "no probe yet"
        self.prepare_volumes()
        self.thread = cluster.spawn(self.run)

    def delete(self, kill=False):
        """Begins the end of the pod: with SIGTERM, or with SIGKILL as when its node fails."""
        if kill:
            self.killed.set()
        self.deleted.set()

    def serves(self):
        return self.ready and not self.deleted.is_set()

    def port(self, port):
        """Returns the number of a port that is given by number or by name."""
        names = {one.get("name"): one["containerPort"] for one in self.container.get("ports", [])}
        return port if isinstance(port, int) else names[port]

    def prepare_volumes(self):
        (self.folder / "volumes").mkdir(parents=True)
        (self.folder / "hostname").write_text(f"{self.name}\n")
        (self.folder / "resolv.conf").write_text(resolv_conf(self.cluster.namespace))
        (self.folder / "hosts").write_text(
            "127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n"
            f"{self.address}\t{self.host}\t{self.name}\n"
        )
        group = self.security.get("fsGroup")
        for folder in self.claims.values():
            volumes.claim(folder, group, self.security.get("fsGroupChangePolicy"))
        for volume in self.spec.get("volumes") or []:
            if "emptyDir" in volume:
                volumes.empty(self.folder / "volumes" / volume["name"], group)
        self.project_volumes()

    def project_volumes(self):
        """Writes the current ConfigMaps and Secrets."""
        for volume in self.spec.get("volumes") or []:
            if "emptyDir" not in volume:
                files = volumes.files_of(volume, self.cluster.keys)
                folder = self.folder / "volumes" / volume["name"]
                volumes.project(folder, files, self.security.get("fsGroup"))

    def mounts(self):
        """Yields for each mount its path in the container, its source, and if it is read-only."""
        for name in ("hostname", "hosts", "resolv.conf"):
            yield f"/etc/{name}", str(self.folder / name), True
        for mount in self.container.get("volumeMounts") or []:
            volume = self.claims.get(mount["name"], self.folder / "volumes" / mount["name"])
            source = volume / mount.get("subPath", "")
            if not source.exists():
                source.mkdir()
                source.chmod(volume.stat().st_mode)
            read_only = mount.get("readOnly", False) or (volume / "..data").exists()
            yield mount["mountPath"], str(source), read_only

    def field(self, path):
        labels = {f"metadata.labels['{name}']": value for name, value in self.labels.items()}
        own = {"metadata.name": self.name, "metadata.namespace": self.cluster.namespace}
        return (labels | own | {"status.podIP": self.address})[path]

    def variables(self):
        """Returns the variables that the pod adds to those of the image."""
        found = self.cluster.service_links() if self.spec.get("enableServiceLinks", True) else {}
        kinds = {"secret": "Secret", "configMap": "ConfigMap"}
        for source in self.container.get("envFrom") or []:
            [(kind, named)] = source.items()
            kind = kinds[kind.removesuffix("Ref")]
            keys = self.cluster.keys(kind, named["name"], named.get("optional"))
            found |= {key: value.decode() for key, value in keys.items()}
        for variable in self.container.get("env") or []:
            [(kind, named)] = (variable.get("valueFrom") or {"value": None}).items()
            if kind == "value":
                found[variable["name"]] = expand(variable.get("value") or "", found)
            elif kind == "fieldRef":
                found[variable["name"]] = self.field(named["fieldPath"])
            else:
                kind = kinds[kind.removesuffix("KeyRef")]
                keys = self.cluster.keys(kind, named["name"], named.get("optional"))
                if named["key"] in keys or not named.get("optional"):
                    found[variable["name"]] = keys[named["key"]].decode()
        return found

    def describe(self):
        """Returns what container.py needs."""
        root, image = self.cluster.images[self.container["image"]]
        security = self.security | (self.container.get("securityContext") or {})
        # Kubernetes takes only numbers as proof that a user is not root.
        user, _, group = image.get("User", "0").partition(":")
        if "runAsUser" in security:
            user, group = security["runAsUser"], 0
        user, group = int(user), int(security.get("runAsGroup", group or 0))
        if user == 0 or not security.get("readOnlyRootFilesystem"):
            raise NotImplementedError("the stand-in runs nothing as root or with a writable root")
        groups = [group, *security.get("supplementalGroups", []), security.get("fsGroup", group)]
        variables = self.variables()
        command, arguments = (
            [expand(word, variables) for word in self.container.get(name) or []]
            for name in ("command", "args")
        )
        if not command:
            command, arguments = image.get("Entrypoint", []), arguments or image.get("Cmd", [])
        of_image = dict(one.split("=", 1) for one in image.get("Env", []))
        return {
            "root": str(root),
            "network": self.address,
            "hostname": self.name,
            "user": user,
            "group": group,
            "groups": sorted(set(groups)),
            "command": command + arguments,
            "environment": {"HOSTNAME": self.name, "HOME": "/"} | of_image | variables,
            "directory": self.container.get("workingDir") or image.get("WorkingDir") or "/",
            "mounts": list(self.mounts()),
        }

    def run(self):
        pauses = iter(BACK_OFF_SECONDS)
        try:
            while not self.deleted.wait(next(pauses, BACK_OFF_SECONDS[-1])):
                self.run_container()
        finally:
            self.cluster.network.remove_pod(self.address)

    def run_container(self):
        description = self.folder / "container.json"
        description.write_text(json.dumps(self.describe()))
        with open(self.log, "a") as log:
            process = subprocess.Popen(
                [sys.executable, "-BS", Path(__file__).with_name("container.py"), description],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
        ended, failed = Event(), Event()
        self.cluster.spawn(self.watch, ended, failed)
        while process.poll() is None and not failed.is_set():
            if self.deleted.wait(TICK_SECONDS):
                break
        if process.poll() is not None:
            self.cluster.note(self, f"has ended by itself with exit code {process.returncode}")
        else:
            if failed.is_set():
                self.cluster.note(self, f"is stopped after failed probes: {self.last_answer}")
            self.stop(process)
        ended.set()
        self.ready = False

    def stop(self, process):
        grace = self.spec.get("terminationGracePeriodSeconds", 30)
        deadline = time.monotonic() + grace
        if not self.killed.is_set():
            process.terminate()
        while not self.killed.wait(TICK_SECONDS) and process.poll() is None:
            if time.monotonic() > deadline:
                self.cluster.note(self, f"is killed, because it ran {grace} s after SIGTERM")
                break
        if process.poll() not in (None, 0):
            self.cluster.note(self, f"has answered SIGTERM with exit code {process.returncode}")
        process.kill()
        process.wait()

    def watch(self, ended, failed):
        """Runs the probes of one container until it has ended."""
        started = time.monotonic()
        if not next(self.verdicts("startupProbe", started, ended), False):
            return failed.set()
        self.cluster.spawn(self.watch_readiness, started, ended)
        if not all(self.verdicts("livenessProbe", started, ended)):
            failed.set()

    def watch_readiness(self, started, ended):
        for verdict in self.verdicts("readinessProbe", started, ended):
            self.ready = verdict and not ended.is_set()

    def verdicts(self, kind, started, ended):
        """Yields the result of each probe that reaches its threshold."""
        probe = self.container.get(kind)
        if not probe:
            yield True
            return
        due = max(time.monotonic(), started + probe.get("initialDelaySeconds", 0))
        needed = {True: probe.get("successThreshold", 1), False: probe.get("failureThreshold", 3)}
        last, times = None, 0
        while not ended.wait(max(0, due - time.monotonic())) and not self.deleted.is_set():
            due = time.monotonic() + probe.get("periodSeconds", 10)
            passed, answer = self.ask(probe)
            if not passed:
                self.last_answer = f"{kind}: {answer}"
            last, times = passed, times + 1 if passed == last else 1
            if times >= needed[passed]:
                yield passed

    def ask(self, probe):
        """Returns if a probe passes, and the answer."""
        port = self.port((probe.get("httpGet") or probe["tcpSocket"])["port"])
        timeout = probe.get("timeoutSeconds", 1)
        try:
            if "tcpSocket" in probe:
                socket.create_connection((self.address, port), timeout).close()
                return True, "connected"
            with closing(HTTPConnection(self.address, port, timeout)) as connection:
                headers = {"User-Agent": "kube-probe", "Connection": "close"}
                connection.request("GET", probe["httpGet"].get("path", "/"), headers=headers)
                answer = connection.getresponse()
                text = answer.read().decode(errors="replace").strip()
                return 200 <= answer.status < 400, f"{answer.status} {text}"
        except (OSError, HTTPException) as error:
            return False, str(error)
