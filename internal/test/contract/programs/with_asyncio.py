"""Runs the commands of the client contract with the asyncio client. See ../program_test.go."""

import asyncio
import json
import math
import os
import signal
import sys
import time
from typing import Any

import coxswain
from coxswain import aio


def say(*words: object) -> None:
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


async def run(client: aio.Client, verb: str, name: str, *args: str) -> None:
    match verb:
        case "create":
            await client.create(name, args[0])
        case "lock" | "semaphore" | "campaign":
            lock = client.semaphore(name, 1) if verb == "semaphore" else getattr(client, verb)(name)
            async with lock as hold:
                say("holding")
                await hold.sleep()
        case "enqueue":
            await client.enqueue(name, args[0])
        case "consume":

            async def handle(job: aio.Item) -> None:
                say("job", job.text, job.attempt)
                if job.text == "slow" and job.attempt == 1:
                    await job.sleep()

            await client.consume(name, handle)
        case "consume-together":
            together = asyncio.Barrier(12)

            async def compute(_: aio.Item) -> None:
                await together.wait()
                time.sleep(1)  # noqa: ASYNC251 - it blocks the loop, as a computation would

            await client.consume(name, compute, concurrency=together.parties, max_attempts=1)
        case "try-enqueue":
            say("Queued" if await client.try_enqueue(name, "", key=args[0]) else "Already queued")
        case "report":

            async def report_job(job: aio.Item) -> None:
                await job.progress("half")
                say("reported", job.text)
                if job.text == "slow":
                    await job.sleep()
                await job.finish("done")

            await client.consume(name, report_job)
        case "consume-timed":
            await client.consume(name, aio.Item.sleep, timeout=0.1, max_attempts=1)
        case "job" | "await":
            status = await client.job(name, args[0], wait=math.inf if verb == "await" else 0)
            say("state", status.state)
            say("progress", (status.progress or b"").decode())
            say("result", (status.result or b"").decode())
        case "abort":
            await client.abort(name, args[0])
        case "own":

            async def work(partition: aio.Partition) -> None:
                say("owning", partition.name)
                await partition.revoked.wait()
                await partition.commit(coxswain.op.create(f"/{name}-{partition.name}", "ended"))

            await client.own_partitions(name, args[0], ["p", "q"], work)
        case "allow":
            if not await client.limiter(name, 0.001, 2).allow():
                raise RuntimeError("no tokens")
        case "set-limit":
            await client.limiter(name, 1, 1).set_limit(1, 1)
        case "set-config":
            await client.set_config(name, json.loads(args[0]))
        case "set-schema":
            await client.set_config(name, {"rate": 1}, schema=json.loads(args[0]))
        case "schema":
            say(json.dumps(await client.config_schema(name)))
        case "history":
            for each in await client.config_history(name):
                say(each.version, json.dumps(each.value))
        case "rollback":
            await client.rollback_config(name, int(args[0]))
        case "register":
            async with client.register(name, args[0], id="a"):
                say("registered")
                await asyncio.Event().wait()
        case "cache":
            cache, last = await client.cache(name), ""
            while True:
                try:
                    line = f"value {(node := cache.get(name)) and node.text}"
                except coxswain.NoAuth as error:
                    line = f"rejected: {error}"
                if line != last:
                    say(last := line)
                await asyncio.sleep(0.02)
        case "watch-instances":
            async for instances in client.watch_instances(name):
                say("value", *(instance.address for instance in instances))
        case "watch-config":
            async for config in client.watch_config(name):
                say("value", config.value)
        case _:
            sys.exit(f"unknown command {verb}")


async def report(event: str, client: aio.Client, words: list[str]) -> None:
    try:
        if event == "returned":
            say("started")
        await run(client, *words)
    except (Exception, asyncio.CancelledError) as error:  # noqa: BLE001 - the test judges it
        say(event, f"error: {error!r}")
    else:
        say(event, "ok")


async def serve() -> None:
    loop, commands, background = asyncio.get_running_loop(), asyncio.StreamReader(), set()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(commands), sys.stdin)
    options: dict[str, Any] = {"ttl": float(os.environ["TTL"])}
    if namespace := os.environ.get("NAMESPACE"):
        options["namespace"] = namespace
    async with aio.Client(**options) as client:
        async for line in commands:
            match line.decode().split():
                case ["&", *words]:
                    background.add(asyncio.create_task(report("ended", client, words)))
                case words:
                    task = asyncio.create_task(report("returned", client, words))
                    loop.add_signal_handler(signal.SIGINT, task.cancel)
                    await asyncio.wait([task])


async def main() -> None:
    serving = asyncio.create_task(serve())
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, serving.cancel)
    await asyncio.wait([serving])


asyncio.run(main())
