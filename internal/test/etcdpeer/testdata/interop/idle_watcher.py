"""Watches keys with aetcd. Arguments: ADDRESS REVISION KEY...; a key that ends in / is a prefix."""

import asyncio
import sys

import aetcd


async def await_event(address: str, revision: int, key: str) -> None:
    """Prints the key of the next event. aetcd leaves reconnecting to the application."""
    host, port = address.split(":")
    while True:
        try:
            async with aetcd.Client(host, int(port)) as client:
                watch = client.watch_prefix if key.endswith("/") else client.watch
                events = await watch(key.encode(), start_revision=revision)
                print("watching", flush=True)
                async for event in events:
                    print(event.kv.key.decode(), flush=True)
                    return
        except aetcd.ConnectionFailedError:
            await asyncio.sleep(0.2)


async def main(address: str, revision: str, *keys: str) -> None:
    await asyncio.gather(*(await_event(address, int(revision), key) for key in keys))


asyncio.run(main(*sys.argv[1:]))
