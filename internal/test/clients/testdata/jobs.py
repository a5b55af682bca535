"""A worker for the tests in workers_test.go: jobs.py worker|replica|pool blocking|asyncio.

A job's name starts with its kind. A bad job always fails, a flaky one fails once, a slow one takes half
a second, an endless one an hour, and a crash ends the process. The result is the attempt that succeeded.
A replica has 64 slots and stops almost at once. A long job takes it an hour, and other workers no time.
A pool is the loop that programs wrote before consume had options, for comparison.
"""

import asyncio
import os
import signal
import sys
import threading
import time

import coxswain
from coxswain import aio, op

OPTIONS = coxswain.WorkerOptions(concurrency=8, max_attempts=3, failed_queue="failed", retry_delay=0.01)
DURATIONS = {"slow": 0.5, "endless": 3600, "crash": 0.2}
if sys.argv[1] == "replica":
    OPTIONS.update({"concurrency": 64, "stop_timeout": 0.1})
    DURATIONS["long"] = 3600


def result(name: str, attempt: int) -> op.Op:
    if name.startswith("crash"):
        os._exit(9)
    if name.startswith("bad") or (name.startswith("flaky") and attempt == 1):
        raise LookupError("the job has failed")
    return op.create("/results/" + name, str(attempt), parents=True)


def run_blocking() -> None:
    def handle(job: coxswain.Item) -> None:
        if seconds := DURATIONS.get(job.text.partition("-")[0]):
            time.sleep(seconds)
        job.ack(result(job.text, job.attempt))

    def loop() -> None:
        while True:
            with client.take("jobs") as job:
                handle(job)

    stop = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stop.set())
    with coxswain.Client(ttl=4) as client:
        print("started", flush=True)
        if sys.argv[1] == "pool":
            for _ in range(7):
                threading.Thread(target=loop).start()
            loop()
        client.consume("jobs", handle, stop=stop, **OPTIONS)


async def run_asyncio() -> None:
    async def handle(job: aio.Item) -> None:
        if seconds := DURATIONS.get(job.text.partition("-")[0]):
            await asyncio.sleep(seconds)
        await job.ack(result(job.text, job.attempt))

    async def loop() -> None:
        while True:
            async with client.take("jobs") as job:
                await handle(job)

    stop = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    async with aio.Client(ttl=4) as client:
        print("started", flush=True)
        if sys.argv[1] == "pool":
            await asyncio.gather(*(loop() for _ in range(8)))
        await client.consume("jobs", handle, stop=stop, **OPTIONS)


if sys.argv[2] == "asyncio":
    asyncio.run(run_asyncio())
else:
    run_blocking()
