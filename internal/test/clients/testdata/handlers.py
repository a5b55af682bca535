"""Runs the cases of TestInteropHandlers, all at once. The argument is blocking or asyncio."""

import asyncio
import json
import sys
import threading
from contextlib import suppress
from typing import Any
from urllib.parse import quote
from urllib.request import ProxyHandler, build_opener

import coxswain
from coxswain import aio, op

CENTURY = 100 * 365 * 86400
ENDING_STEPS = ("ack", "bad ack", "finish", "bad finish", "retry", "bad retry", "postpone", "give up")
JOB_STEPS = (*ENDING_STEPS, "wait", "fail", "exit", "escape")
opener = build_opener(ProxyHandler({}))


class Escape(BaseException):
    """An error that except Exception does not catch."""


def tell(case: Any, event: str) -> None:
    opener.open(case["control"] + quote(event)).close()


def options(case: Any) -> coxswain.WorkerOptions:
    return {
        "max_attempts": 2,
        "failed_queue": case["failed"],
        "stop_timeout": case["stop_timeout"],
        "timeout": case["timeout"],
    }


def perform(case: Any, job: Any, step: str) -> Any:
    """Take one of JOB_STEPS. With asyncio, the caller awaits the result."""
    match step:
        case "ack":
            return job.ack(op.incr(case["result"]))
        case "bad ack":
            return job.ack(op.incr(case["result"]), op.delete("/missing"))
        case "finish":
            return job.finish("ok", op.incr(case["result"]))
        case "bad finish":
            return job.finish(bytes(1 << 17), op.incr(case["result"]))
        case "retry":
            return job.retry(3600)
        case "bad retry":
            return job.retry(CENTURY)
        case "postpone":
            return job.postpone(3600)
        case "give up":
            return job.fail("the job is invalid")
        case "wait":
            return job.sleep()
        case "exit":
            sys.exit(0)
        case "escape":
            raise Escape("like gevent.Timeout")
    raise LookupError("the handler has failed")


def run_blocking(case: Any) -> None:
    stop = threading.Event()

    def handle(job: coxswain.Item) -> None:
        if job.text == "next":
            tell(case, "continues")
            threading.Event().wait()
        for step in case["steps"]:
            name = step.removeprefix("catch ")
            try:
                if name in JOB_STEPS:
                    perform(case, job, name)
                elif name == "stop":
                    stop.set()
                elif name == "hang":
                    threading.Event().wait()
                else:
                    tell(case, name)
            except coxswain.Error:
                if name == step:
                    raise

    def stop_during_take() -> None:
        tell(case, "await claim")
        stop.set()

    if case["unanswered"]:
        threading.Thread(target=stop_during_take).start()
    client = coxswain.Client(case["address"], ttl=case["ttl"], timeout=case["ttl"])
    try:
        if case["worker"]:
            client.consume(case["queue"], handle, stop=stop, **options(case))
        else:
            client.consume(case["queue"], handle)
        tell(case, "stops")
    except (coxswain.Error, LookupError):
        tell(case, "fails")
    threading.Event().wait()  # closing the client would hide a job that is still claimed


async def run_asyncio(case: Any) -> None:
    stop = asyncio.Event()

    async def handle(job: aio.Item) -> None:
        if job.text == "next":
            with suppress(asyncio.CancelledError):  # it keeps the slot after its own timeout
                await asyncio.to_thread(tell, case, "continues")
                await asyncio.Event().wait()
            await asyncio.Event().wait()
        for step in case["steps"]:
            name = step.removeprefix("catch ")
            try:
                if name in JOB_STEPS:
                    await perform(case, job, name)
                elif name == "stop":
                    stop.set()
                elif name == "hang":
                    await asyncio.Event().wait()
                elif name == "abort":
                    consumer.cancel()
                else:
                    await asyncio.to_thread(tell, case, name)
            except (coxswain.Error, asyncio.CancelledError):
                if name == step:
                    raise

    client = aio.Client(case["address"], ttl=case["ttl"], timeout=case["ttl"])
    if case["worker"]:
        consumer = asyncio.create_task(client.consume(case["queue"], handle, stop=stop, **options(case)))
    else:
        consumer = asyncio.create_task(client.consume(case["queue"], handle))
    if case["unanswered"]:
        await asyncio.to_thread(tell, case, "await claim")
        stop.set()
    await asyncio.wait([consumer])
    await asyncio.to_thread(tell, case, "stops" if consumer.cancelled() or not consumer.exception() else "fails")
    await asyncio.Event().wait()


async def run_all(cases: Any) -> None:
    await asyncio.gather(*map(run_asyncio, cases))


if sys.argv[1] == "asyncio":
    asyncio.run(run_all(json.load(sys.stdin)))
else:
    for each in json.load(sys.stdin):
        threading.Thread(target=run_blocking, args=(each,)).start()
    threading.Event().wait()
