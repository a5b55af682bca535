"""The least work for one replicated write through a follower. ../griddrivers.go describes the commands.

Three processes exchange one message per hop over blocking sockets, and each syncs once. There is no Raft.
"""

import itertools
import os
import socket
import sys
import tempfile
import time
from collections.abc import Callable

MESSAGE = bytes(200)  # a 100-byte value with its key and headers
PAGE, PAGES = 4096, 1024


def link() -> tuple[socket.socket, socket.socket]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        ends = socket.create_connection(listener.getsockname()), listener.accept()[0]
    for end in ends:
        end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return ends


def receive(end: socket.socket) -> None:
    if not end.recv(len(MESSAGE), socket.MSG_WAITALL):
        raise ConnectionResetError


def serve(role: Callable[[Callable[[], None]], None], *own: socket.socket) -> None:
    """Repeat role in a new process, until a neighbour exits. Its argument writes and syncs a record."""
    if os.fork():
        return
    for end in {*client, *near, *far} - {*own}:
        end.close()
    # The system's temporary directory may be in memory, where a sync costs nothing.
    with tempfile.TemporaryFile(dir="bin", buffering=0) as log:
        for _ in range(PAGES):  # like the server's log, it overwrites zeros, so its size is not synced
            log.write(bytes(PAGE))
        os.fsync(log.fileno())
        offsets = itertools.cycle(range(0, PAGE * (PAGES - 1), len(MESSAGE)))

        def save() -> None:
            os.pwrite(log.fileno(), MESSAGE, next(offsets))
            os.fdatasync(log.fileno())

        try:
            while True:
                role(save)
        except ConnectionError:
            sys.exit()


def leader(save: Callable[[], None]) -> None:
    receive(near[0])
    near[0].sendall(MESSAGE)
    far[0].sendall(MESSAGE)
    save()
    receive(near[0])
    near[0].sendall(MESSAGE)
    receive(far[0])  # the previous write's acknowledgement, because two servers are a quorum


def clients_follower(save: Callable[[], None]) -> None:
    receive(client[1])
    near[1].sendall(MESSAGE)
    receive(near[1])
    save()
    near[1].sendall(MESSAGE)
    receive(near[1])
    client[1].sendall(MESSAGE)


def other_follower(save: Callable[[], None]) -> None:
    far[1].sendall(MESSAGE)
    receive(far[1])
    save()


client, near, far = link(), link(), link()
serve(leader, near[0], far[0])
serve(clients_follower, client[1], near[1])
serve(other_follower, far[1])
for unused in client[1], *near, *far:
    unused.close()
for line in sys.stdin:
    seconds, calls, began = float(line.split()[3]), 0, time.perf_counter()
    while not calls or time.perf_counter() - began < seconds:
        client[0].sendall(MESSAGE)
        receive(client[0])
        calls += 1
    print(calls, time.perf_counter() - began, flush=True)
