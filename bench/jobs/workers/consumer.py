"""The Python worker: consumer.py ADDRESS asyncio|blocking. ../measure.go describes its commands."""

import asyncio
import itertools
import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import coxswain
from coxswain import aio


def runs() -> Iterator[tuple[int, int, Callable[[object], None]]]:
    """Yield the number of workers, their concurrency and their handler. The caller reads the stop."""
    for line in sys.stdin:
        workers, concurrency, jobs = map(int, line.split()[1:])
        yield workers, concurrency, counter(jobs)
        print("ok", flush=True)


def counter(jobs: int) -> Callable[[object], None]:
    handled = itertools.count(1)
    return lambda _: print("ok", flush=True) if next(handled) == jobs else None


async def run_tasks(client: aio.Client, workers: int, concurrency: int, count: Callable[[object], None]) -> None:
    async def handle(job: aio.Item) -> None:
        count(job)

    stop = asyncio.Event()
    async with asyncio.TaskGroup() as tasks:
        for _ in range(workers):
            tasks.create_task(client.consume("jobs", handle, concurrency=concurrency, stop=stop))
        await asyncio.to_thread(sys.stdin.readline)
        stop.set()


async def run_asyncio() -> None:
    commands = runs()
    async with aio.Client(sys.argv[1]) as client:
        while run := await asyncio.to_thread(next, commands, None):
            await run_tasks(client, *run)


def run_blocking() -> None:
    with coxswain.Client(sys.argv[1]) as client:
        for workers, concurrency, count in runs():
            stop = threading.Event()
            with ThreadPoolExecutor(workers) as pool:
                running = [
                    pool.submit(client.consume, "jobs", count, concurrency=concurrency, stop=stop)
                    for _ in range(workers)
                ]
                sys.stdin.readline()
                stop.set()
            for each in running:
                each.result()


if sys.argv[2] == "asyncio":
    asyncio.run(run_asyncio())
else:
    run_blocking()
