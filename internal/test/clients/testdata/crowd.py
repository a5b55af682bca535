"""Leads an election beside many watches and waiters: crowd.py WATCHES WAITERS.

It prints "leading", and "watching" once every watch has its snapshot. It prints "saw VALUE" whenever
all watches have seen that value, and "served" when every waiter has held the lock.
"""

import asyncio
import sys
from collections import Counter

from coxswain import aio

WATCHES, WAITERS = map(int, sys.argv[1:])
seen: Counter[str] = Counter()


async def watch(client: aio.Client, i: int) -> None:
    async for event in client.watch(f"/watched/{i}"):
        line = "watching" if event.type == "Snapshot" else "saw " + event.nodes[0].text
        seen[line] += 1
        if seen[line] == WATCHES:
            print(line, flush=True)


async def wait(client: aio.Client) -> None:
    async with client.lock("crowded"):
        seen["served"] += 1
    if seen["served"] == WAITERS:
        print("served", flush=True)


async def main() -> None:
    async with aio.Client() as client, client.campaign("crowd") as term:
        client.add_listener(lambda state: print(state, file=sys.stderr))
        print("leading", flush=True)
        await asyncio.gather(
            term.sleep(), *(watch(client, i) for i in range(WATCHES)), *(wait(client) for _ in range(WAITERS))
        )


asyncio.run(main())
