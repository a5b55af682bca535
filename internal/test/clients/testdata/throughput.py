"""Prints the operations per second of one blocking client: throughput.py SYSTEM SERVERS OPERATION THREADS."""

import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager
from typing import Any

SECONDS = 2
system, servers, operation, threads = sys.argv[1:]
client: Any
if system == "kazoo":
    from kazoo.client import KazooClient

    client = KazooClient(servers)
    client.start()
    client.ensure_path("/value")
    write, close = client.set, client.stop
else:
    import coxswain

    client = coxswain.Client(servers)
    write, close = client.put, client.close


def lock() -> AbstractContextManager[object]:
    held: AbstractContextManager[object] = client.Lock("/locks/l") if system == "kazoo" else client.lock("l")
    return held


def run(seconds: float) -> int:
    count, end = 0, time.monotonic() + seconds
    while time.monotonic() < end:
        if operation == "write":
            write("/value", b"x" * 100)
        else:
            with lock():
                pass
        count += 1
    return count


with ThreadPoolExecutor(int(threads)) as pool:
    list(pool.map(run, [0.5] * int(threads)))  # warms up the connections
    print(sum(pool.map(run, [SECONDS] * int(threads))) / SECONDS)
close()
