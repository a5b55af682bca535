"""Makes the calls that bundles_test.go has planned, one list for each caller, and prints their outcomes.

With the argument asyncio, the callers are tasks. Otherwise they are threads, which cannot be cancelled.
"""

import asyncio
import json
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

import coxswain
from coxswain import aio

Call = dict[str, Any]


def start(client: coxswain.Client | aio.Client, call: Call) -> Any:
    if call["op"] == "get":
        return client.get(call["path"])
    if call["op"] == "enqueue":
        return client.enqueue(call["path"], call["value"])
    return client.put(call["path"], call["value"], version=10**9 if call["op"] == "conflict" else None)


@contextmanager
def recording(call: Call) -> Iterator[None]:
    call["Begin"], call["outcome"] = time.monotonic_ns(), "ok"
    try:
        yield
    except TimeoutError:
        call["outcome"] = "cancelled"
    except coxswain.Error as e:
        call["outcome"] = type(e).__name__
    call["End"] = time.monotonic_ns()


def note(call: Call, result: object) -> None:
    if isinstance(result, coxswain.Node):
        call["value"] = result.text


async def run_tasks(plan: list[list[Call]]) -> None:
    async def run(calls: list[Call]) -> None:
        for call in calls:
            with recording(call):
                async with asyncio.timeout(call["cancel_us"] / 1e6 if call["cancel_us"] >= 0 else None):
                    note(call, await start(client, call))

    async with aio.Client(timeout=120) as client:
        await asyncio.gather(*map(run, plan))


def run_threads(plan: list[list[Call]]) -> None:
    def run(calls: list[Call]) -> None:
        for call in calls:
            with recording(call):
                note(call, start(client, call))

    with coxswain.Client(timeout=120) as client, ThreadPoolExecutor(len(plan)) as pool:
        list(pool.map(run, plan))


plan = json.load(sys.stdin)
if sys.argv[1:] == ["asyncio"]:
    asyncio.run(run_tasks(plan))
else:
    run_threads(plan)
json.dump([call for calls in plan for call in calls], sys.stdout)
