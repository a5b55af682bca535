"""How many requests a client has in flight.

The regular slots keep a nearby server busy. On a distant one, round trips limit the rate, so small
requests may also use extra slots. So may those that can be bundled, at any distance. More requests
would only harm a congested link or server, so an extra slot is good for one attempt, and any sign of
congestion suspends their use: a failure, a Throttled response or queueing delay. A small request
sends up to 2 KiB and reads up to 16 KiB.
"""

import asyncio
import math
from collections import deque
from typing import Literal, Self

from ._exchange import Lane
from ._link import CONNECTIONS
from ._runtime import settle

REQUESTS = CONNECTIONS[Lane.SHORT]
STARTS = 8  # of watches, which would otherwise queue ahead of other calls
REPLAYS = 4  # of waiters, for the same reason

EXTRA_FACTOR = 7  # extra slots for each regular one
SMALL_BYTES_MAX = 2 << 10  # of a request's path and body

# A server is calm if its last SAMPLES responses each took at most QUEUEING_MAX seconds longer than its
# fastest, and distant if it has never responded within NEARBY seconds.
SAMPLES = 16
NEARBY = 0.01
QUEUEING_MAX = 0.25  # eight times as much is still less than an attempt's timeout

Kind = Literal["regular", "extra"]


class Slots:
    """Admits requests in order."""

    def __init__(self, size: int) -> None:
        self.free: dict[Kind, int] = {"regular": size, "extra": size * EXTRA_FACTOR}
        self.queue: deque[tuple[Slot, asyncio.Future[None]]] = deque()
        self.calm = self.distant = False

    def take(self, slot: Slot) -> bool:
        overflows = not self.free["regular"] and self.calm and slot.small and (self.distant or slot.bundles)
        kind: Kind = "extra" if overflows else "regular"
        if not self.free[kind]:
            return False
        self.free[kind] -= 1
        slot.kind = kind
        return True

    def admit(self) -> None:
        while self.queue:
            slot, admitted = self.queue[0]
            if not admitted.cancelled():
                if not self.take(slot):
                    return
                settle(admitted)
            self.queue.popleft()


class Slot:
    """One request's place among slots, for the duration of an async with block."""

    def __init__(self, slots: Slots, small: bool, bundles: bool = False) -> None:
        self._slots, self.small, self.bundles = slots, small, small and bundles
        self.kind: Kind | None = None

    async def __aenter__(self) -> Self:
        if self._slots.queue or not self._slots.take(self):
            await self._wait(len(self._slots.queue))
        return self

    async def __aexit__(self, *_: object) -> None:
        self._release()

    async def make_regular(self) -> None:
        """Exchange an extra slot for a regular one, ahead of the requests that have not started."""
        if self.kind == "extra":
            self.small = False
            await self._wait(0)

    async def _wait(self, position: int) -> None:
        admitted: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._slots.queue.insert(position, (self, admitted))
        self._release()
        try:
            await admitted
        except asyncio.CancelledError:
            self._release()
            raise

    def _release(self) -> None:
        if self.kind:
            self._slots.free[self.kind] += 1
        self.kind = None
        self._slots.admit()


class Concurrency:
    def __init__(self) -> None:
        self.requests = Slots(REQUESTS)
        self.snapshots = Slots(STARTS)
        self.streams = Slots(STARTS)
        self.replays = Slots(REPLAYS)
        self._fastest: dict[str, float] = {}  # by URL
        self._streak = 0  # consecutive prompt responses

    def note_response(self, url: str, seconds: float) -> None:
        fastest = self._fastest[url] = min(seconds, self._fastest.get(url, math.inf))
        self._update(self._streak + 1 if seconds <= fastest + QUEUEING_MAX else 0, fastest >= NEARBY)

    def note_failure(self) -> None:
        self._update(0, self.requests.distant)

    def _update(self, streak: int, distant: bool) -> None:
        self._streak, calm = streak, streak >= SAMPLES
        if calm != self.requests.calm or distant != self.requests.distant:
            for slots in self.requests, self.snapshots, self.streams, self.replays:
                slots.calm, slots.distant = calm, distant
                slots.admit()
