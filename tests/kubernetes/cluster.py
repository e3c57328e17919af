"""Stands in for the controllers of StatefulSets and Services. It knows nothing of Quorate."""

import random
import shutil
import socket
import time
from collections import deque
from functools import partial
from threading import Event, RLock

import fields
import volumes
from network import DOMAIN, Relay, background
from pod import Pod

ROUND_SECONDS = 0.1
# The name server and the services follow a change this much later. So the name of a new pod is at
# first unknown or leads to its old address, and a pod that stops still gets new connections.
LAG_SECONDS = 2


def selects(service, pod):
    return service["spec"]["selector"].items() <= pod.labels.items()


class Cluster:
    """One namespace of a cluster with one node."""

    def __init__(self, folder, logs, network, namespace, images):
        """`images` has, for the name of each image, its unpacked files and its configuration."""
        self.folder, self.logs, self.network = folder, logs, network
        self.namespace, self.images = namespace, images
        self.objects, self.pods, self.service_addresses, self.relays = {}, {}, {}, []
        # The pods that services use now, and the changes that are on their way.
        self.endpoints, self.changes = [], deque()
        # Names of pods whose volumes are deleted when the pod has ended.
        self.lost = set()
        # Ends of containers that nobody asked for, and failures of threads.
        self.incidents, self.errors = [], []
        self.lock, self.closed = RLock(), Event()
        self.controller = self.spawn(self.control)

    def spawn(self, function, *arguments):
        """Starts a thread, whose failure `check` raises."""

        def guarded():
            try:
                function(*arguments)
            except Exception as error:
                self.errors.append(error)

        return background(guarded)

    def note(self, pod, what):
        self.incidents.append(f"{pod.name} at {pod.address} {what}")

    def check(self):
        if self.errors:
            raise self.errors[0]
        assert not self.incidents, "\n".join(self.incidents)

    def all(self, kind):
        return [one for (its_kind, _), one in self.objects.items() if its_kind == kind]

    def keys(self, kind, name, optional=False):
        """Returns the content of a ConfigMap or Secret."""
        if optional and (kind, name) not in self.objects:
            return {}
        return volumes.content(self.objects[kind, name])

    def apply(self, objects):
        """Creates or replaces objects, as `kubectl apply` does."""
        fields.check(objects)
        with self.lock:
            self.objects = self.objects | {
                (one["kind"], one["metadata"]["name"]): one for one in objects
            }
            for service in self.all("Service"):
                name = service["metadata"]["name"]
                if "clusterIP" not in service["spec"] and name not in self.service_addresses:
                    address = self.service_addresses[name] = self.network.add_service()
                    for port in service["spec"]["ports"]:
                        listener = socket.create_server((address, port["port"]))
                        self.relays.append(Relay(listener, partial(self.choose, service, port)))
            for pod in self.pods.values():
                pod.project_volumes()

    def delete(self, names, kill=False, lose_volumes=False):
        with self.lock:
            for name in names:
                self.pods[name].delete(kill)
            self.lost.update(names if lose_volumes else [])

    def current(self):
        with self.lock:
            return [self.pods[name] for name in sorted(self.pods)]

    def is_rolled_out(self):
        """Returns whether exactly the wanted pods exist, are ready, and are behind the services."""
        with self.lock:
            wanted = {
                f"{owner['metadata']['name']}-{ordinal}": owner["spec"]["template"]
                for owner in self.all("StatefulSet")
                for ordinal in range(owner["spec"].get("replicas", 1))
            }
            pods = self.current()
            return (
                wanted == {pod.name: pod.template for pod in pods}
                and all(pod.serves() for pod in pods)
                and self.endpoints == [(pod, True) for pod in pods]
            )

    def choose(self, service, port):
        pods = self.behind(service)
        if pods:
            pod = random.choice(pods)
            return pod.address, pod.port(port.get("targetPort", port["port"]))

    def behind(self, service):
        takes_all = service["spec"].get("publishNotReadyAddresses")
        usable = [pod for pod, serves in self.endpoints if serves or takes_all]
        return [pod for pod in usable if selects(service, pod)]

    def service_links(self):
        """Returns the variables that kubelet sets for the services."""
        found = {}
        for name, address in self.service_addresses.items():
            ports = self.objects["Service", name]["spec"]["ports"]
            links = {
                "SERVICE_HOST": address,
                "SERVICE_PORT": ports[0]["port"],
                "PORT": f"tcp://{address}:{ports[0]['port']}",
            }
            for port in ports:
                number = port["port"]
                if "name" in port:
                    links[f"SERVICE_PORT_{port['name']}"] = number
                links[f"PORT_{number}_TCP"] = f"tcp://{address}:{number}"
                for part, value in (("PROTO", "tcp"), ("PORT", number), ("ADDR", address)):
                    links[f"PORT_{number}_TCP_{part}"] = value
            for key, value in links.items():
                found[f"{name}_{key}".upper().replace("-", "_")] = str(value)
        return found

    def control(self):
        while not self.closed.wait(ROUND_SECONDS):
            with self.lock:
                for owner in self.all("StatefulSet"):
                    self.reconcile(owner)
                now = time.monotonic()
                self.changes.append((now, [(pod, pod.serves()) for pod in self.current()]))
                while self.changes[0][0] < now - LAG_SECONDS:
                    self.endpoints = self.changes.popleft()[1]
                self.network.publish(self.records())

    def reconcile(self, owner):
        name, spec = owner["metadata"]["name"], owner["spec"]
        replicas = spec.get("replicas", 1)
        policy = spec.get("persistentVolumeClaimRetentionPolicy") or {}
        for pod in (pod for pod in self.current() if pod.owner == name):
            if pod.ordinal >= replicas:
                self.delete([pod.name], lose_volumes=policy.get("whenScaled") == "Delete")
            if pod.deleted.is_set() and not pod.thread.is_alive():
                del self.pods[pod.name]
                if pod.name in self.lost:
                    self.lost.remove(pod.name)
                    for folder in pod.claims.values():
                        shutil.rmtree(folder)
        for ordinal in range(replicas):
            if f"{name}-{ordinal}" not in self.pods:
                self.pods[f"{name}-{ordinal}"] = Pod(self, owner, ordinal)
        # An update replaces one pod after the other, from the last, and waits until each is ready.
        for ordinal in reversed(range(replicas)):
            pod = self.pods[f"{name}-{ordinal}"]
            if pod.template != spec["template"]:
                pod.delete()
            if not pod.serves():
                break

    def records(self):
        for service in self.all("Service"):
            name = service["metadata"]["name"]
            full = f"{name}.{self.namespace}.svc.{DOMAIN}"
            if name in self.service_addresses:
                yield self.service_addresses[name], full
                continue
            for pod in self.behind(service):
                yield pod.address, full
                if pod.subdomain == name:
                    yield pod.address, pod.host

    def close(self):
        self.closed.set()
        self.controller.join()
        self.delete(self.pods, kill=True)
        for pod in self.current():
            pod.thread.join()
        for relay in self.relays:
            relay.close()
