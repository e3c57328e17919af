"""Stands in for the network of a cluster: addresses of pods, the name server and kube-proxy.

All of it is in namespaces that have no way out, and that end with this process.
"""

import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from ipaddress import ip_network
from pathlib import Path
from signal import SIGHUP
from threading import Thread

import linux

DOMAIN = "cluster.local"
PODS = ip_network("10.244.0.0/16")
SERVICES = ip_network("10.96.0.0/24")
NODE = str(PODS[1])
NAME_SERVER = str(SERVICES[10])
CONNECT_SECONDS = 3


def ip(arguments):
    subprocess.run(["ip", *arguments.split()], check=True)


def background(function, *arguments):
    thread = Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


def resolv_conf(namespace):
    search = f"{namespace}.svc.{DOMAIN} svc.{DOMAIN} {DOMAIN}"
    return f"search {search}\nnameserver {NAME_SERVER}\noptions ndots:5\n"


class Relay:
    """Passes each connection on to the address that `choose` returns. Closes it if that is None."""

    def __init__(self, listener, choose):
        self.listener, self.choose = listener, choose
        background(self.accept)

    def accept(self):
        with self.listener, suppress(OSError):
            while True:
                background(self.serve, self.listener.accept()[0])

    def serve(self, client):
        with client, suppress(OSError):
            if target := self.choose():
                with socket.create_connection(target, CONNECT_SECONDS) as server:
                    server.settimeout(None)
                    upwards = background(self.copy, client, server)
                    self.copy(server, client)
                    upwards.join()

    @staticmethod
    def copy(source, target):
        with suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                target.sendall(data)
        with suppress(OSError):
            target.shutdown(socket.SHUT_WR)

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)


class Network:
    """Makes the node. The calling thread is on it from then on, with all that it starts."""

    def __init__(self, folder, logs, shared_ports):
        """`shared_ports` of the node's loopback address are also at that of each pod."""
        self.shared_ports, self.relays = shared_ports, {}
        self.pod_addresses = (str(address) for address in PODS.hosts() if address > PODS[1])
        self.service_addresses = (str(one) for one in SERVICES.hosts() if one > SERVICES[10])
        linux.unshare_mounts()
        Path("/run/netns").mkdir(exist_ok=True)
        linux.mount("tmpfs", "/run/netns", "tmpfs")
        ip("netns add node")
        linux.enter_network("node")
        ip("link set lo up")
        # Without an address of its own, a bridge changes it when pods come and go.
        ip("link add pods address 02:00:00:00:00:01 up type bridge")
        ip(f"address add {NODE}/{PODS.prefixlen} dev pods")
        ip(f"address add {NAME_SERVER} dev lo")
        (folder / "resolv.conf").write_text(resolv_conf("default"))
        linux.bind(folder / "resolv.conf", "/etc/resolv.conf")
        self.names = folder / "names"
        self.names.touch()
        options = (
            "--no-daemon --conf-file=/dev/null --no-resolv --no-hosts --local=/#/ "
            f"--bind-interfaces --listen-address={NAME_SERVER}"
        )
        with open(logs / "dnsmasq.log", "w") as log:
            self.name_server = subprocess.Popen(
                ["dnsmasq", *options.split(), f"--addn-hosts={self.names}"],
                stderr=log,
                start_new_session=True,
                preexec_fn=linux.die_with_parent,
            )

    def publish(self, records):
        """Lets the name server answer with these pairs of address and name, and no others."""
        if self.name_server.poll() is not None:
            raise RuntimeError("the name server has ended: see dnsmasq.log")
        text = "".join(f"{address} {name}\n" for address, name in sorted(records))
        if text != self.names.read_text():
            new = self.names.with_suffix(".new")
            new.write_text(text)
            new.replace(self.names)
            self.name_server.send_signal(SIGHUP)

    def add_service(self):
        """Returns a new address for a service."""
        address = next(self.service_addresses)
        ip(f"address add {address} dev lo")
        return address

    def add_pod(self):
        """Returns an address that no pod had before. It also names the pod's namespace."""
        address = next(self.pod_addresses)
        ip(f"netns add {address}")
        ip(f"link add {address} up master pods type veth peer name eth0 netns {address}")
        ip(f"-n {address} address add {address}/{PODS.prefixlen} dev eth0")
        ip(f"-n {address} link set lo up")
        ip(f"-n {address} link set eth0 up")
        ip(f"-n {address} route add default via {NODE}")
        targets = [("127.0.0.1", port) for port in self.shared_ports]
        with ThreadPoolExecutor(1, initializer=linux.enter_network, initargs=[address]) as inside:
            listeners = list(inside.map(socket.create_server, targets))
        self.relays[address] = [Relay(one, one.getsockname) for one in listeners]
        return address

    def remove_pod(self, address):
        for relay in self.relays.pop(address):
            relay.close()
        ip(f"link delete {address}")
        ip(f"netns delete {address}")

    def close(self):
        self.name_server.kill()
        self.name_server.wait()
