"""Small jobs that are added together share a transaction, which costs much less than a write each.

Unless it may have been applied, a transaction that fails leaves each job to its own request. So does
one whose job is abandoned, because that job must not be sent again.
"""

import asyncio
from dataclasses import dataclass, field, replace

from ._direct import enter_loop, in_caller
from ._errors import Error, OutcomeUnknown, Unavailable
from ._transport import Request, Response, Transport

JOBS_MAX = 16  # small transactions overlap, and so keep both the client and the server busy
BYTES_MAX = 4000  # a larger body waits for the server's memory
THREADS_MAX = 4  # that send their own requests, which is faster than a hand-off until there are many
_HEAD, _TAIL = b'{"then":[', b"]}"


def transaction_of(*operations: bytes) -> bytes:
    return _HEAD + b",".join(operations) + _TAIL


@dataclass(eq=False)
class _Group:
    request: Request = field(default_factory=lambda: Request("POST", "/v1/transactions", has_fallback=True))
    jobs: dict[asyncio.Future[Response | None], bytes] = field(default_factory=dict)
    size: int = 0
    sending: asyncio.Timeout | None = None  # expires when a job is abandoned


class Enqueuer:
    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._active: set[int] = set()
        self._open: _Group | None = None

    async def write(self, request: Request) -> Response:
        """Like Transport.write, for a transaction of one small job without a key or a delay."""
        try:
            self._active.add(id(request))
            if len(self._active) > (THREADS_MAX if in_caller() else 1):
                await enter_loop()
                if response := await self._join(request, (request.body or b"")[len(_HEAD) : -len(_TAIL)]):
                    return response
            return await self._transport.write(request)
        finally:
            self._active.discard(id(request))

    async def _join(self, request: Request, job: bytes) -> Response | None:
        self._transport.check_loop()
        group = self._open
        if group is None or len(group.jobs) == JOBS_MAX or group.size + len(job) > BYTES_MAX:
            group = self._open = _Group()
            self._transport.spawn(self._run(group)).add_done_callback(lambda _: self._release(group))
        result: asyncio.Future[Response | None] = asyncio.get_running_loop().create_future()
        group.jobs[result] = job
        group.size += len(job) + 1
        try:
            return await result
        except asyncio.CancelledError:
            request.uncertain = group.request.body is not None
            if group.sending and not group.sending.expired() and result in group.jobs:
                group.sending.reschedule(0)
            raise
        except OutcomeUnknown:
            request.uncertain = True
            raise

    async def _run(self, group: _Group) -> None:
        if self._open is group:
            self._open = None
        async with self._transport.slot(group.request):
            group.jobs = {result: job for result, job in group.jobs.items() if not result.cancelled()}
            if len(group.jobs) < 2:
                return
            group.request.body = transaction_of(*group.jobs.values())
            done = self._transport.number(group.request)
            try:
                response = await self._commit(group)
            except (OutcomeUnknown, Unavailable) as e:
                return _fail(group, e)
            except Error:
                return
            finally:
                done()
        group.request.uncertain = False
        if response:
            for result, added in zip(group.jobs, response.body["results"], strict=True):
                if not result.done():
                    result.set_result(Response(response.headers, {"results": [added]}, response.sent))

    async def _commit(self, group: _Group) -> Response | None:
        """Return the transaction's response, or None if it can no longer be applied."""
        request = group.request
        try:
            async with asyncio.timeout(None) as group.sending:
                return await self._transport.call(request)
        except TimeoutError:
            if not request.uncertain:
                return None
        finally:
            group.sending = None
        try:
            await self._transport.call(replace(request, body=b"{}"))  # uses up the idempotency key
        except OutcomeUnknown as e:
            if getattr(e.__cause__, "code", "") != "KeyReused":
                raise
            return await self._transport.call(request)  # it was applied, so this only returns its result
        except Error as e:
            raise OutcomeUnknown(f"the write may have been applied: {e}") from e
        return None

    def _release(self, group: _Group) -> None:
        """Settle the jobs that have no result yet."""
        if self._open is group:
            self._open = None
        if group.request.uncertain:
            _fail(group, OutcomeUnknown("the write may have been applied: the client is closed"))
        for result in group.jobs:
            if not result.done():
                result.set_result(None)


def _fail(group: _Group, error: Error) -> None:
    for result in group.jobs:
        if not result.done():
            own = type(error)(str(error))
            own.__cause__ = error.__cause__
            result.set_exception(own)
