# examples/python/worker.py: a pool of eight, on any number of machines.
import asyncio

from coxswain import aio, op


async def handle(job: aio.Item) -> None:  # cancelled if the job is reassigned
    store = op.create("/results/" + job.text.replace("/", "%2F"), job.text.upper(), parents=True, if_absent=True)
    await job.ack(store, op.incr("/finished"))


async def main() -> None:
    async with aio.Client() as client:
        await asyncio.gather(*(client.consume("jobs", handle) for _ in range(8)))
asyncio.run(main())
