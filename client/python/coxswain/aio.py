"""The asyncio client. coxswain.Client runs it in a background thread."""

import asyncio
import base64
import json
import os
import warnings
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Any, Literal, Self, Unpack, overload

from . import _queues, _watches, op
from ._cache import Cache
from ._concurrency import SMALL_BYTES_MAX
from ._configs import Config, ConfigVersion, config_of, valid_configs, version_of
from ._contender import Contender
from ._deletion import Deletion
from ._enqueuer import transaction_of
from ._errors import NoNode
from ._holds import Hold
from ._items import Item
from ._jobs import JobStatus, look_up
from ._leading import Candidate, Stop, terms
from ._limiter import RateLimiter
from ._locks import Lock, no_claims
from ._partitions import Member, Partition
from ._policy import STOP_TIMEOUT, WorkerOptions
from ._queues import Enqueued, FailedJob, Schedule, queue_resource, schedule_of, schedule_resource
from ._registration import Registering, Registration, tag_list
from ._session import Sessions
from ._settings import Options, Settings
from ._slots import check_handler, run_tasks
from ._state import State, States
from ._transport import Request, Transport, node_resource, recipe_resource, resource
from ._values import (
    Claim,
    Data,
    Event,
    Instance,
    Json,
    Leader,
    Node,
    Outcome,
    Result,
    Stat,
    claim_of,
    if_match,
    instances_of,
    leader_of,
    node_of,
    stat_of,
    to_bytes,
)
from ._watches import Watch
from ._worker import Worker
from ._writes import transact, write

__all__ = ["Cache", "Client", "Hold", "Item", "Lock", "Partition", "RateLimiter", "Registration", "Watch"]

Library = Literal["kazoo", "curator", "curator-rw", "curator-latch"]

# What a forked child has inherited. Finalizing it would disturb the parent, which shares its sockets.
_inherited: list[object] = []


def _check_stop(stop: object) -> None:
    if stop is not None and not isinstance(stop, asyncio.Event):
        raise TypeError(f"stop must be an asyncio.Event, not {stop!r}")


class Client:
    """A connection to a cluster, for use in one event loop.

    servers lists the servers' HTTP addresses. It defaults to COXSWAIN_HTTP_SERVERS, then to
    COXSWAIN_SERVERS, then to this machine. Port 7181, or none, stands for the HTTP port 7184.

    In a forked child it opens its own connections and session. The name of a lock, semaphore,
    election, queue, limiter or configuration is a path if it starts with a slash.
    """

    def __init__(self, servers: str | Sequence[str] | None = None, **options: Unpack[Options]) -> None:
        self._states = States()
        self._own = Sessions(Transport(Settings(servers, options), self._states))
        self._by_process = {os.getpid(): self._own}

    def __del__(self) -> None:
        own = getattr(self, "_own", None)  # the constructor may have failed
        if own and own.transport.abandoned:
            warnings.warn("unclosed coxswain.aio.Client", ResourceWarning, stacklevel=2, source=self)

    @property
    def _sessions(self) -> Sessions:
        self._own.transport.settings.check_isolated()
        return self._local_sessions

    @property
    def _local_sessions(self) -> Sessions:
        transport = self._own.transport
        if transport.inherited:
            _inherited.append(self._own)
            fresh = Sessions(Transport(transport.settings, self._states))
            fresh.transport.closed = transport.closed
            self._own = self._by_process.setdefault(os.getpid(), fresh)  # threads may race
            self._states.current = "closed" if transport.closed else "connecting"
        return self._own

    @property
    def _transport(self) -> Transport:
        return self._sessions.transport

    @property
    def state(self) -> State:
        """One of connecting, connected, suspended (holds remain valid), lost (they do not) and closed."""
        if self._own.transport.inherited and not self._own.transport.closed:
            return "connecting"
        return self._states.current

    def add_listener(self, listener: Callable[[State], object]) -> Callable[[], None]:
        """Call listener with each new state, until the returned function is called. It must not block."""
        return self._states.listen(listener)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """End the session, which releases everything that it holds. Waiting calls raise Closed."""
        try:
            await self._local_sessions.close()
        finally:
            await self._local_sessions.transport.close()

    # Nodes

    async def get(self, path: str, *, stale: bool = False) -> Node:
        """Read a node. A stale read needs no quorum; any other is linearizable."""
        query = {"level": "stale"} if stale else {}
        request = Request("GET", node_resource("nodes", path), query, kind="stale" if stale else "read")
        return node_of((await self._transport.call(request)).body)

    async def exists(self, path: str) -> Stat | None:
        try:
            return (await self.get(path)).stat
        except NoNode:
            return None

    async def children(self, path: str) -> list[str]:
        """List the names of a node's children in order. Unlike tree, a long list is not a snapshot."""
        pages = await _watches.pages(self._transport, node_resource("children", path), names=True)
        return [name for page in pages for name in page.get("names", ())]

    async def tree(self, path: str, *, skip_unreadable: bool = False) -> list[Node]:
        """Read a consistent snapshot of a subtree.

        An unreadable node raises NoAuth, unless skip_unreadable is set.
        """
        read = _watches.tree if skip_unreadable else _watches.readable_tree
        return list((await read(self._transport, path)).nodes)

    async def put(
        self,
        path: str,
        data: Data,
        *,
        version: int | None = None,
        parents: bool = False,
        mzxid: int | None = None,
    ) -> Stat:
        """Create a node or replace its data. With an mzxid or version, the node must exist and have it."""
        query = {"version": version, "parents": parents}
        url = node_resource("nodes", path)
        request = Request("PUT", url, query, to_bytes(data), if_match(mzxid), kind="write")
        written = await write(self._transport, request)
        return stat_of(written.body["stat"])

    async def create(
        self,
        path: str,
        data: Data = b"",
        *,
        parents: bool = False,
        sequential: bool = False,
        ephemeral: bool = False,
        ttl: float | None = None,
    ) -> str:
        """Create a node and return its path. See op.create."""
        one = op.create(path, data, parents=parents, sequential=sequential, ephemeral=ephemeral, ttl=ttl)
        return (await self._apply(one)).path

    async def delete(
        self, path: str, *, version: int | None = None, recursive: bool = False, mzxid: int | None = None
    ) -> None:
        await self._apply(op.delete(path, mzxid=mzxid, version=version, recursive=recursive))

    async def delete_all(self, path: str) -> None:
        """Delete a subtree of any size, in batches if it is too large for one transaction.

        Other clients then see a partial tree, and an error leaves the rest in place for another call.
        """
        await Deletion(self._transport, self.transaction).run(path)

    async def incr(self, path: str, by: int = 1) -> int:
        """Add to a counter, creating it if necessary, and return the sum."""
        return (await self._apply(op.incr(path, by))).sum or 0

    async def transaction(
        self, *then: op.Op, when: Sequence[op.Op] = (), otherwise: Sequence[op.Op] = ()
    ) -> Outcome:
        """Atomically apply then if all checks in when hold, and otherwise if they do not."""
        return await transact(
            self._sessions, "/v1/transactions", {"if": when, "then": then, "else": otherwise}
        )

    def watch(
        self, path: str, *, recursive: bool = False, since: int | None = None, skip_unreadable: bool = False
    ) -> Watch[Event]:
        """Yield a Snapshot of a node or subtree, which need not exist, and then every change once.

        With since, which is the position of an event, it starts with the changes after that instead.
        It resumes on any server. If the cluster no longer has the changes, another Snapshot follows.
        An unreadable descendant raises NoAuth, unless skip_unreadable is set.
        """
        return self._watch(
            lambda transport: _watches.changes(transport, path, recursive, since, skip_unreadable)
        )

    async def cache(self, path: str, *, skip_unreadable: bool = False) -> Cache:
        """Load a subtree, which need not exist, and keep it current in memory until the cache is closed.

        An unreadable node raises NoAuth, unless skip_unreadable is set.
        """
        return await Cache(self._transport, skip_unreadable)._start(path)

    # Locks, elections and partitions

    def lock(
        self,
        name: str,
        *,
        timeout: float | None = None,
        shared: bool = False,
        label: Data = b"",
        compatible: Library | None = None,
        reentrant: bool = False,
    ) -> Lock[Hold]:
        """Return a lock to hold during an async with block, as a reader if shared is set.

        Locks are granted in request order. WaitTimeout is raised after timeout seconds; 0 tries without
        waiting. If the hold is lost, the block is cancelled and HoldLost is raised. compatible names
        a ZooKeeper library whose clients use the same lock. A task that acquires the lock twice waits
        for itself, unless reentrant is set and it uses the same object.
        """
        query = {"shared": shared, "compatible": compatible}
        contender = self._contenders(recipe_resource("locks", name), query, to_bytes(label))
        return Lock(contender, Hold, timeout, lambda: self._claims("locks", name), reentrant)

    async def contenders(self, name: str) -> list[Claim]:
        """List a lock's holders and then its waiters. For a semaphore or an election, pass its path."""
        return await self._claims("locks", name)

    def semaphore(
        self, name: str, permits: int | None = None, *, take: int = 1, timeout: float | None = None
    ) -> Lock[Hold]:
        """Like lock, for take of a semaphore's permits. Its users must agree on the total."""
        query = {"permits": permits, "take": take}
        contender = self._contenders(recipe_resource("semaphores", name), query)
        return Lock(contender, Hold, timeout, lambda: self._claims("semaphores", name))

    def campaign(
        self, name: str, value: Data = b"", *, timeout: float | None = None, compatible: Library | None = None
    ) -> Lock[Hold]:
        """Like lock, for one term of an election. Observers see value."""
        url = recipe_resource("elections", name)
        contender = self._contenders(url, {"compatible": compatible}, to_bytes(value))
        return Lock(contender, Hold, timeout, lambda: self._claims("elections", name))

    @overload
    async def lead[T](
        self,
        name: str,
        work: Callable[[Hold], Awaitable[T]],
        value: Data = b"",
        *,
        compatible: Library | None = None,
        stop: None = None,
    ) -> T: ...

    @overload
    async def lead[T](
        self,
        name: str,
        work: Callable[[Hold], Awaitable[T]],
        value: Data = b"",
        *,
        compatible: Library | None = None,
        stop: asyncio.Event,
    ) -> T | None: ...

    async def lead[T](
        self,
        name: str,
        work: Callable[[Hold], Awaitable[T]],
        value: Data = b"",
        *,
        compatible: Library | None = None,
        stop: asyncio.Event | None = None,
    ) -> T | None:
        """Run work as the leader and return its result. A loss meanwhile cancels it and campaigns again.

        Setting stop also cancels work. Once work has ended, lead resigns and returns None.
        """
        _check_stop(stop)
        for term in terms(self._states, stop):
            with term:
                async with self._candidacy(name, value, compatible, stop) as hold:
                    term.hold = hold
                    return term.finish(await work(hold))
        return None

    async def leader(self, name: str) -> Leader | None:
        return leader_of(await self._read(recipe_resource("elections", name)))

    def watch_leader(self, name: str) -> Watch[Leader | None]:
        """Yield the current leader, and each new one. None means that nobody leads."""
        url = recipe_resource("elections", name)
        return self._watch(lambda transport: _watches.follow(transport, url, leader_of, {}, recovers=False))

    async def own_partitions(
        self,
        name: str,
        member: str,
        partitions: Iterable[str],
        work: Callable[[Partition], Awaitable[object]],
        *,
        stop: asyncio.Event | None = None,
        stop_timeout: float = STOP_TIMEOUT,
    ) -> None:
        """Share partitions evenly with the other members, and run work in a task for each one owned.

        Every member needs a unique name and the same partitions. work should return once its partition is
        revoked, and is cancelled stop_timeout later, or at once if the hold is lost. The next owner starts
        after it has ended. If work raises, that is logged, and it runs again after a second.

        Setting stop revokes all partitions, and the call returns once their work has ended.
        """
        _check_stop(stop)
        check_handler(work)
        await Member(self._sessions, name, member, partitions, work, stop_timeout).run(
            stop or asyncio.Event()
        )

    # Queues

    async def enqueue(
        self,
        queue: str,
        data: Data,
        *,
        priority: int | None = None,
        delay: float = 0,
        key: str | None = None,
        keep: float | None = None,
    ) -> str:
        """Add a job and return its ID, or the first job's if key makes it a duplicate. See op.enqueue."""
        return (await self.try_enqueue(queue, data, priority=priority, delay=delay, key=key, keep=keep)).id

    async def try_enqueue(
        self,
        queue: str,
        data: Data,
        *,
        priority: int | None = None,
        delay: float = 0,
        key: str | None = None,
        keep: float | None = None,
    ) -> Enqueued:
        """Like enqueue, but also report whether the job was added, which a duplicate is not."""
        data = to_bytes(data)
        # Proxies log URLs, and some decode their escaped slashes.
        if len(data) > SMALL_BYTES_MAX and key is None and "/" not in queue:
            options = op.enqueue(queue, b"", priority=priority, delay=delay, keep=keep).body["enqueue"]
            query = {name: options.get(name) for name in ("priority", "delay", "keep")}
            added = (await write(self._transport, Request("POST", queue_resource(queue), query, data))).body
        else:
            one = op.enqueue(queue, data, priority=priority, delay=delay, key=key, keep=keep)
            body = transaction_of(json.dumps(one.body).encode())
            request = Request("POST", "/v1/transactions", body=body, kind="write")
            shares = request.small and key is None and not delay  # those involve further nodes
            response = await write(self._sessions.enqueuer if shares else self._transport, request)
            added = response.body["results"][0]
        return Enqueued(added["path"], not added.get("existed"))

    async def cancel(self, queue: str, item_id: str, *, if_data: Data | None = None) -> None:
        """Remove a waiting, delayed or failed job.

        Raise NoNode if it is gone, and NodeExists if it is claimed. With if_data, a job that has other
        data counts as gone.
        """
        body = {"id": item_id}
        if if_data is not None:
            body["base64"] = base64.b64encode(to_bytes(if_data)).decode()
        url = queue_resource(queue) + "/cancel"
        await write(self._transport, Request("POST", url, body=json.dumps(body).encode()))

    async def job(self, queue: str, item_id: str, *, wait: float = 0) -> JobStatus:
        """Look up a job by its ID, or the ID's last component.

        Wait up to wait seconds for the state failed, finished, cancelled or unknown, and then return the
        job in whatever state. Only Item.finish makes it finished; after a plain ack it is unknown.
        """
        return await look_up(self._transport, queue, item_id, wait)

    async def abort(self, queue: str, item_id: str) -> None:
        """Like cancel, but also remove a running job, whose worker loses it. job then reports cancelled."""
        body = json.dumps({"id": item_id}).encode()
        await write(self._transport, Request("POST", queue_resource(queue) + "/abort", body=body))

    async def queue_length(self, queue: str) -> int:
        """Count a queue's items, including claimed and delayed ones, but not failed ones."""
        return int((await self._read(queue_resource(queue)))["length"])

    async def failed_jobs(self, queue: str) -> list[FailedJob]:
        """List the jobs that have failed and stayed in queue. A long list is not a snapshot."""
        return await _queues.failed_jobs(self._transport, queue)

    async def requeue(self, queue: str, item_id: str) -> None:
        """Give a failed job new attempts, under the same ID.

        If queue is a worker's failed_queue, the job returns to where it failed.
        """
        body = json.dumps({"id": item_id}).encode()
        await write(self._transport, Request("POST", queue_resource(queue) + "/requeue", body=body))

    async def pause_queue(self, queue: str) -> None:
        """Keep all workers from taking a queue's jobs. Running jobs finish, and new ones can be added."""
        await write(self._transport, Request("PUT", queue_resource(queue) + "/pause"))

    async def resume_queue(self, queue: str) -> None:
        await write(self._transport, Request("DELETE", queue_resource(queue) + "/pause"))

    async def queue_paused(self, queue: str) -> bool:
        return bool((await self._read(queue_resource(queue))).get("paused"))

    async def schedule(
        self,
        queue: str,
        name: str,
        cron: str,
        zone: str = "UTC",
        data: Data = b"",
        *,
        priority: int | None = None,
        run_missed: bool = False,
    ) -> None:
        """Create or replace a schedule, which adds a job to queue for each time that matches the cron rule.

        An unchanged rule keeps its next run, so every replica can call this when it starts. Times that
        pass while no worker runs collapse into one job, unless run_missed is set.
        """
        query = {"cron": cron, "zone": zone, "priority": priority, "run_missed": run_missed}
        await write(self._transport, Request("PUT", schedule_resource(queue, name), query, to_bytes(data)))

    async def unschedule(self, queue: str, name: str) -> None:
        """Remove a schedule, if it exists. The jobs that it has added stay."""
        await write(self._transport, Request("DELETE", schedule_resource(queue, name)))

    async def schedules(self, queue: str) -> list[Schedule]:
        return list(map(schedule_of, (await self._read(queue_resource(queue) + "/schedules"))["schedules"]))

    def take(self, queue: str, *, timeout: float | None = None) -> Lock[Item]:
        """Like lock, for a queue's next item. It returns to the queue unless the block calls ack."""
        url = queue_resource(queue)
        return Lock(self._contenders(url, {}, takes_item=True), Item, timeout, no_claims)

    async def consume(
        self,
        queue: str,
        handle: Callable[[Item], Awaitable[object]],
        *,
        stop: asyncio.Event | None = None,
        **options: Unpack[WorkerOptions],
    ) -> None:
        """Call handle for each job, and acknowledge the job if handle returns without having ended it.

        If handle raises, or its call of ack, retry, postpone or fail has failed, the error is logged and
        stored with the job, which is retried after a delay. After max_attempts it fails instead. If the
        job is lost or consume is cancelled, handle is cancelled and the job is not acknowledged.

        Once stop is set, no more jobs are taken, and consume returns when the running ones have ended.
        After stop_timeout it cancels and releases them, which uses no attempt, and returns without
        waiting for their handlers. See WorkerOptions.
        """
        _check_stop(stop)
        check_handler(handle)
        await run_tasks(Worker(self._sessions, queue, stop, options), handle, stop)

    def limiter(self, name: str, rate: float, burst: int) -> RateLimiter:
        """Return a rate limiter that gains rate tokens per second, and holds at most burst."""
        return RateLimiter(lambda: self._transport, name, rate, burst)

    # Services and configuration

    def register(
        self,
        service: str,
        address: str,
        *,
        id: str | None = None,
        tags: Sequence[str] = (),
        metadata: Mapping[str, str] | None = None,
    ) -> Registering:
        """Keep an instance at HOST:PORT registered during an async with block, across sessions.

        Without an id the address is the ID, and replaces an earlier process's instance. If the instance
        is deleted, or replaced by one that then leaves, it is registered again.
        """
        record = {"address": address, "tags": tag_list(tags), "metadata": dict(metadata or {})}
        return Registering(lambda: Registration(self._sessions, service, id or address, record, id is None))

    async def instances(
        self, service: str, *, passing: bool = True, tag: str | None = None
    ) -> list[Instance]:
        """List a service's healthy instances, or all of them if passing is false."""
        return instances_of(
            await self._read(resource("services", service, nested=False), passing=passing, tag=tag)
        )

    def watch_instances(
        self, service: str, *, passing: bool = True, tag: str | None = None
    ) -> Watch[list[Instance]]:
        """Yield what instances returns, now and after it changes. Rapid changes may be merged.

        After the first list, a rejection is logged and retried.
        """
        url = resource("services", service, nested=False)
        query = {"passing": passing, "tag": tag}
        return self._watch(lambda transport: _watches.follow(transport, url, instances_of, query))

    async def get_config(self, name: str) -> Config:
        """Read a configuration, or raise NoNode if it has no value."""
        read = await self._transport.call(Request("GET", recipe_resource("config", name)))
        return Config(
            read.body, int(read.headers["coxswain-version"]), int(read.headers["etag"].strip('"'), 16)
        )

    async def set_config(
        self,
        name: str,
        value: Any,
        *,
        if_zxid: int | None = None,
        comment: str = "",
        schema: Mapping[str, Any] | None = None,
    ) -> Config:
        """Store a JSON value as a new version. With if_zxid, raise Conflict unless that one is current.

        Raise Invalid if value violates the JSON Schema. Passing schema replaces that, and {} removes it.
        """
        document = value if schema is None else {"schema": {**schema}, "value": value}
        body = json.dumps(document, allow_nan=False).encode()
        query = {"comment": comment or None, "schema": schema is not None}
        request = Request("PUT", recipe_resource("config", name), query, body, if_match(if_zxid))
        return config_of((await write(self._transport, request)).body, value)

    async def config_schema(self, name: str) -> dict[str, Any]:
        """Read a configuration's JSON Schema, which is {} if it has none."""
        return dict(await self._read(recipe_resource("config", name), schema=True))

    async def config_history(self, name: str) -> list[ConfigVersion]:
        """List the retained versions, newest first."""
        history = await self._read(recipe_resource("config", name), history=True)
        return list(map(version_of, history["versions"]))

    async def rollback_config(
        self, name: str, version: int, *, if_zxid: int | None = None, comment: str = ""
    ) -> Config:
        """Like set_config, with the value of an earlier version. Raise NoNode unless that is retained."""
        url, query = recipe_resource("config", name), {"rollback": version, "comment": comment or None}
        written = await write(self._transport, Request("POST", url, query, headers=if_match(if_zxid)))
        return config_of(written.body, written.body["value"])

    def watch_config(self, name: str) -> Watch[Config]:
        """Yield the last valid value and each new one. An absent or invalid value is logged.

        After the first read, a rejection is also logged and retried.
        """
        return self._watch(lambda transport: valid_configs(transport, name))

    def _watch[T](self, source: Callable[[Transport], AsyncGenerator[T]]) -> Watch[T]:
        transport = self._transport
        return Watch(transport, source(transport))

    def _contenders(
        self, url: str, query: dict[str, Any], body: bytes | None = None, takes_item: bool = False
    ) -> Callable[[], Contender]:
        return lambda: Contender(self._sessions, url, query, body, takes_item)

    def _candidacy(self, name: str, value: Data, compatible: Library | None, stop: Stop | None) -> Lock[Hold]:
        if stop is None:
            return self.campaign(name, value, compatible=compatible)
        url, query = recipe_resource("elections", name), {"compatible": compatible}
        candidate = Candidate(self._sessions, url, query, to_bytes(value), stop=stop)
        return Lock(lambda: candidate, Hold, None, lambda: self._claims("elections", name))

    async def _claims(self, kind: str, name: str) -> list[Claim]:
        path = name if name.startswith("/") else f"/{kind}/{name}"
        found = (await self._read(node_resource("explain", path)))["explanations"][0]
        return sorted(map(claim_of, found["claims"]), key=lambda claim: not claim.holds)

    async def _apply(self, one: op.Op) -> Result:
        return (await self.transaction(one)).results[0]

    async def _read(self, url: str, **query: Any) -> Json:
        return (await self._transport.call(Request("GET", url, query))).body
