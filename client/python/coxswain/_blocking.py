"""The blocking client, which runs the asyncio client in a background thread."""

import asyncio
import atexit
import functools
import inspect
import math
import os
import threading
import warnings
import weakref
from collections.abc import Callable, Coroutine, Generator, Mapping, Sequence
from contextlib import ContextDecorator, suppress
from types import MethodType, TracebackType
from typing import TYPE_CHECKING, Any, Concatenate, Self, Unpack, overload

from . import aio
from ._blocks import Block, adopt_block, block_exit
from ._cleanup import Cleanup
from ._contender import Contender
from ._entries import Caller, Entry
from ._errors import Closed, WaitTimeout
from ._leading import terms
from ._owners import bind_caller
from ._policy import WorkerOptions
from ._registration import Registering
from ._runner import Runner
from ._runtime import uses_gevent
from ._settings import Options
from ._slots import check_handler, run_threads
from ._state import State
from ._values import Claim, Data, Node, _Payload
from ._worker import Worker
from ._writes import enter_block, leave_block

_open_clients: dict[aio.Client, dict[int, Runner]] = {}  # with their runners, by process


class _Wrapper[A]:
    def __init__(self, client: Client, inner: A) -> None:
        self._client = client  # which is closed once nothing refers to it
        self._runner, self._inner = client._runner, inner


def _blocking[**P, T](
    method: Callable[Concatenate[Any, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[Any, P], T]:
    @functools.wraps(method)
    def call(self: _Wrapper[Any], /, *args: P.args, **kwargs: P.kwargs) -> T:
        return self._runner.run(method(self._inner, *args, **kwargs))

    return call


def _simple[**P, T](
    method: Callable[Concatenate[Any, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[Any, P], T]:
    """Like _blocking, for a method that may run in the calling thread. See the module _direct."""

    @functools.wraps(method)
    def call(self: _Wrapper[Any], /, *args: P.args, **kwargs: P.kwargs) -> T:
        return self._runner.run_here(method(self._inner, *args, **kwargs))

    return call


class Watch[T](_Wrapper[aio.Watch[T]], Generator[T]):
    """An endless iterator. Interrupting a wait for its next value loses nothing, and an error repeats."""

    def next_within(self, seconds: float | None) -> T:
        """Return the next value, or raise WaitTimeout after seconds."""
        try:
            with self._inner._taking():
                return self._runner.run(self._inner._peek(seconds))
        except StopAsyncIteration:
            raise StopIteration from None

    def close(self) -> None:
        with suppress(Closed):
            self._runner.run(self._inner.aclose())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def send(self, value: None, /) -> T:
        return self.next_within(None)

    def throw(self, error: Any, value: object = None, traceback: TracebackType | None = None, /) -> T:
        self.close()
        raise error


def _iterating[**P, T](
    method: Callable[Concatenate[Any, P], aio.Watch[T]],
) -> Callable[Concatenate[Any, P], Watch[T]]:
    @functools.wraps(method)
    def watch(self: Client, /, *args: P.args, **kwargs: P.kwargs) -> Watch[T]:
        return Watch(self, method(self._inner, *args, **kwargs))

    return watch


class Cache:
    """A subtree that a watch keeps current. See coxswain.aio.Cache.

    Reads never block, except that the first one in a forked child loads the subtree again.
    """

    def __init__(self, client: Client, path: str, skip_unreadable: bool = False) -> None:
        self._client, self._path, self._skip_unreadable = client, path, skip_unreadable
        self._closed = False
        self._by_process: dict[int, aio.Cache] = {}
        client._runner.run(self._load())

    @property
    def _inner(self) -> aio.Cache:
        return self._by_process.get(os.getpid()) or self._client._runner.run(self._load())

    async def _load(self) -> aio.Cache:
        if self._closed:
            raise Closed("the cache is closed")
        loaded = await self._client._inner.cache(self._path, skip_unreadable=self._skip_unreadable)
        chosen = self._by_process.setdefault(os.getpid(), loaded)
        if chosen is not loaded or self._closed:  # another thread was faster
            await loaded.close()
        return chosen

    @property
    def zxid(self) -> int:
        """The cache contains every change up to this transaction."""
        return self._inner.zxid

    def get(self, path: str) -> Node | None:
        return self._inner.get(path)

    def children(self, path: str) -> list[str]:
        return self._inner.children(path)

    def nodes(self) -> dict[str, Node]:
        """Return all nodes by path, as of one transaction."""
        return self._inner.nodes()

    def close(self) -> None:
        self._closed = True
        with suppress(Closed):
            self._client._runner.run(self._inner.close())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def _completed[T](result: T) -> T:
    """Reject the result of an async callback, whose work would run after the hold has ended."""
    if asyncio.iscoroutine(result):
        result.close()
        raise TypeError("an async callback needs coxswain.aio.Client")
    return result


def _check_stop(stop: object) -> None:
    if stop is not None and (not hasattr(stop, "is_set") or isinstance(stop, asyncio.Event)):
        raise TypeError(f"stop must be a threading.Event, not {stop!r}")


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
        """Raise HoldLost unless the hold is valid, or Closed in a forked child."""
        self._inner.check()

    def release(self) -> None:
        """Like the lock's release, for exactly this hold, from any thread."""
        _exit(self._runner, self._inner, self._inner._remove_entry(self._inner), None)

    sleep = _blocking(aio.Hold.sleep)
    commit = _simple(aio.Hold.commit)


def _exit(runner: Runner, hold: aio.Hold, last: bool, error: BaseException | None) -> None:
    hold._grant.valid()  # notices a lapse
    if last:
        with suppress(Closed):
            runner.clean_up_here(hold._contender.release)
    hold._conclude(error)


class Item(Hold, _Payload):
    """A claimed job. Unless it is acknowledged, it returns to the queue."""

    def __init__(self, client: Client, inner: aio.Item) -> None:
        super().__init__(client, inner)
        self.path, self.data = inner.path, inner.data
        self.id = inner.id
        """What enqueue returned. Unlike path, it never changes, so it can serve as an idempotency key."""
        self.attempt = inner.attempt
        """Counts deliveries, from 1. An earlier one may have been partly processed."""
        self.origin = inner.origin
        """The path of the queue to which the job was added."""
        self.errors = inner.errors
        """The errors of the last five failed attempts, oldest first."""
        self.due = inner.due
        """The time for which a schedule added the job, if one did."""
        self._item = inner

    @property
    def acknowledged(self) -> bool:
        return self._item.acknowledged

    ack = _blocking(aio.Item.ack)
    finish = _blocking(aio.Item.finish)
    progress = _blocking(aio.Item.progress)
    retry = _blocking(aio.Item.retry)
    postpone = _blocking(aio.Item.postpone)
    fail = _blocking(aio.Item.fail)


class RateLimiter(_Wrapper[aio.RateLimiter]):
    """A token bucket that all clients share. It needs no session."""

    def __init__(self, client: Client, inner: aio.RateLimiter) -> None:
        self._client, self._inner = client, inner

    @property
    def _runner(self) -> Runner:  # type: ignore[override]
        return self._client._runner  # unlike a hold, it keeps working in a forked child

    allow = _simple(aio.RateLimiter.allow)
    attempt = _simple(aio.RateLimiter.attempt)
    wait = _blocking(aio.RateLimiter.wait)
    set_limit = _simple(aio.RateLimiter.set_limit)


class Registration(_Wrapper[aio.Registration]):
    """A registered service instance."""

    report = _blocking(aio.Registration.report)
    update = _blocking(aio.Registration.update)


def _hand_over(cleanup: Cleanup, block: Block | None) -> None:
    """Leave the cleanup of a successful __enter__ to its block, if it has one."""
    if block:
        block.cleanup = cleanup
    else:
        cleanup.discard()


def _discard_cleanup(block: Block | None) -> None:
    if block and block.cleanup:
        block.cleanup.discard()


class _Decorator(ContextDecorator):
    def __call__[F: Callable[..., Any]](self, func: F) -> F:
        deferring = inspect.iscoroutinefunction, inspect.isgeneratorfunction, inspect.isasyncgenfunction
        if any(test(func) for test in deferring):
            raise TypeError(
                "cannot decorate an async or generator function; "
                "use a with block inside it, or coxswain.aio.Client"
            )
        return super().__call__(func)


class _Registering(_Decorator):
    def __init__(self, client: Client, inner: Registering) -> None:
        self._client, self._inner = client, inner

    def __call__[F: Callable[..., Any]](self, func: F) -> F:
        self._inner._unused.message = None
        return super().__call__(func)

    def __enter__(self) -> Registration:
        block, caller, entries = adopt_block(self), Caller(), self._inner._entries
        with entries.attempt(caller):
            registration = self._inner._new()
        pending = registration._sessions.transport.cleanups
        cleanup = Cleanup(self._client._runner, pending, lambda: entries.discard(caller), registration._stop)
        try:
            cleanup.register()
            with entries.attempt(caller):
                self._client._runner.run(registration._start())
            entries.add(Entry(caller, registration, True, block))
            wrapped = Registration(self._client, registration)
            _hand_over(cleanup, block)
            return wrapped
        except BaseException:
            cleanup.due = True
            cleanup.finish()
            raise

    def _end_block(self, block: Block, _error: BaseException | None) -> None:
        entry = self._inner._entries.end_block(block)
        with suppress(Closed):
            self._client._runner.clean_up(entry.value._stop())
        _discard_cleanup(entry.block)

    __exit__ = block_exit(_end_block)


class Lock[H: Hold](_Decorator):
    """A lock, semaphore, election or queue, for a with block or for acquire and release.

    It can be reused and shared by threads. Each acquisition waits for its own turn.
    """

    def __init__(self, client: Client, inner: aio.Lock[Any], wrap: Callable[[Client, Any], H]) -> None:
        self._client, self._inner, self._wrap = client, inner, wrap

    if not TYPE_CHECKING:  # a type checker would accept any attribute

        def __getattribute__(self, name):  # unlike a descriptor, it does not confuse mock's autospec
            value = super().__getattribute__(name)
            if name in ("acquire", "release") and isinstance(value, MethodType):
                return bind_caller(value)
            return value

    def acquire(self, blocking: bool = True, timeout: float | None = None) -> H | None:
        """Wait for the hold, and raise WaitTimeout after timeout seconds, by default the lock's.

        If blocking is false, return None instead of waiting.
        """
        try:
            return self._enter(self._inner._limit(blocking, timeout), in_block=False)
        except WaitTimeout:
            if blocking:
                raise
            return None

    def release(self) -> None:
        """End the caller's hold from acquire, or else the only one. Raise HoldLost if it is lost.

        Raise RuntimeError if that leaves a choice of holds, or if the caller's own acquire failed.
        """
        entries = self._inner._entries
        hold = entries.remove_first(entries.releasable()).value
        _exit(self._client._runner, hold, self._inner._is_unused(hold), None)

    def locked(self) -> bool:
        """Report whether this object has a valid hold. To ask about all clients, call contenders."""
        return self._inner.locked()

    def _is_owned(self) -> bool:
        """Keep threading.Condition from probing with an acquire, whose failure would block release."""
        return not self._inner._reentrant and bool(self._inner._entries.values())

    def contenders(self) -> list[Claim]:
        """List the holders and then the waiters, of all clients."""
        return self._client._runner.run(self._inner.contenders())

    def __enter__(self) -> H:
        return self._enter(self._inner._timeout, in_block=True, block=adopt_block(self))

    def _end_block(self, block: Block, error: BaseException | None) -> None:
        entry = self._inner._entries.end_block(block)
        hold = entry.value
        leave_block(hold._grant)
        _exit(self._client._runner, hold, self._inner._is_unused(hold), error)
        _discard_cleanup(entry.block)

    __exit__ = block_exit(_end_block)

    def _enter(self, timeout: float | None, in_block: bool, block: Block | None = None) -> H:
        """Acquire. A signal handler can raise between any two statements, so one try covers them all."""

        async def undo() -> None:
            if hold is None:
                await contender.abort()
            elif self._inner._is_unused(hold):
                await hold._contender.release()

        caller, contender, hold = Caller(), self._inner._contender(), None
        pending = contender.sessions.transport.cleanups
        cleanup = Cleanup(self._client._runner, pending, lambda: self._inner._entries.discard(caller), undo)
        try:
            cleanup.register()
            with self._inner._entries.attempt(caller):
                hold = self._inner._reenter(caller, blocks_thread=True)
                hold = hold or self._wait(caller, contender, timeout)
            self._inner._add(Entry(caller, hold, in_block, block))
            if in_block:
                enter_block(hold._grant)
            wrapped = self._wrap(self._client, hold)
            _hand_over(cleanup, block)
            return wrapped
        except BaseException:
            cleanup.due = True
            cleanup.finish()
            raise

    def _wait(self, caller: Caller, contender: Contender, timeout: float | None) -> Any:
        runner = self._client._runner
        if self._inner._reentrant and timeout in (None, math.inf):
            for hold in self._inner._entries.blocked_by(caller):
                if hold.valid and contender.query["shared"]:
                    with suppress(WaitTimeout):
                        return self._wait(caller, contender, 0)
                    runner.run(contender.release())
                    return hold  # the writer ahead waits for it
                if hold.valid:
                    raise RuntimeError(
                        f"deadlock: {hold.node} was acquired on this thread, which cannot release it while "
                        "it waits; pass the hold, or use coxswain.aio.Client for independent tasks"
                    )
        return self._inner._kind(contender, runner.run_here(contender.acquire_abortably(timeout)))


class Client:
    """A connection to a cluster, safe for use by several threads or greenlets. See coxswain.aio.Client."""

    def __init__(self, servers: str | Sequence[str] | None = None, **options: Unpack[Options]) -> None:
        self._inner = aio.Client(servers, **options)
        self._runners: dict[int, Runner] = {}  # by process
        self._start_runner()
        _open_clients[self._inner] = self._runners
        weakref.finalize(self, _close_dropped, self._inner).atexit = False

    @property
    def _runner(self) -> Runner:
        return self._runners.get(os.getpid()) or self._start_runner()

    def _start_runner(self) -> Runner:
        runner = Runner()
        chosen = self._runners.setdefault(os.getpid(), runner)  # several threads may race after a fork
        if chosen is runner:
            runner.start()
        else:
            runner.discard()
        return chosen

    @property
    def state(self) -> State:
        """One of connecting, connected, suspended (holds remain valid), lost (they do not) and closed."""
        return self._inner.state

    def add_listener(self, listener: Callable[[State], object]) -> Callable[[], None]:
        """Call listener with each new state, until the returned function is called.

        It runs in the client's thread, and must neither block nor call the client.
        """
        return self._inner.add_listener(listener)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """End the session, which releases everything that it holds. Waiting calls raise Closed."""
        _open_clients.pop(self._inner, None)
        with suppress(Closed):
            self._runner.run(self._inner.close())
            self._runner.stop()

    get = _simple(aio.Client.get)
    exists = _simple(aio.Client.exists)
    children = _simple(aio.Client.children)
    tree = _simple(aio.Client.tree)
    put = _simple(aio.Client.put)
    create = _simple(aio.Client.create)
    delete = _simple(aio.Client.delete)
    delete_all = _simple(aio.Client.delete_all)
    incr = _simple(aio.Client.incr)
    transaction = _simple(aio.Client.transaction)
    contenders = _blocking(aio.Client.contenders)
    leader = _simple(aio.Client.leader)
    enqueue = _simple(aio.Client.enqueue)
    try_enqueue = _simple(aio.Client.try_enqueue)
    cancel = _simple(aio.Client.cancel)
    job = _simple(aio.Client.job)
    abort = _simple(aio.Client.abort)
    queue_length = _simple(aio.Client.queue_length)
    failed_jobs = _simple(aio.Client.failed_jobs)
    requeue = _simple(aio.Client.requeue)
    pause_queue = _simple(aio.Client.pause_queue)
    resume_queue = _simple(aio.Client.resume_queue)
    queue_paused = _simple(aio.Client.queue_paused)
    schedule = _simple(aio.Client.schedule)
    unschedule = _simple(aio.Client.unschedule)
    schedules = _simple(aio.Client.schedules)
    instances = _simple(aio.Client.instances)
    get_config = _simple(aio.Client.get_config)
    set_config = _simple(aio.Client.set_config)
    config_schema = _simple(aio.Client.config_schema)
    config_history = _simple(aio.Client.config_history)
    rollback_config = _simple(aio.Client.rollback_config)
    watch = _iterating(aio.Client.watch)
    watch_leader = _iterating(aio.Client.watch_leader)
    watch_instances = _iterating(aio.Client.watch_instances)
    watch_config = _iterating(aio.Client.watch_config)

    def cache(self, path: str, *, skip_unreadable: bool = False) -> Cache:
        """Load a subtree, which need not exist, and keep it current in memory until the cache is closed.

        An unreadable node raises NoAuth, unless skip_unreadable is set.
        """
        return Cache(self, path, skip_unreadable)

    def lock(
        self,
        name: str,
        *,
        timeout: float | None = None,
        shared: bool = False,
        label: Data = b"",
        compatible: aio.Library | None = None,
        reentrant: bool = False,
    ) -> Lock[Hold]:
        """Return a lock to hold during a with block, as a reader if shared is set.

        Locks are granted in request order. WaitTimeout is raised after timeout seconds; 0 tries without
        waiting. HoldLost is raised at the end of the block if the hold was lost. compatible names a
        ZooKeeper library whose clients use the same lock. A thread that acquires the lock twice waits
        for itself, unless reentrant is set and it uses the same object.
        """
        inner = self._inner.lock(
            name, timeout=timeout, shared=shared, label=label, compatible=compatible, reentrant=reentrant
        )
        return Lock(self, inner, Hold)

    def semaphore(
        self, name: str, permits: int | None = None, *, take: int = 1, timeout: float | None = None
    ) -> Lock[Hold]:
        """Like lock, for take of a semaphore's permits. Its users must agree on the total."""
        return Lock(self, self._inner.semaphore(name, permits, take=take, timeout=timeout), Hold)

    def campaign(
        self,
        name: str,
        value: Data = b"",
        *,
        timeout: float | None = None,
        compatible: aio.Library | None = None,
    ) -> Lock[Hold]:
        """Like lock, for one term of an election. Observers see value."""
        return Lock(self, self._inner.campaign(name, value, timeout=timeout, compatible=compatible), Hold)

    def take(self, queue: str, *, timeout: float | None = None) -> Lock[Item]:
        """Like lock, for a queue's next item. It returns to the queue unless the block calls ack."""
        return Lock(self, self._inner.take(queue, timeout=timeout), Item)

    @overload
    def lead[T](
        self,
        name: str,
        work: Callable[[Hold], T],
        value: Data = b"",
        *,
        compatible: aio.Library | None = None,
        stop: None = None,
    ) -> T: ...

    @overload
    def lead[T](
        self,
        name: str,
        work: Callable[[Hold], T],
        value: Data = b"",
        *,
        compatible: aio.Library | None = None,
        stop: threading.Event,
    ) -> T | None: ...

    def lead[T](
        self,
        name: str,
        work: Callable[[Hold], T],
        value: Data = b"",
        *,
        compatible: aio.Library | None = None,
        stop: threading.Event | None = None,
    ) -> T | None:
        """Run work as the leader and return its result. If a loss interrupts it, campaign again.

        Setting stop interrupts work as a loss does. Once work has ended, lead resigns and returns None.
        """
        _check_stop(stop)
        for term in terms(self._inner._states, stop):
            with term, Lock(self, self._inner._candidacy(name, value, compatible, stop), Hold) as hold:
                term.hold = hold._inner
                return term.finish(_completed(work(hold)))
        return None

    def consume(
        self,
        queue: str,
        handle: Callable[[Item], object],
        *,
        stop: threading.Event | None = None,
        **options: Unpack[WorkerOptions],
    ) -> None:
        """Call handle for each job, and acknowledge the job if handle returns without having ended it.

        If handle raises, or its call of ack, retry, postpone or fail has failed, the error is logged and
        stored with the job, which is retried after a delay. After max_attempts it fails instead. A lost
        job is not acknowledged.

        handle runs in the calling thread, unless stop or timeout is passed or concurrency exceeds 1.
        Once stop is set, no more jobs are taken, and consume returns when the running ones have ended. After
        stop_timeout it releases them, which uses no attempt, and returns without waiting for their
        threads. See WorkerOptions.
        """
        _check_stop(stop)
        check_handler(handle)
        if inspect.iscoroutinefunction(handle):
            raise TypeError("an async callback needs coxswain.aio.Client")
        worker = Worker(self._inner._sessions, queue, stop, options)
        run_threads(worker, lambda item: _completed(handle(Item(self, item))), stop, self._runner.run)

    def limiter(self, name: str, rate: float, burst: int) -> RateLimiter:
        """Return a rate limiter that gains rate tokens per second, and holds at most burst."""
        return RateLimiter(self, self._inner.limiter(name, rate, burst))

    def register(
        self,
        service: str,
        address: str,
        *,
        id: str | None = None,
        tags: Sequence[str] = (),
        metadata: Mapping[str, str] | None = None,
    ) -> _Registering:
        """Keep an instance at HOST:PORT registered during a with block, across sessions.

        Without an id the address is the ID, and replaces an earlier process's instance. If the instance
        is deleted, or replaced by one that then leaves, it is registered again.
        """
        return _Registering(self, self._inner.register(service, address, id=id, tags=tags, metadata=metadata))


def _close_dropped(client: aio.Client) -> None:
    """Free the thread and connections of a client that was dropped without close.

    If it still holds something, the program may rely on that, so it runs until the program exits.
    """

    async def close_if_unused() -> bool:
        if client._local_sessions.in_use:
            return False
        _open_clients.pop(client, None)
        await client.close()
        return True

    runner = _open_clients.get(client, {}).get(os.getpid())
    if runner:
        runner.stop_if(close_if_unused)
        warnings.warn("unclosed coxswain.Client", ResourceWarning, stacklevel=3)


@atexit.register
def _end_sessions() -> None:
    """Free the locks of a program that exits without closing its clients.

    If other threads or greenlets may still be using the locks, they expire instead.
    """
    others = (t for t in threading.enumerate() if t is not threading.current_thread())
    if uses_gevent() or any(not thread.name.startswith("coxswain") for thread in others):
        return
    for client, runners in _open_clients.copy().items():
        if runner := runners.get(os.getpid()):
            client._local_sessions.exiting = True  # not closed, because later exit handlers may use it
            with suppress(Closed):
                runner.run(client._local_sessions.end_current())
