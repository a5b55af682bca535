"""Serves the contract suite with the Python package. library.go describes the protocol."""

import asyncio
import dataclasses
import json
import sys
from contextlib import AbstractAsyncContextManager
from typing import Any

import coxswain
from coxswain import aio, op

Json = Any
clients: dict[int, aio.Client] = {}
holds: dict[str, tuple[aio.Hold, asyncio.Event, asyncio.Task[None]]] = {}
calls: dict[int, asyncio.Task[None]] = {}


def send(**message: Json) -> None:
    print(json.dumps(message), flush=True)


def stat_json(stat: coxswain.Stat | None) -> Json:
    assert stat
    return {k: hex(v) if k.endswith("zxid") else v for k, v in dataclasses.asdict(stat).items()}


async def acquire(scope: AbstractAsyncContextManager[aio.Hold]) -> Json:
    """Enter scope in a task of its own, which a loss cancels."""
    granted: asyncio.Future[aio.Hold] = asyncio.Future()
    released = asyncio.Event()

    async def keep() -> None:
        try:
            async with scope as hold:
                granted.set_result(hold)
                await released.wait()
        except coxswain.Error as e:
            if not granted.done():
                granted.set_exception(e)

    keeper = asyncio.create_task(keep())
    try:
        hold = await asyncio.shield(granted)
    except asyncio.CancelledError:
        keeper.cancel()
        raise
    holds[hex(hold.fence)] = hold, released, keeper
    return {"node": hold.node, "fence": hex(hold.fence)}


async def perform(r: Json) -> Json:
    if r["method"] == "dial":
        clients[r["client"]] = aio.Client(r["servers"], ttl=r["ms"] / 1000, timeout=60, **r["options"])
        return None
    client, path = clients[r["client"]], r.get("path", "")
    name = path.split("/", 2)[-1]
    match r["method"]:
        case "get":
            node = await client.get(path)
            return {"text": node.text, "stat": stat_json(node.stat)}
        case "set":
            commit = holds[r["fence"]][0].commit if "fence" in r else None
            write = op.set(path, r["data"], version=r.get("version"))
            results = await commit(write) if commit else (await client.transaction(write)).results
            return {"stat": stat_json(results[0].stat)}
        case "ephemeral":
            await client.create(path, ephemeral=True)
        case "lock":
            return await acquire(client.lock(name, timeout=r["ms"] / 1000))
        case "campaign":
            return await acquire(client.campaign(name, r["data"], timeout=r["ms"] / 1000))
        case "release":
            _, released, keeper = holds[r["fence"]]
            released.set()
            await asyncio.shield(keeper)
        case "leader":
            leader = await client.leader(name)
            return {"text": leader.text if leader else ""}
        case "watch":
            async for e in client.watch(path, since=int(r["since"], 16)):
                send(id=r["id"], event={"type": e.type, "path": e.path, "zxid": hex(e.zxid)})
        case "renew":  # a transaction that needs the session, and writes nothing
            await client.transaction(otherwise=[op.create("/unused", ephemeral=True)])
        case "close":
            await clients.pop(r["client"]).close()
    return None


async def serve(r: Json) -> None:
    try:
        send(id=r["id"], result=await perform(r))
    except Exception as e:
        send(id=r["id"], error=type(e).__name__, detail=str(e))
        if not isinstance(e, coxswain.Error):
            raise  # asyncio logs the traceback
    finally:
        del calls[r["id"]]


async def main() -> None:
    while line := await asyncio.to_thread(sys.stdin.readline):
        r = json.loads(line)
        if r["method"] != "cancel":
            calls[r["id"]] = asyncio.create_task(serve(r))
        elif r["id"] in calls:
            calls[r["id"]].cancel()


asyncio.run(main())
