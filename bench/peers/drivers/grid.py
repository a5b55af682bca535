"""The grid's Python driver: grid.py blocking|asyncio|kazoo ADDRESS. ../griddrivers.go describes the commands."""

import asyncio
import functools
import itertools
import os
import sys
import threading
import time
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

LIBRARY, ADDRESS = sys.argv[1:]
NAME, CA, USER, SECRET = (os.environ["GRID_" + name] for name in ("NAME", "CA", "USER", "SECRET"))
LOGIN: dict[str, Any] = {"ca": CA, "token": SECRET} if CA else {}


class Command:
    """One measurement, in which each caller has its own key."""

    def __init__(self, line: str) -> None:
        self.operation, size, callers, seconds, max_jobs = line.split()
        self.value = os.urandom(int(size) // 2).hex().encode()
        self.keys = [f"/{NAME}-{size}-{i}" for i in range(int(callers))]
        self.seconds = float(seconds)
        self.max_turns = int(max_jobs) // int(callers) if self.operation == "add" else sys.maxsize
        self.began = 0.0

    def new_keys(self, created: set[str]) -> set[str]:
        new = set(self.keys) - created if self.operation in ("get", "put") else set()
        created |= new
        return new

    def start(self) -> None:
        self.began = time.perf_counter()

    def turns(self) -> Iterator[int]:
        """Count one caller's calls from 1, until the time is up."""
        for turn in range(1, self.max_turns + 1):
            yield turn
            if time.perf_counter() - self.began >= self.seconds:
                return

    def check(self, value: bytes) -> None:
        if len(value) != len(self.value):
            raise ValueError(f"read {len(value)} bytes, want {len(self.value)}")

    def report(self, calls: int) -> None:
        print(calls, time.perf_counter() - self.began, flush=True)


type Call[Result] = Callable[[Command, str], Result]


def check_drained(length: int) -> None:
    if length:
        raise ValueError(f"{length} jobs were not acknowledged")


def repeat(call: Call[object], command: Command, key: str) -> int:
    for turn in command.turns():
        call(command, key)
    return turn


def run_threads(calls: dict[str, Call[object]], drain: Callable[[Command, int], None] | None = None) -> None:
    created: set[str] = set()
    count = 0
    with ThreadPoolExecutor(64) as pool:
        for command in map(Command, sys.stdin):
            for key in command.new_keys(created):
                calls["create"](command, key)
            command.start()
            if drain and command.operation == "drain":
                drain(command, count)
            else:
                count = sum(pool.map(functools.partial(repeat, calls[command.operation], command), command.keys))
            command.report(count)


def run_kazoo() -> None:
    from kazoo.client import KazooClient
    from kazoo.security import CREATOR_ALL_ACL

    login = {"use_ssl": True, "ca": CA, "auth_data": [("digest", f"{USER}:{SECRET}")], "default_acl": CREATOR_ALL_ACL}
    client = KazooClient(ADDRESS, **login if CA else {})
    client.start()
    locks = functools.cache(client.Lock)  # a new Lock would check its parent again

    def get(command: Command, key: str) -> None:
        synced = client.sync_async(key)  # makes the read linearizable, without another round trip
        command.check(client.get(key)[0])
        synced.get()

    def lock(_: Command, key: str) -> None:
        with locks(key + "-lock"):
            pass

    def contend(_: Command, key: str) -> None:
        with locks(f"/{NAME}-shared", key):
            pass

    run_threads(
        {
            "create": lambda command, key: client.create(key, command.value),
            "put": lambda command, key: client.set(key, command.value),
            "get": get,
            "lock": lock,
            "contend": contend,
        }
    )


def run_blocking() -> None:
    import coxswain

    client = coxswain.Client(ADDRESS, **LOGIN)

    def put(command: Command, key: str) -> None:
        client.put(key, command.value)

    def lock(_: Command, key: str) -> None:
        with client.lock(key[1:]):
            pass

    def drain(command: Command, jobs: int) -> None:
        stop, handled = threading.Event(), itertools.count(1)

        def handle(_: object) -> None:
            if next(handled) == jobs:
                stop.set()

        client.consume(NAME, handle, concurrency=len(command.keys), stop=stop)
        check_drained(client.queue_length(NAME))

    run_threads(
        {
            "create": put,
            "put": put,
            "get": lambda command, key: command.check(client.get(key).data),
            "lock": lock,
            "contend": lambda command, _: lock(command, f"/{NAME}"),
            "add": lambda command, _: client.enqueue(NAME, command.value),
        },
        drain,
    )


async def repeat_async(call: Call[Awaitable[object]], command: Command, key: str) -> int:
    for turn in command.turns():
        await call(command, key)
    return turn


async def run_asyncio() -> None:
    from coxswain import aio

    client = aio.Client(ADDRESS, **LOGIN)

    async def get(command: Command, key: str) -> None:
        command.check((await client.get(key)).data)

    async def lock(_: Command, key: str) -> None:
        async with client.lock(key[1:]):
            pass

    async def drain(command: Command, jobs: int) -> None:
        stop, handled = asyncio.Event(), itertools.count(1)

        async def handle(_: object) -> None:
            if next(handled) == jobs:
                stop.set()

        await client.consume(NAME, handle, concurrency=len(command.keys), stop=stop)
        check_drained(await client.queue_length(NAME))

    calls: dict[str, Call[Awaitable[object]]] = {
        "put": lambda command, key: client.put(key, command.value),
        "get": get,
        "lock": lock,
        "contend": lambda command, _: lock(command, f"/{NAME}"),
        "add": lambda command, _: client.enqueue(NAME, command.value),
    }
    created: set[str] = set()
    count = 0
    while line := await asyncio.to_thread(sys.stdin.readline):
        command = Command(line)
        for key in command.new_keys(created):
            await client.put(key, command.value)
        command.start()
        if command.operation == "drain":
            await drain(command, count)
        else:
            callers = (repeat_async(calls[command.operation], command, key) for key in command.keys)
            count = sum(await asyncio.gather(*callers))
        command.report(count)


if LIBRARY == "asyncio":
    asyncio.run(run_asyncio())
elif LIBRARY == "blocking":
    run_blocking()
else:
    run_kazoo()
