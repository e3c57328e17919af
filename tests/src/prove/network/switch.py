"""A switch that loses, delays and throttles packets, for kernels without netem and nftables.

Usage: switch.py COUNT. Connects the links fe0, fe1 and so on. Each line of standard input replaces
the faults, and is acknowledged by an empty line; switch.rs describes its JSON.
"""

import heapq
import itertools
import json
import random
import select
import socket
import struct
import sys
import time

ETH_P_ALL, SOL_PACKET, PACKET_VNET_HDR, PACKET_IGNORE_OUTGOING = 3, 263, 15, 23
# A frame begins with the header that carries checksum offload along, and then that of Ethernet.
IP = 10 + 14
FRAME_BYTES_MAX = 1 << 17
SO_RCVBUFFORCE, BUFFER_BYTES = 33, 8 << 20
# A throttled link drops a packet that would wait longer.
QUEUE_SECONDS = 0.2


def open_link(number):
    link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_ALL))
    link.setsockopt(SOL_PACKET, PACKET_VNET_HDR, 1)
    link.setsockopt(SOL_PACKET, PACKET_IGNORE_OUTGOING, 1)
    link.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, BUFFER_BYTES)
    link.bind((f"fe{number}", 0))
    return link


class Switch:
    def __init__(self, count):
        self.links = [open_link(number) for number in range(count)]
        self.faults = {"losses": [], "round_trip_ms": 0, "rates": {}}
        self.free_at = [0] * count
        self.connections, self.old_connections = set(), set()
        self.due, self.numbers, self.last_due = [], itertools.count(), {}

    def is_lost(self, sender, receiver, packet):
        ports = struct.unpack_from("!HH", packet, (packet[0] & 15) * 4)
        connection = frozenset([(sender, ports[0]), (receiver, ports[1])])
        self.connections.add(connection)
        return any(
            loss["from"] in (None, sender)
            and loss["to"] in (None, receiver)
            and loss["port"] in (None, ports[1])
            and len(packet) > loss["over_bytes"]
            and (not loss["only_old"] or connection in self.old_connections)
            and random.random() >= loss["passing"]
            for loss in self.faults["losses"]
        )

    def take(self, sender, frame):
        packet = frame[IP:]
        if frame[IP - 2 : IP] != b"\x08\x00":
            for link in self.links[:sender] + self.links[sender + 1 :]:
                link.send(frame)
            return
        # The last byte of an address is the number of its link, counted from 1.
        receiver = packet[19] - 1
        if not 0 <= receiver < len(self.links) or self.is_lost(sender, receiver, packet):
            return
        delay = self.faults["round_trip_ms"] / 2000 * random.uniform(0.9, 1.1)
        if rate := self.faults["rates"].get(str(receiver)):
            now = time.monotonic()
            if self.free_at[receiver] > now + QUEUE_SECONDS:
                return
            self.free_at[receiver] = max(now, self.free_at[receiver]) + len(packet) / rate
            delay += self.free_at[receiver] - now
        at = max(time.monotonic() + delay, self.last_due.get((sender, receiver), 0))
        self.last_due[sender, receiver] = at
        heapq.heappush(self.due, (at, next(self.numbers), receiver, frame))

    def run(self):
        while True:
            wait = max(0, self.due[0][0] - time.monotonic()) if self.due else None
            for ready in select.select([sys.stdin, *self.links], [], [], wait)[0]:
                if ready is not sys.stdin:
                    self.take(self.links.index(ready), ready.recv(FRAME_BYTES_MAX))
                elif line := sys.stdin.readline():
                    self.faults, self.old_connections = json.loads(line), set(self.connections)
                    print(flush=True)
                else:
                    return
            while self.due and self.due[0][0] <= time.monotonic():
                _, _, receiver, frame = heapq.heappop(self.due)
                self.links[receiver].send(frame)


Switch(int(sys.argv[1])).run()
