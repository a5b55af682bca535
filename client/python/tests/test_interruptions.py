"""Interrupts every kind of call before each of its messages, and compares its result with the cluster.

Each call works below a root of its own. A call that writes leaves exactly one effect there.
"""

import asyncio
import os
import time
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from itertools import count
from typing import Any

import pytest
from conftest import in_loop
from relay import relay

import coxswain
from coxswain import Client, aio, op, testing

TIMEOUT = 0.2
OUTAGE = 0.5
SAMPLE = ["put", "lock", "take", "register", "watch"]  # make test-clients-long sets EVERY_CALL

jobs: dict[str, str] = {}  # the ID of the job in ROOT/aborted, by root


def effect(root: str) -> op.Op:
    return op.create(root + "/effects/", sequential=True)


@dataclass
class Call:
    start: Callable[[Any, str], Any]
    """Calls either client."""
    kind: str = "read"
    writes: bool = False
    finishes: bool = False
    """It reports progress and a result instead of acknowledging."""


async def own_partition(client: aio.Client, root: str) -> None:
    async def work(_: aio.Partition) -> None:
        stop.set()

    stop = asyncio.Event()
    await client.own_partitions(root + "/line", "a", ["p"], work, stop=stop)


CALLS = {
    "get": Call(lambda c, root: c.get(root)),
    "exists": Call(lambda c, root: c.exists(root + "/absent")),
    "children": Call(lambda c, root: c.children(root)),
    "tree": Call(lambda c, root: c.tree(root)),
    "leader": Call(lambda c, root: c.leader(root + "/line")),
    "queue_length": Call(lambda c, root: c.queue_length(root + "/queue")),
    "job": Call(lambda c, root: c.job(root + "/aborted", jobs[root], wait=0.01)),
    "config_schema": Call(lambda c, root: c.config_schema(root + "/config")),
    "instances": Call(lambda c, root: c.instances(root[1:])),
    "get_config": Call(lambda c, root: c.get_config(root + "/config")),
    "config_history": Call(lambda c, root: c.config_history(root + "/config")),
    "put": Call(lambda c, root: c.put(root + "/effects/a", ""), writes=True),
    "create": Call(lambda c, root: c.create(root + "/effects/", sequential=True), writes=True),
    "delete": Call(lambda c, root: c.delete(root + "/victim"), writes=True),
    "incr": Call(lambda c, root: c.incr(root + "/effects/a"), writes=True),
    "transaction": Call(lambda c, root: c.transaction(effect(root)), writes=True),
    "enqueue": Call(lambda c, root: c.enqueue(root + "/effects/a", ""), writes=True),
    "try_enqueue": Call(lambda c, root: c.try_enqueue(root + "/effects/a", ""), writes=True),
    "rollback_config": Call(lambda c, root: c.rollback_config(root + "/config", 1), writes=True),
    "abort": Call(lambda c, root: c.abort(root + "/aborted", jobs[root]), writes=True),
    "set_config": Call(lambda c, root: c.set_config(root + "/effects/a", 1), writes=True),
    "lock": Call(lambda c, root: c.lock(root + "/line"), "hold", True),
    "compatible": Call(lambda c, root: c.lock(root + "/line", compatible="kazoo"), "hold", True),
    "semaphore": Call(lambda c, root: c.semaphore(root + "/line", 1), "hold", True),
    "campaign": Call(lambda c, root: c.campaign(root + "/line"), "hold", True),
    "take": Call(lambda c, root: c.take(root + "/queue"), "hold", True),
    "finish": Call(lambda c, root: c.take(root + "/queue"), "hold", True, finishes=True),
    "own_partitions": Call(own_partition, "member"),
    "register": Call(lambda c, root: c.register(root[1:], "a:80"), "registration"),
    "watch": Call(lambda c, root: c.watch(root, recursive=True), "watch"),
    "watch_leader": Call(lambda c, root: c.watch_leader(root + "/line"), "watch"),
    "watch_instances": Call(lambda c, root: c.watch_instances(root[1:]), "watch"),
    "watch_config": Call(lambda c, root: c.watch_config(root + "/config"), "watch"),
}


async def run_async(call: Call, client: aio.Client, root: str) -> None:
    started = call.start(client, root)
    if call.kind == "hold":
        async with started as hold:
            if call.finishes:
                await hold.progress("")
                await hold.finish("", effect(root))
            else:
                await getattr(hold, "ack", hold.commit)(effect(root))
    elif call.kind == "registration":
        async with started as registration:
            await registration.report(False)
    else:
        await (anext(started) if call.kind == "watch" else started)


def run_blocking(call: Call, client: Client, root: str) -> None:
    started = call.start(client, root)
    if call.kind == "hold":
        with started as hold:
            if call.finishes:
                hold.progress("")
                hold.finish("", effect(root))
            else:
                getattr(hold, "ack", hold.commit)(effect(root))
    elif call.kind == "registration":
        with started as registration:
            registration.report(False)
    elif call.kind == "watch":
        next(started)


class Trial:
    """One call, with one fault before its message number step."""

    def __init__(self, observer: aio.Client, name: str, blocking: bool, fault: str, step: int) -> None:
        self.observer, self.call, self.fault, self.step = observer, CALLS[name], fault, step
        self.root, self.blocking = f"/{name}-{blocking}-{fault}-{step}", blocking
        self.client: Any = None
        self.task: asyncio.Future[None]
        self.messages = 0
        self.down_until = 0.0
        self.broken_at = 0  # the zxid that deleted the call's node
        self.closing: Awaitable[None] | None = None

    async def run(self, server: str) -> bool:
        """Report whether the call had that many messages."""
        root, observer = self.root, self.observer
        jobs[root] = await observer.enqueue(root + "/aborted", "")
        await observer.transaction(
            op.create(root + "/effects", parents=True),
            op.create(root + "/victim"),
            op.enqueue(root + "/queue", ""),
            op.create(root + "/config", "1"),
        )
        async with relay(server, self.gate) as address:
            timeout = TIMEOUT if self.fault == "outage" else 30
            self.client = (Client if self.blocking else aio.Client)(address, timeout=timeout, ttl=600)
            if self.blocking:
                await self.warm_up()
                self.task = asyncio.create_task(asyncio.to_thread(run_blocking, self.call, self.client, root))
            else:
                self.task = asyncio.create_task(run_async(self.call, self.client, root))
            await asyncio.wait([self.task])
            happened, self.step = self.messages > self.step, -1
            await self.check()
            self.down_until = 0
            await (self.closing or self.close())
        return happened

    async def warm_up(self) -> None:
        """Connect, after which the blocking client sends from the calling thread."""
        step, self.step = self.step, -1
        with suppress(coxswain.Unavailable):
            await asyncio.to_thread(self.client.get, "/")
        self.step, self.messages = step, 0

    async def gate(self, _: bytes) -> bool:
        self.messages += 1
        if self.messages - 1 != self.step:
            return time.monotonic() >= self.down_until
        if self.fault == "cancel":
            self.task.cancel()
        elif self.fault == "close":
            self.closing = asyncio.create_task(self.close())
            await asyncio.wait([self.task], timeout=0.05)
        elif self.fault == "outage":
            self.down_until = time.monotonic() + OUTAGE
        elif self.fault == "fork":
            await self.fork()
        elif "break" in self.fault:
            for node in await self.owned():
                with suppress(coxswain.NoNode):
                    done = await self.observer.transaction(op.delete(node), op.set(self.root, ""))
                    self.broken_at = done.results[1].stat.mzxid if done.results[1].stat else 0
        return self.fault not in ("drop", "outage", "break-and-drop")

    async def close(self) -> None:
        await (asyncio.to_thread(self.client.close) if self.blocking else self.client.close())

    async def fork(self) -> None:
        pid = os.fork()
        if pid == 0:
            try:
                self.client.get("/")
                self.client.close()
                os._exit(0)
            finally:
                os._exit(1)
        assert (await asyncio.to_thread(os.waitpid, pid, 0))[1] == 0

    async def owned(self) -> list[str]:
        return [node.path for node in await self.observer.tree(self.root) if node.stat.owner]

    async def effects(self) -> int:
        nodes = {node.path.removeprefix(self.root): node for node in await self.observer.tree(self.root)}
        items = [path for path in nodes if path.startswith("/effects/a/items/")]
        if items:
            return len(items)
        if "/effects/a" in nodes:
            return nodes["/effects/a"].stat.version + 1
        removed = {"/victim", jobs[self.root].removeprefix(self.root)} - nodes.keys()
        changed = len(removed) + nodes["/config"].stat.version
        return nodes["/effects"].stat.num_children + changed

    async def check(self) -> None:
        error = asyncio.CancelledError() if self.task.cancelled() else self.task.exception()
        effects, about = await self.effects(), f"{self.root}: {error!r}"
        allowed = {
            "cancel": asyncio.CancelledError,
            "close": coxswain.Closed | coxswain.OutcomeUnknown | coxswain.HoldLost,
            "outage": coxswain.Unavailable,
            "break": coxswain.HoldLost | coxswain.OutcomeUnknown,
            "break-and-drop": coxswain.HoldLost | coxswain.OutcomeUnknown,
        }
        assert error is None or isinstance(error, allowed.get(self.fault, ())), about
        if error is None:
            assert effects == self.call.writes, about
        elif isinstance(error, coxswain.OutcomeUnknown | asyncio.CancelledError):
            assert effects <= 1, about
        else:
            assert effects == getattr(error, "commits", 0), about
        if self.broken_at and error is None and "compatible" not in self.root:  # it must have queued again
            written = (await self.observer.tree(self.root + "/effects"))[-1]
            assert written.stat.czxid > self.broken_at, about
        if self.fault not in ("close", "outage"):
            while await self.owned() or await self.observer.instances(self.root[1:], passing=False):
                assert self.fault == "cancel", about  # a cancelled release continues in the background


@pytest.fixture(scope="module")
def server() -> Iterator[str]:
    with testing.server() as address:
        yield address


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
@pytest.mark.parametrize(
    ("fault", "blocking"),
    [(fault, False) for fault in ("cancel", "drop", "outage", "break", "break-and-drop", "close")]
    + [(fault, True) for fault in ("drop", "outage", "break", "close", "fork")],
)
@in_loop
async def test_interruption(server: str, fault: str, blocking: bool) -> None:
    async def interrupt(name: str) -> None:
        for step in count():
            if not await Trial(observer, name, blocking, fault, step).run(server):
                return

    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(3 * len(CALLS)))
    chosen = CALLS if os.environ.get("EVERY_CALL") else SAMPLE
    names = [name for name in chosen if CALLS[name].kind == "hold" or "break" not in fault]
    names = [name for name in names if not (blocking and CALLS[name].kind == "member")]
    async with aio.Client(server) as observer, asyncio.TaskGroup() as trials:
        for name in names:
            trials.create_task(interrupt(name))
