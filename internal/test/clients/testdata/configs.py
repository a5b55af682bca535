"""Watches the configuration limits, and runs the calls on standard input. See configs_test.go.

Each input line is a configCall, and each output line a configReport. The argument is blocking or asyncio.
"""

import asyncio
import inspect
import json
import sys
import threading
from typing import Any

import coxswain
from coxswain import aio


def report(kind: str, config: coxswain.Config | None = None) -> None:
    found = {"value": config.value, "zxid": config.zxid} if config else {}
    sys.stdout.write(json.dumps({"kind": kind} | found) + "\n")
    sys.stdout.flush()


def start(client: coxswain.Client | aio.Client, call: dict[str, Any]) -> Any:
    if "value" in call:
        return client.set_config("limits", call["value"], schema=call.get("schema"))
    if "version" in call:
        return client.rollback_config("limits", call["version"])
    return client.get_config("limits")


async def serve(client: coxswain.Client | aio.Client) -> None:
    while line := await asyncio.to_thread(sys.stdin.readline):
        try:
            result = start(client, json.loads(line))
            report("returned", await result if inspect.isawaitable(result) else result)
        except coxswain.Invalid:
            report("invalid")


def watch_blocking(client: coxswain.Client) -> None:
    for config in client.watch_config("limits"):
        report("watched", config)


async def main() -> None:
    async with aio.Client() as client, asyncio.TaskGroup() as tasks:
        tasks.create_task(serve(client))
        async for config in client.watch_config("limits"):
            report("watched", config)


if sys.argv[1] == "asyncio":
    asyncio.run(main())
else:
    with coxswain.Client() as blocking:
        threading.Thread(target=watch_blocking, args=[blocking], daemon=True).start()
        asyncio.run(serve(blocking))
