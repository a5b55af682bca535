"""The blocking client, which runs the asyncio client in a background thread."""

import asyncio
import concurrent.futures
import functools
import os
import threading
from collections.abc import AsyncGenerator, Callable, Coroutine, Generator, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from typing import Any, Concatenate, Generic, ParamSpec, Self, TypeVar, Unpack

from . import aio
from ._contender import Contender
from ._errors import Closed, Error
from ._session import Grant
from ._settings import Options
from ._transport import log
from ._values import Data, _Payload

A = TypeVar("A")
H = TypeVar("H", bound=aio.Hold)
P = ParamSpec("P")
T = TypeVar("T")


class _Runner:
    """An event loop in a thread of its own, which renews the session whatever the callers do."""

    def __init__(self) -> None:
        self._loop, self._pid = asyncio.new_event_loop(), os.getpid()
        self._submitting = threading.Lock()
        self._stopped = False
        self._thread = threading.Thread(target=self._loop.run_forever, name="coxswain", daemon=True)
        self._thread.start()

    def run(self, work: Coroutine[Any, Any, T]) -> T:
        if os.getpid() != self._pid:
            work.close()
            raise Closed("a client cannot be used after a fork; create it in the child process")
        with self._submitting:
            if self._stopped:
                work.close()
                raise Closed("the client is closed")
            future = asyncio.run_coroutine_threadsafe(work, self._loop)
        try:
            return future.result()
        except concurrent.futures.CancelledError:
            raise Closed("the client is closed") from None
        finally:
            future.cancel()  # after a KeyboardInterrupt

    def stop(self) -> None:
        async def drain() -> None:
            others = asyncio.all_tasks() - {asyncio.current_task()}
            if others:  # so that an interrupted write can report its unknown outcome
                await asyncio.wait(others, timeout=1)
            for task in others:
                task.cancel()
            await asyncio.gather(*others, return_exceptions=True)
            await self._loop.shutdown_asyncgens()

        with self._submitting:
            if self._stopped:
                return
            self._stopped = True
        asyncio.run_coroutine_threadsafe(drain(), self._loop).result()
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()


class _Wrapper(Generic[A]):
    def __init__(self, runner: _Runner, inner: A) -> None:
        self._runner, self._inner = runner, inner


def _blocking(
    method: Callable[Concatenate[Any, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[Any, P], T]:
    @functools.wraps(method)
    def call(self: _Wrapper[Any], /, *args: P.args, **kwargs: P.kwargs) -> T:
        return self._runner.run(method(self._inner, *args, **kwargs))

    return call


def _iterating(
    method: Callable[Concatenate[Any, P], AsyncGenerator[T, None]],
) -> Callable[Concatenate[Any, P], Generator[T, None, None]]:
    @functools.wraps(method)
    def iterate(self: _Wrapper[Any], /, *args: P.args, **kwargs: P.kwargs) -> Generator[T, None, None]:
        values = method(self._inner, *args, **kwargs)
        while True:  # a watch never ends, and the loop closes one that is dropped
            yield self._runner.run(_next(values))

    return iterate


async def _next(values: AsyncGenerator[T, None]) -> T:
    return await anext(values)


def _completed(result: T) -> T:
    """Reject the result of an async callback, whose work would run after the hold has ended."""
    if asyncio.iscoroutine(result):
        result.close()
        raise TypeError("an async callback needs coxswain.aio.Client")
    return result


class Hold(_Wrapper[aio.Hold]):
    """A lock, leadership, permits or queue item that this client holds.

    A thread cannot be cancelled, so call check or sleep regularly. A paused process can act on an
    old check, so write with commit, and pass the fence to other systems.
    """

    @property
    def fence(self) -> int:
        """Exceeds the fence of every earlier holder."""
        return self._inner.fence

    @property
    def node(self) -> str:
        """The ephemeral node that represents the hold. Its czxid is the fence."""
        return self._inner.node

    @property
    def valid(self) -> bool:
        """Whether the hold is certain. It reads the clock, and never becomes true again."""
        return self._inner.valid

    def check(self) -> None:
        """Raise HoldLost unless the hold is valid."""
        self._inner.check()

    sleep = _blocking(aio.Hold.sleep)
    commit = _blocking(aio.Hold.commit)


class Item(Hold, _Payload):
    """A claimed queue item. Unless it is acknowledged, it returns to the queue."""

    def __init__(self, runner: _Runner, inner: aio.Item) -> None:
        super().__init__(runner, inner)
        self.path, self.data = inner.path, inner.data
        self.attempt = inner.attempt
        """Counts deliveries, from 1. An earlier one may have been partly processed."""
        self._item = inner

    @property
    def acknowledged(self) -> bool:
        return self._item.acknowledged

    ack = _blocking(aio.Item.ack)


class Registration(_Wrapper[aio.Registration]):
    """A registered service instance."""

    report = _blocking(aio.Registration.report)


class Client(_Wrapper[aio.Client]):
    """A connection to a cluster, safe for use by several threads. See coxswain.aio.Client."""

    def __init__(self, servers: str | Sequence[str] | None = None, **options: Unpack[Options]) -> None:
        inner = aio.Client(servers, **options)
        super().__init__(_Runner(), inner)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """End the session, which releases everything that it holds. Waiting calls raise Closed."""
        with suppress(Closed):
            self._runner.run(self._inner.close())
            self._runner.stop()

    get = _blocking(aio.Client.get)
    exists = _blocking(aio.Client.exists)
    children = _blocking(aio.Client.children)
    tree = _blocking(aio.Client.tree)
    put = _blocking(aio.Client.put)
    create = _blocking(aio.Client.create)
    delete = _blocking(aio.Client.delete)
    incr = _blocking(aio.Client.incr)
    transaction = _blocking(aio.Client.transaction)
    leader = _blocking(aio.Client.leader)
    enqueue = _blocking(aio.Client.enqueue)
    queue_length = _blocking(aio.Client.queue_length)
    instances = _blocking(aio.Client.instances)
    get_config = _blocking(aio.Client.get_config)
    set_config = _blocking(aio.Client.set_config)
    watch = _iterating(aio.Client.watch)
    watch_leader = _iterating(aio.Client.watch_leader)
    watch_instances = _iterating(aio.Client.watch_instances)
    watch_config = _iterating(aio.Client.watch_config)

    def lock(
        self,
        name: str,
        *,
        timeout: float | None = None,
        shared: bool = False,
        label: Data = b"",
        compatible: aio.Library | None = None,
    ) -> AbstractContextManager[Hold]:
        """Hold a lock during a with block, as a reader if shared is set.

        Locks are granted in request order and are not reentrant. WaitTimeout is raised after timeout
        seconds, and HoldLost at the end of the block if the hold was lost. compatible names a
        ZooKeeper library whose clients use the same lock.
        """
        return self._holding(self._inner._lock(name, timeout, shared, label, compatible), aio.Hold, Hold)

    def semaphore(
        self, name: str, permits: int | None = None, *, take: int = 1, timeout: float | None = None
    ) -> AbstractContextManager[Hold]:
        """Like lock, for take of a semaphore's permits. The first user stores their number."""
        return self._holding(self._inner._semaphore(name, permits, take, timeout), aio.Hold, Hold)

    def campaign(
        self,
        name: str,
        value: Data = b"",
        *,
        timeout: float | None = None,
        compatible: aio.Library | None = None,
    ) -> AbstractContextManager[Hold]:
        """Like lock, for one term of an election. Observers see value."""
        return self._holding(self._inner._campaign(name, value, timeout, compatible), aio.Hold, Hold)

    def take(self, queue: str, *, timeout: float | None = None) -> AbstractContextManager[Item]:
        """Like lock, for a queue's next item. It returns to the queue unless the block calls ack."""
        return self._holding(self._inner._take(queue, timeout), aio.Item, Item)

    def lead(self, name: str, work: Callable[[Hold], T], value: Data = b"") -> T:
        """Run work as the leader and return its result. After a loss, campaign again."""
        while True:
            hold = None
            try:
                with self.campaign(name, value) as hold:
                    return _completed(work(hold))
            except Error as e:
                if not (hold and hold._inner._explains(e)):
                    raise
                log.warning("campaigning again: %s", e)

    def consume(self, queue: str, handle: Callable[[Item], object]) -> None:
        """Handle items one at a time, forever, acknowledging each unless handle has.

        If an item is lost, the next one is taken. If handle raises, the item returns to the queue and
        the exception propagates.
        """
        while True:
            item = None
            try:
                with self.take(queue) as item:
                    _completed(handle(item))
                    if not item.acknowledged:
                        item.ack()
            except Error as e:
                if not (item and item._inner._explains(e)):
                    raise
                log.warning("skipping an item: %s", e)

    @contextmanager
    def register(
        self,
        service: str,
        address: str,
        *,
        id: str | None = None,
        tags: Sequence[str] = (),
        metadata: Mapping[str, str] | None = None,
    ) -> Iterator[Registration]:
        """Keep an instance at HOST:PORT registered during a with block, across sessions.

        Without an id the address is the ID, and replaces an earlier process's instance.
        """
        registration = self._inner._registration(service, address, id, tags, metadata)
        try:
            self._runner.run(registration._start())
            yield Registration(self._runner, registration)
        finally:
            with suppress(Closed):
                self._runner.run(registration._stop())

    @contextmanager
    def _holding(
        self, contender: Contender, kind: Callable[[Contender, Grant], H], wrap: Callable[[_Runner, H], T]
    ) -> Iterator[T]:
        try:
            hold = kind(contender, self._runner.run(contender.acquire()))
            yield wrap(self._runner, hold)
            hold._finish()
        finally:
            with suppress(Closed):
                self._runner.run(contender.release())
