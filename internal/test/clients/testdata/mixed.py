"""Uses every recipe at once, and exits at the first broken guarantee. See TestMixedChaos.

Each kind of work counts its progress below /progress/python. It adds no jobs once /draining exists.
"""

import asyncio
import functools
import logging
import os
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress

import coxswain
from coxswain import aio, op

PROGRESS = "/progress/python/"
TOLERATED = coxswain.Unavailable, coxswain.HoldLost, coxswain.SessionExpired
DELAY = 1.5
WATCHES = 12  # more than use HTTP/1.1
BURST = 300


async def repeat(pause: float, work: Callable[[], Awaitable[object]]) -> None:
    while True:
        with suppress(*TOLERATED):
            await work()
        await asyncio.sleep(pause)


def add_under_lock(client: coxswain.Client) -> None:
    with client.lock("sum") as hold:
        total, fence = map(int, client.get("/sum").text.split())
        hold.commit(op.set("/sum", f"{total + 1} {hold.fence}"), op.incr(PROGRESS + "locks"))
        assert hold.fence > fence, f"fence {hold.fence} committed after {fence}"


async def count(client: aio.Client) -> None:
    """Count with a write whose repetition would show."""
    last = unknown = 0
    while True:
        try:
            total = await client.incr(PROGRESS + "writes")
            assert last < total <= last + unknown + 1, f"{total} follows {last} and {unknown} unknown writes"
            last, unknown = total, unknown - (total - last - 1)
        except coxswain.Unavailable as e:
            unknown += isinstance(e, coxswain.OutcomeUnknown)
        await asyncio.sleep(0.2)


async def watch(client: aio.Client, i: int) -> None:
    last = 0
    async for event in client.watch("/pair/a"):
        value = event.nodes[0].json()
        assert value == last + 1 or (event.type == "Snapshot" and value >= last), f"{event} follows {last}"
        last = value
        if value % 10 == 0:
            with suppress(*TOLERATED):
                await client.put(f"{PROGRESS}watch-{i}", "", parents=True)


async def check_cache(client: aio.Client, cache: aio.Cache, seen: set[bytes]) -> None:
    nodes = cache.nodes()
    assert nodes["/pair/a"].data == nodes["/pair/b"].data, nodes
    if nodes["/pair/a"].data not in seen:
        seen.add(nodes["/pair/a"].data)
        await client.incr(PROGRESS + "cache")


async def produce(client: aio.Client) -> None:
    job = op.enqueue("python", str(time.time() + DELAY), delay=DELAY)
    await client.transaction(job, op.incr("/added"), when=[op.absent("/draining")])


async def handle(due: dict[str, float], job: aio.Item) -> None:
    assert time.time() >= due.get(job.id, job.json()), f"{job.path} is early"
    if job.attempt == 1:
        earliest = time.time() + DELAY
        await job.retry(DELAY)
        due[job.id] = earliest
    else:
        await job.ack(op.incr(PROGRESS + "jobs"))


async def handle_or_exit(due: dict[str, float], job: aio.Item) -> None:
    try:
        await handle(due, job)
    except TOLERATED:
        raise
    except Exception:  # consume would only log it
        logging.getLogger(__name__).exception("job %s failed", job.id)
        os._exit(1)


async def burst(client: aio.Client) -> None:
    writes = (client.put(f"/bursts/python/{i}", "", parents=True) for i in range(BURST))
    for result in await asyncio.gather(*writes, return_exceptions=True):
        if isinstance(result, BaseException):
            raise result
    await client.incr(PROGRESS + "bursts")


async def lead(client: aio.Client) -> None:
    async with client.campaign("python") as term:
        await term.commit(op.incr("/terms/python"))
        await term.sleep()


async def main(blocking: coxswain.Client) -> None:
    async with aio.Client() as client, await client.cache("/pair") as cache:
        seen: set[bytes] = set()
        handler = functools.partial(handle_or_exit, {})
        await asyncio.gather(
            count(client),
            *(watch(client, i) for i in range(WATCHES)),
            *(repeat(0.5, lambda: asyncio.to_thread(add_under_lock, blocking)) for _ in range(2)),
            *(repeat(0, lambda: client.consume("python", handler)) for _ in range(3)),
            repeat(1, lambda: produce(client)),
            repeat(0.5, lambda: check_cache(client, cache, seen)),
            repeat(10, lambda: burst(client)),
            repeat(0, lambda: lead(client)),
        )


with coxswain.Client() as shared:  # closing it ends the threads that wait
    asyncio.new_event_loop().run_until_complete(main(shared))
