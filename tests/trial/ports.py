"""Reserves the ports of all servers, and names them in the variables that tests/lake reads."""

import os
import random
import socket

# The blocks of tests/harness/src/ports.rs. The UDP port with its first number reserves a block.
BLOCK_PORTS = 60
BLOCKS = range(10_000, 10_000 + 360 * BLOCK_PORTS, BLOCK_PORTS)
KEYS = ("edit_log_port", "rpc_port", "query_port", "http_port", "rest_port")
MEMBERS = range(3)
# The frontend on which a backup is tried while the cluster runs.
COPY = 3
# Engines use the load balancer like a frontend with this number.
BALANCER = 4


def reserve():
    for first in random.sample(BLOCKS, len(BLOCKS)):
        reservation = socket.socket(type=socket.SOCK_DGRAM)
        try:
            reservation.bind(("127.0.0.1", first))
            for port in range(first, first + BLOCK_PORTS):
                socket.create_server(("127.0.0.1", port)).close()
            return reservation, first
        except OSError:
            reservation.close()
    raise OSError("loopback has no free block of ports")


RESERVATION, TRINO_PORT = reserve()
# Frontends reach MinIO through a relay that can fail.
MINIO_PORT, RELAY_PORT = TRINO_PORT + BLOCK_PORTS - 1, TRINO_PORT + BLOCK_PORTS - 2


def port(frontend, key):
    return TRINO_PORT + 1 + frontend * len(KEYS) + KEYS.index(key)


def address(frontend, key):
    return f"127.0.0.1:{port(frontend, key)}"


def publish():
    frontends = [*MEMBERS, COPY, BALANCER]
    os.environ.update(
        QUORATE_CATALOGS=",".join(f"http://{address(one, 'rest_port')}" for one in frontends),
        SQL_PORTS=",".join(str(port(one, "query_port")) for one in frontends),
        TRINO_URL=f"http://127.0.0.1:{TRINO_PORT}",
    )
