"""A client leaves no node that it does not know about, and sends nothing that its caller has given up."""

import asyncio
import gc
import json
import random
import signal
import sys
import threading
import time
from collections.abc import AsyncIterator, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from http.client import HTTPConnection
from itertools import count, product
from types import FrameType
from typing import Any

import pytest
from conftest import in_loop
from relay import listening, relay

import coxswain
from coxswain import Client, _blocking, _blocks, _cleanup, _entries, _runner, aio, testing

SEED = 1
FAULT_DURATION = 0.2
FAULTS = ["cut", "403", "404", "503", "denial"]
RECIPES: dict[str, Callable[[Any, str, float | None], Any]] = {
    "lock": lambda c, path, timeout: c.lock(path, timeout=timeout),
    "read": lambda c, path, timeout: c.lock(path, shared=True, timeout=timeout),
    "campaign": lambda c, path, timeout: c.campaign(path, timeout=timeout),
    "semaphore": lambda c, path, timeout: c.semaphore(path, 1, timeout=timeout),
    "take": lambda c, path, timeout: c.take(path, timeout=timeout),
}
paths = (f"/case{n}" for n in count())


@pytest.fixture(scope="module")
def server() -> Iterator[str]:
    with testing.server() as address:
        yield address


def request(server: str, method: str, target: str, body: object = None) -> Any:
    connection = HTTPConnection(server)
    try:
        connection.request(method, target, None if body is None else json.dumps(body))
        return json.loads(connection.getresponse().read() or "null")
    finally:
        connection.close()


async def subtree(admin: aio.Client, path: str) -> list[coxswain.Node]:
    with suppress(coxswain.NoNode):
        return list(await admin.tree(path))
    return []


async def ephemerals(admin: aio.Client, path: str) -> list[str]:
    return [node.path for node in await subtree(admin, path) if node.stat.kind == "ephemeral"]


async def occupy(admin: aio.Client, recipe: str, path: str) -> Any:
    """Return a hold that makes recipe wait."""
    if recipe == "take":
        await admin.enqueue(path, "job")
    return await RECIPES["lock" if recipe == "read" else recipe](admin, path, None).acquire()


@dataclass
class Case:
    """Fails one request to the recipe at path, and those that follow it for a moment."""

    server: str
    admin: aio.Client
    path: str
    fault: str
    index: int  # of the first request that fails
    delivered: bool  # that request reaches the server, and only its response is lost
    beginning: asyncio.Lock = field(default_factory=asyncio.Lock)
    ending: asyncio.Task[None] | None = None

    async def begin(self) -> None:
        nodes = [node.path for node in await subtree(self.admin, self.path)] if self.fault == "denial" else []
        await self._set_acls(nodes, ["world:anyone:a"])

        async def end() -> None:
            await asyncio.sleep(FAULT_DURATION)
            await self._set_acls(nodes, [])

        self.ending = asyncio.create_task(end())

    async def _set_acls(self, nodes: list[str], acl: list[str]) -> None:
        for node in nodes:
            result = await asyncio.to_thread(request, self.server, "PUT", "/v1/acl" + node, {"acl": acl})
            assert (result or {}).get("code") in (None, "NoNode")

    async def serve(self, near: asyncio.StreamReader, reply: asyncio.StreamWriter) -> None:
        """Handle one request on each connection."""
        head = await near.readuntil(b"\r\n\r\n")
        if head.startswith(b"PRI"):
            return
        length = head.lower().partition(b"content-length: ")[2].partition(b"\r")[0]
        message = head[:-2] + b"Connection: close\r\n\r\n" + await near.readexactly(int(length or 0))
        counts = self.path[1:].encode() in message
        first = counts and self.index == 0
        self.index -= counts
        if first:
            async with self.beginning:
                if self.delivered:
                    with suppress(TimeoutError):
                        await asyncio.wait_for(self._forward(message), 0.05)
                await self.begin()
        failing = self.ending and not self.ending.done()
        if failing and self.fault.isdigit():
            reply.write(f"HTTP/1.1 {self.fault} \r\nConnection: close\r\nContent-Length: 0\r\n\r\n".encode())
        elif not (failing and self.fault == "cut") and not (first and self.delivered):
            reply.write(await self._forward(message))

    async def _forward(self, message: bytes) -> bytes:
        far, send = await asyncio.open_connection(*self.server.split(":"))
        try:
            send.write(message)
            return await far.read()
        finally:
            send.close()

    @asynccontextmanager
    async def proxy(self) -> AsyncIterator[str]:
        async def accept(near: asyncio.StreamReader, reply: asyncio.StreamWriter) -> None:
            try:
                with suppress(OSError, asyncio.IncompleteReadError, asyncio.CancelledError):
                    await self.serve(near, reply)
            finally:
                reply.close()

        async with listening(accept) as address:
            yield address


async def run_case(case: Case, recipe: str, blocking: bool, gives_up: bool) -> None:
    def use_blocking(lock: Any) -> None:
        with lock:
            pass

    async def use() -> None:
        lock = RECIPES[recipe](client, case.path, 0.1 if gives_up else 20)
        # Only a denial may fail a patient call. Anything else is an outage.
        denials = [coxswain.NoAuth, coxswain.HoldLost] if case.fault == "denial" else []
        with suppress(*denials, *([coxswain.WaitTimeout, coxswain.Unavailable] if gives_up else [])):
            if blocking:
                await asyncio.to_thread(use_blocking, lock)
            else:
                async with lock:
                    pass

    async def call(method: Any, *args: Any, **options: Any) -> Any:
        return await (asyncio.to_thread(method, *args, **options) if blocking else method(*args, **options))

    blocker = await occupy(case.admin, recipe, case.path)
    async with case.proxy() as address:
        client: Any = (Client if blocking else aio.Client)(address, ttl=60)
        try:
            witness = await call(client.create, "/witness-", ephemeral=True, sequential=True)
            using = asyncio.create_task(use())
            await asyncio.wait([using], timeout=None if gives_up else 0.1)
            with suppress(coxswain.HoldLost):
                await blocker.release()
            await using
            case.index = -1
            async with case.beginning:  # the call may have given up before the fault has begun
                if case.ending:
                    await case.ending
            async with asyncio.timeout(20):
                while await ephemerals(case.admin, case.path):  # noqa: ASYNC110
                    await asyncio.sleep(0.05)
            assert await case.admin.exists(witness), "the session was given up"
        except BaseException as e:
            e.add_note(f"{recipe=} {gives_up=} {case}")
            raise
        finally:
            await call(client.close)


@pytest.mark.parametrize("recipe", RECIPES)
@pytest.mark.parametrize("blocking", [False, True], ids=["asyncio", "blocking"])
@in_loop
async def test_failed_requests_leave_no_node(server: str, recipe: str, blocking: bool) -> None:
    choose = random.Random(f"{SEED} {recipe} {blocking}").random
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(64))
    async with aio.Client(server) as admin, asyncio.TaskGroup() as cases:
        for fault, index, delivered in product(FAULTS, range(3), [False, True]):
            case = Case(server, admin, next(paths), fault, index, delivered)
            cases.create_task(run_case(case, recipe, blocking, gives_up=choose() < 0.5))


async def delete_waiter(admin: aio.Client, path: str, holder: str) -> None:
    while not (waiters := [node for node in await ephemerals(admin, path) if node != holder]):  # noqa: ASYNC110
        await asyncio.sleep(0.01)
    await admin.delete(waiters[0])


@pytest.mark.parametrize("recipe", RECIPES)
@in_loop
async def test_deleted_waiter_gets_an_error(server: str, recipe: str) -> None:
    path = next(paths)
    async with aio.Client(server) as admin, aio.Client(server) as client:
        blocker = await occupy(admin, recipe, path)
        waiting = asyncio.create_task(RECIPES[recipe](client, path, None).acquire())
        await delete_waiter(admin, path, blocker.node)
        with pytest.raises(coxswain.HoldLost, match="waiter's node was deleted"):
            await waiting


@pytest.mark.parametrize("blocking", [False, True])
@in_loop
async def test_lead_outlasts_its_deleted_node(server: str, blocking: bool) -> None:
    path = next(paths)

    async def work(_: aio.Hold) -> str:
        return "led"

    def lead_blocking() -> str:
        with coxswain.Client(server) as client:
            return client.lead(path, lambda _: "led")

    async with aio.Client(server) as admin, aio.Client(server) as client:
        async with admin.campaign(path) as leader:
            standby = asyncio.create_task(
                asyncio.to_thread(lead_blocking) if blocking else client.lead(path, work)
            )
            await delete_waiter(admin, path, leader.node)
        assert await standby == "led"


@in_loop
async def test_worker_outlasts_its_deleted_node(server: str) -> None:
    path, handled = next(paths), asyncio.Event()

    async def handle(_: aio.Item) -> None:
        handled.set()

    async with aio.Client(server) as admin, aio.Client(server) as client:
        worker = asyncio.create_task(client.consume(path, handle))
        await delete_waiter(admin, path, "")
        await admin.enqueue(path, "job")
        await handled.wait()
        assert worker.cancel()
        await asyncio.wait([worker])


@in_loop
async def test_cancelled_acquire_is_never_sent(server: str) -> None:
    async def gate(data: bytes) -> bool:
        messages.append(data)
        return True

    messages: list[bytes] = []
    async with relay(server, gate) as address, aio.Client(address) as client:
        await client.create("/witness-", ephemeral=True, sequential=True)
        link = client._transport._current_link()
        waiting = asyncio.create_task(client.lock("unsent").acquire())
        while not link._connecting:  # noqa: ASYNC110 - a wait needs a connection of its own
            await asyncio.sleep(0)
        waiting.cancel()
        await asyncio.wait([waiting])
    assert not any(b"unsent" in message for message in messages)


def test_interrupted_write_is_never_sent(server: str) -> None:
    def interrupt(*_: object) -> None:
        raise TimeoutError

    resume, before = threading.Event(), signal.signal(signal.SIGALRM, interrupt)
    with Client(server) as client:
        client._runner.run(client._inner.put("/unsent", "old"))  # leaves an idle connection in the loop
        client._runner._loop.call_soon_threadsafe(resume.wait)
        try:
            signal.setitimer(signal.ITIMER_REAL, 0.05)
            with pytest.raises(TimeoutError):
                client._runner.run(client._inner.put("/unsent", "late"))
        finally:
            signal.signal(signal.SIGALRM, before)
            resume.set()
        client._runner.run(client._inner.put("/other", ""))
        assert client.get("/unsent").text == "old"


def test_signal_in_a_with_statement_leaves_no_hold(server: str) -> None:
    """Raises at each call that entering and leaving a block makes, as a signal handler may."""
    files = {module.__file__ for module in (_blocking, _blocks, _entries)}
    calls_left = 0

    def trace(frame: FrameType, _event: str, _argument: object) -> None:
        nonlocal calls_left
        # Nothing can catch an exception that is raised before the first statement of __exit__.
        if frame.f_code.co_filename in files and frame.f_code.co_qualname != "_BlockExit.__call__":
            calls_left -= 1
            if calls_left == 0:
                raise KeyboardInterrupt

    with Client(server) as client:
        for nth in count(1):
            calls_left, lock = nth, client.lock("interrupted", timeout=20)
            with suppress(KeyboardInterrupt):
                sys.settrace(trace)
                try:
                    with lock:
                        pass
                finally:
                    sys.settrace(None)
            assert not lock.locked()
            with lock:
                pass
            if calls_left > 0:
                break


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")  # the signal arrives before its start
@pytest.mark.parametrize("kind", ["lock", "reentrant", "registration"])
def test_two_signals_leave_nothing_held(server: str, monkeypatch: pytest.MonkeyPatch, kind: str) -> None:
    """Like the test above, but a second exception follows at each of the next few calls."""
    files = {module.__file__ for module in (_blocking, _blocks, _cleanup, _entries, _runner)}
    calls = first = second = 0

    def trace(frame: FrameType, event: str, _argument: object) -> None:
        nonlocal calls
        code = frame.f_code
        if event == "call" and code.co_filename in files and code.co_qualname != "_BlockExit.__call__":
            calls += 1
            if calls in (first, second):
                raise KeyboardInterrupt

    def interrupt(path: str) -> None:
        block: Any = client.lock(path, reentrant=kind == "reentrant")
        if kind == "registration":
            block = client.register(path.rpartition("/")[2], "a:1")
        with suppress(KeyboardInterrupt):
            sys.settrace(trace)  # an exception turns a tracer off, so each signal has its own
            sys.setprofile(lambda frame, event, _: trace(frame, event, None) if calls >= first else None)
            try:
                with block:
                    pass
            finally:
                sys.settrace(None)
                sys.setprofile(None)

    monkeypatch.setattr("coxswain._session.CHECK_INTERVAL", 0.01)
    with Client(server) as client:
        client.create(f"/session-of-{kind}", ephemeral=True)
        for first in count(1):
            for gap in range(1, 5):
                calls, second = 0, first + gap
                interrupt(f"/services/twice-{kind}-{first}-{gap}")
            if calls < first:
                break
        deadline = time.monotonic() + 30
        while left := [n.path for n in client.tree("/") if "/twice-" in n.path and n.path.count("/") > 2]:
            assert time.monotonic() < deadline, left
    gc.collect()
