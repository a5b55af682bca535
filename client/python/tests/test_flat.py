"""Repeating a call on one client must not make the process grow.

To measure, set FLAT_CALLS to the number of repetitions, and run pytest with -s.
"""

import asyncio
import contextvars
import functools
import gc
import inspect
import itertools
import os
import sys
import threading
import tracemalloc
from collections.abc import Awaitable, Callable, Iterator
from contextlib import AsyncExitStack, suppress
from typing import Any

import pytest

import coxswain
from coxswain import aio, op, testing

REPEATS = int(os.environ.get("FLAT_CALLS", "24"))
BYTES_PER_CALL_MAX = 50  # less than any object with its reference
ROUNDS_MAX = 12  # pools and caches grow in some rounds, but a leak grows in all

names = (f"n{i}" for i in itertools.count())


async def done(result: Any) -> Any:
    """Return the result of a call of either client."""
    return await result if inspect.isawaitable(result) else result


async def enter(stack: AsyncExitStack, manager: Any) -> Any:
    if hasattr(type(manager), "__aenter__"):
        return await stack.enter_async_context(manager)
    return stack.enter_context(manager)


async def using(manager: Any, work: Callable[[Any], object] = lambda _: None) -> None:
    async with AsyncExitStack() as stack:
        await done(work(await enter(stack, await done(manager))))


async def fails(error: type[Exception], call: Callable[[], object]) -> None:
    with suppress(error):
        await done(call())
        pytest.fail(f"no {error.__name__}")


def times_out(lock: Any) -> Awaitable[None]:
    return fails(coxswain.WaitTimeout, lambda: using(lock))


def first(watch: Any) -> Awaitable[None]:
    return using(watch, lambda _: watch.next_within(60))


class Scene:
    """A blocking or asyncio client c, with objects that outlast the calls."""

    def __init__(self, c: Any, rival: coxswain.Client) -> None:
        self.c, self.rival = c, rival
        self.root = "/" + next(names)
        self.free, self.busy = c.lock(next(names), reentrant=True), c.lock("busy", timeout=0.001)
        self.context = contextvars.copy_context()

    async def open(self, stack: AsyncExitStack) -> None:
        self.rival.create(self.root)
        self.hold = await enter(stack, self.c.lock(next(names)))
        self.instance = await enter(stack, self.c.register(next(names), "localhost:1"))
        self.watch = await enter(stack, self.c.watch(self.root, recursive=True))
        self.failed = await enter(stack, self.c.watch("invalid"))
        await enter(stack, await done(self.c.cache(self.root)))
        await done(self.watch.next_within(60))

    def node(self, name: str) -> str:
        self.rival.put("/" + name, "1")
        return "/" + name

    def queue(self, name: str) -> str:
        self.rival.enqueue(name, "")
        return name

    def config(self, name: str) -> str:
        self.rival.set_config(name, 1)
        return name

    async def events(self, name: str) -> None:
        self.rival.transaction(op.create(f"{self.root}/{name}"), op.delete(f"{self.root}/{name}"))
        while (await done(self.watch.next_within(60))).path != f"{self.root}/{name}":
            pass

    def failed_job(self, name: str) -> str:
        with self.rival.take(self.queue(name)) as job:
            job.fail("")
        return job.id

    async def consume(self, name: str, timeout: float | None = None) -> None:
        stop = asyncio.Event() if isinstance(self.c, aio.Client) else threading.Event()

        def handle(_: object) -> object:
            stop.set()
            return asyncio.sleep(0) if isinstance(stop, asyncio.Event) else None

        await done(self.c.consume(self.queue(name), handle, stop=stop, timeout=timeout))

    async def own_partitions(self, name: str) -> None:
        async def work(_: object) -> None:
            stop.set()

        stop = asyncio.Event()
        await self.c.own_partitions(name, "a", ["p"], work, stop=stop)

    async def by_hand(self, _: str) -> None:
        await done(self.free.acquire())
        await done(self.free.release())

    async def rescheduled(self, name: str) -> None:
        """Lock in a task that the previous run has created inside its block."""

        def schedule(_: object) -> None:
            self.context = contextvars.copy_context()

        await asyncio.create_task(using(self.c.lock(name), schedule), context=self.context)


# A key starts with the method of Client that it covers.
CALLS: dict[str, Callable[[Scene, str], object]] = {
    "add_listener": lambda s, _: s.c.add_listener(lambda _: None)(),
    "get": lambda s, name: s.c.get(s.node(name)),
    "exists": lambda s, name: s.c.exists("/absent/" + name),
    "children": lambda s, name: s.c.children(s.node(name)),
    "tree": lambda s, name: s.c.tree(s.node(name)),
    "put": lambda s, name: s.c.put("/" + name, "1"),
    "create": lambda s, name: s.c.create(f"/{name}-", sequential=True),
    "delete": lambda s, name: s.c.delete(s.node(name)),
    "delete_all": lambda s, name: s.c.delete_all(s.node(name)),
    "incr": lambda s, name: s.c.incr("/" + name),
    "transaction": lambda s, name: s.c.transaction(op.incr("/" + name)),
    "watch": lambda s, name: first(s.c.watch("/" + name)),
    "watch timeout": lambda s, _: fails(coxswain.WaitTimeout, lambda: s.watch.next_within(0.001)),
    "watch error": lambda s, _: fails(coxswain.BadRequest, lambda: s.failed.next_within(60)),
    "watch events": Scene.events,
    "cache": lambda s, name: using(s.c.cache("/" + name)),
    "lock": lambda s, name: using(s.c.lock(name)),
    "lock timeout": lambda s, _: times_out(s.busy),
    "lock try": lambda s, _: s.busy.acquire(blocking=False),
    "lock by hand": Scene.by_hand,
    "lock reentered": lambda s, _: using(s.free, lambda _: using(s.free)),
    "lock rescheduled": Scene.rescheduled,
    "lock commit": lambda s, name: s.hold.commit(op.incr("/" + name)),
    "lock sleep": lambda s, _: s.hold.sleep(0.001),
    "contenders": lambda s, name: s.c.contenders(name),
    "semaphore": lambda s, name: using(s.c.semaphore(name, 1)),
    "semaphore timeout": lambda s, _: times_out(s.c.semaphore("busy", timeout=0.001)),
    "campaign": lambda s, name: using(s.c.campaign(name)),
    "campaign timeout": lambda s, _: times_out(s.c.campaign("busy", timeout=0.001)),
    "lead": lambda s, name: s.c.lead(name, lambda hold: hold.sleep(0)),
    "leader": lambda s, name: s.c.leader(name),
    "watch_leader": lambda s, name: first(s.c.watch_leader(name)),
    "own_partitions": Scene.own_partitions,
    "enqueue": lambda s, name: s.c.enqueue(name, ""),
    "try_enqueue": lambda s, name: s.c.try_enqueue(name, "", key="k"),
    "cancel": lambda s, name: s.c.cancel(name, s.rival.enqueue(name, "")),
    "job": lambda s, name: s.c.job(name, s.rival.enqueue(name, "")),
    "job wait": lambda s, name: s.c.job(name, s.rival.enqueue(name, ""), wait=0.001),
    "abort": lambda s, name: s.c.abort(name, s.rival.enqueue(name, "")),
    "queue_length": lambda s, name: s.c.queue_length(name),
    "take": lambda s, name: using(s.c.take(s.queue(name)), lambda item: item.ack()),
    "take finish": lambda s, name: using(s.c.take(s.queue(name)), lambda item: item.finish("")),
    "take progress": lambda s, name: using(s.c.take(s.queue(name)), lambda item: item.progress("")),
    "take retry": lambda s, name: using(s.c.take(s.queue(name)), lambda item: item.retry(600)),
    "take timeout": lambda s, name: times_out(s.c.take(name, timeout=0.001)),
    "consume": Scene.consume,
    "consume with a timeout": lambda s, name: s.consume(name, 600),
    "failed_jobs": lambda s, name: s.c.failed_jobs(name),
    "requeue": lambda s, name: s.c.requeue(name, s.failed_job(name)),
    "pause_queue": lambda s, name: s.c.pause_queue(name),
    "resume_queue": lambda s, name: s.c.resume_queue(name),
    "queue_paused": lambda s, name: s.c.queue_paused(name),
    "schedule": lambda s, name: s.c.schedule(name, "s", "@yearly"),
    "unschedule": lambda s, name: s.c.unschedule(name, "s"),
    "schedules": lambda s, name: s.c.schedules(name),
    "limiter": lambda s, name: s.c.limiter(name, 1000, 10).wait(),
    "register": lambda s, name: using(s.c.register(name, "localhost:1")),
    "register report": lambda s, name: s.instance.report(True, name),
    "register update": lambda s, name: s.instance.update(tags=[name]),
    "instances": lambda s, name: s.c.instances(name),
    "watch_instances": lambda s, name: first(s.c.watch_instances(name)),
    "get_config": lambda s, name: s.c.get_config(s.config(name)),
    "set_config": lambda s, name: s.c.set_config(name, 1),
    "config_schema": lambda s, name: s.c.config_schema(s.config(name)),
    "config_history": lambda s, name: s.c.config_history(name),
    "rollback_config": lambda s, name: s.c.rollback_config(name, s.rival.set_config(name, 1).version),
    "watch_config": lambda s, name: first(s.c.watch_config(s.config(name))),
}


@pytest.fixture(scope="module")
def address() -> Iterator[str]:
    with testing.server() as started:
        yield started


@pytest.fixture(scope="module")
def rival(address: str) -> Iterator[coxswain.Client]:
    with coxswain.Client(address, ttl=600) as c, c.lock("busy"), c.semaphore("busy", 1), c.campaign("busy"):
        yield c


@pytest.fixture
def traced(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    for limit in "_MIN_SCHEDULED_TIMER_HANDLES", "_MIN_CANCELLED_TIMER_HANDLES_FRACTION":
        monkeypatch.setattr(asyncio.base_events, limit, 0)  # or loops drop cancelled timers in batches
    gc.freeze()  # makes collections quick
    tracemalloc.start()
    yield
    tracemalloc.stop()
    gc.unfreeze()


async def repeat(call: Callable[[str], object], name: str, count: int) -> None:
    """Alternate between one name and new ones, and cancel every fourth call unless it blocks."""
    for i in range(count):
        scope = asyncio.timeout(i % 5 / 1000 if i % 4 == 3 else None)
        try:
            async with scope:
                await done(call(name if i % 4 == 0 else next(names)))
        except TimeoutError:
            assert scope.expired()
        await asyncio.sleep(0)  # lets the loop drop cancelled timers


def usage(c: aio.Client | coxswain.Client) -> tuple[int, int]:
    """Return the bytes in use, and the number of tasks, threads and sockets."""
    if isinstance(c, coxswain.Client):
        c._runner.run(asyncio.sleep(0))  # its thread closes a call's socket after the call returns
    sys._clear_internal_caches()  # the type cache keeps the names of recently used attributes
    gc.collect()
    tasks = sum(isinstance(each, asyncio.Task) for each in gc.get_objects())
    return tracemalloc.get_traced_memory()[0], tasks + threading.active_count() + len(os.listdir("/dev/fd"))


def test_table_covers_every_method() -> None:
    public = {name for name in dir(aio.Client) + dir(coxswain.Client) if not name.startswith("_")}
    assert public - {title.split()[0] for title in CALLS} == {"close", "state"}


@pytest.mark.usefixtures("traced")
@pytest.mark.parametrize(
    ("title", "kind"),
    [
        pytest.param(title, kind, id=f"{title}-{id}")
        for title in CALLS
        for id, kind in (("asyncio", aio.Client), ("blocking", coxswain.Client))
        if (title, id) != ("own_partitions", "blocking")  # which would need a thread per partition
    ],
)
def test_call_is_flat(address: str, rival: coxswain.Client, kind: Any, title: str) -> None:
    async def run() -> None:
        async with AsyncExitStack() as stack:
            scene, name = Scene(await enter(stack, kind(address, ttl=600)), rival), next(names)
            await scene.open(stack)
            call = functools.partial(CALLS[title], scene)
            await repeat(call, name, 8)
            before = usage(scene.c)
            for _ in range(ROUNDS_MAX):
                await repeat(call, name, REPEATS)
                after = usage(scene.c)
                each, handles = (after[0] - before[0]) / REPEATS, after[1] - before[1]
                print(f"{title}: {each:.0f} bytes per call, and {handles} tasks, threads and sockets")
                if each <= BYTES_PER_CALL_MAX and handles <= 0:
                    return
                before = after  # a new sample could count the same temporary objects in every round
            pytest.fail("the process grew in every round")

    asyncio.run(run())
