"""Behaves like ../app. The library "asyncio" is the aio client, and "python" the blocking one."""

import asyncio
import json
import os
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack
from typing import Any

import coxswain
from coxswain import aio, op

CONFIG = json.loads(sys.argv[1])
ROOT: str = CONFIG["Root"]
BLOCKING = CONFIG["Library"] == "python"
VALUE = "x" * 1024 * CONFIG.get("BurstKiB", 0)
errors: list[str] = []


class Session:
    """One client. A blocking client's calls run in threads."""

    def __init__(self) -> None:
        options = {name.lower(): CONFIG[name] for name in ("CA", "User", "Password") if CONFIG[name]}
        library: Any = coxswain if BLOCKING else aio
        self.client = library.Client(",".join(CONFIG["Servers"]), ttl=CONFIG["SessionMS"] / 1000, timeout=CONFIG["TimeoutMS"] / 1000, **options)
        self.locks = AsyncExitStack()
        self.hold: Any = None

    async def call(self, method: Callable[..., Any], *args: object) -> Any:
        return await (asyncio.to_thread(method, *args) if BLOCKING else method(*args))

    async def read(self) -> None:
        await self.call(self.client.get, ROOT)

    async def events(self, path: str) -> AsyncIterator[coxswain.Event]:
        watch = self.client.watch(path, recursive=True)
        while True:
            yield await self.call(next if BLOCKING else anext, watch)

    async def watch(self) -> None:
        events = self.events(ROOT)
        await anext(events)
        await self.call(self.client.put, ROOT, "")
        await anext(events)  # the stream opens only after the snapshot
        watching.append(asyncio.create_task(self.follow(events)))

    async def follow(self, events: AsyncIterator[coxswain.Event]) -> None:
        deletions = 0
        async for event in events:
            if event.type == "Snapshot" or event.path.endswith("/end"):
                break
            if event.type == "Deleted":
                deletions += 1
                if deletions == 1:
                    await self.read()
        if deletions != CONFIG["Deletions"]:
            errors.append(f"the watch reported {deletions} of {CONFIG['Deletions']} deletions")

    async def abandon(self) -> None:
        watch = self.client.watch(ROOT + "/quiet")
        await self.call(next if BLOCKING else anext, watch)
        await self.call(watch.close if BLOCKING else watch.aclose)

    async def lock(self) -> None:
        lock = self.client.lock(f"app-{os.getpid()}-{id(self)}")
        self.hold = self.locks.enter_context(lock) if BLOCKING else await self.locks.enter_async_context(lock)

    async def check(self) -> None:
        await self.call(self.hold.commit, op.check("/"))

    async def close(self) -> None:
        await self.locks.aclose()
        await self.call(self.client.close)


watching: list[asyncio.Task[None]] = []


async def record(call: Awaitable[object]) -> None:
    try:
        await call
    except coxswain.Error as error:
        errors.append(f"{type(error).__name__}: {error}")


async def together(calls: Iterable[Awaitable[object]]) -> None:
    await asyncio.gather(*map(record, calls))


async def main() -> None:
    threads = CONFIG["Clients"] * (CONFIG["Watches"] + 1) + CONFIG["Burst"] + 1
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(threads))
    sessions = [Session() for _ in range(CONFIG["Clients"])]
    first = sessions[0]
    while step := (await asyncio.to_thread(sys.stdin.readline)).strip():
        if step == "open":
            await together(session.read() for session in sessions)
        elif step == "watch":
            await together(session.watch() for session in sessions * CONFIG["Watches"])
        elif step == "burst":
            await together(first.call(first.client.put, f"{ROOT}-burst-{i}", VALUE) for i in range(CONFIG["Burst"]))
        elif step == "await":
            await together(watching)
        else:  # a lock's block must begin and end in one task
            for session in sessions:
                await record(getattr(session, step)())
        print(json.dumps(errors), flush=True)
        errors.clear()


asyncio.run(main())
