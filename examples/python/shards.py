"""Polls 12 shards at an interval that operators can change. Replicas share the shards with shards.mts.

    python shards.py a                            # and python shards.py b
    cox config set poller '{"seconds": 5}'        # applies at once
    cox config set poller '{"seconds": "five"}'   # rejected by the schema
"""

import asyncio
import contextlib
import signal
import sys

from coxswain import Invalid, NoNode, aio, op

SCHEMA = {"type": "object", "required": ["seconds"], "properties": {"seconds": {"type": "number", "minimum": 0.01}}}
settings = {"seconds": 1.0}


async def follow(client: aio.Client) -> None:
    async for config in client.watch_config("poller"):  # yields only values that the schema accepts
        settings.update(config.value)


async def poll(shard: aio.Partition) -> None:
    while not shard.revoked.is_set():  # the next owner starts once this function returns
        await shard.commit(op.put(f"/polled/{shard.name}", f"{sys.argv[1]} {settings['seconds']}", parents=True))
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(shard.revoked.wait(), settings["seconds"])


async def main() -> None:
    stop = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    async with aio.Client() as client, asyncio.TaskGroup() as tasks:
        try:
            settings.update((await client.get_config("poller")).value)
        except Invalid:  # someone has written the node directly; the watch starts from the last valid value
            pass
        except NoNode:
            await client.set_config("poller", settings, schema=SCHEMA)
        following = tasks.create_task(follow(client))
        await client.own_partitions("shards", sys.argv[1], [f"shard-{i}" for i in range(12)], poll, stop=stop)
        following.cancel()


asyncio.run(main())
