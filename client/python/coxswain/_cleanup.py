"""Cleanups of the blocking client that finish even if a signal handler raises during them.

Python runs a signal handler only at a call or a loop, so an except clause can always begin by setting
due. If a second signal then interrupts the clause, the session's periodic check runs the cleanup.
"""

from collections.abc import Awaitable, Callable
from contextlib import suppress

from ._errors import Closed
from ._runner import Runner


class Cleanup:
    due = False

    def __init__(
        self,
        runner: Runner,
        pending: set[Cleanup],
        forget: Callable[[], None],
        undo: Callable[[], Awaitable[None]],
    ) -> None:
        """forget runs first, in any thread, and undo in the event loop. Both may run several times."""
        self._runner, self._pending, self._forget, self._undo = runner, pending, forget, undo

    def register(self) -> None:
        self._pending.add(self)

    def discard(self) -> None:
        self._pending.discard(self)

    def start(self) -> None:
        self._forget()
        with suppress(Closed):
            self._runner.start_soon(self.run())

    def finish(self) -> None:
        """Run it and wait. If that is interrupted, it stays pending."""
        self._forget()
        with suppress(Closed):
            self._runner.run(self.run())

    async def run(self) -> None:
        self._forget()
        await self._undo()
        self.discard()
