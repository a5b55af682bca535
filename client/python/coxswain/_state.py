"""The state of a client's connection, and its listeners."""

import logging
from collections.abc import Callable
from contextlib import suppress
from typing import Literal

log = logging.getLogger("coxswain")

State = Literal["connecting", "connected", "suspended", "lost", "closed"]


class States:
    def __init__(self) -> None:
        self.current: State = "connecting"
        self._listeners: list[Callable[[State], object]] = []

    def listen(self, listener: Callable[[State], object]) -> Callable[[], None]:
        def remove() -> None:
            with suppress(ValueError):
                self._listeners.remove(listener)

        self._listeners.append(listener)
        return remove

    def enter(self, state: State) -> None:
        if self.current in (state, "closed") or (state == "suspended" and self.current != "connected"):
            return
        self.current = state
        for listener in self._listeners[:]:
            try:
                listener(state)
            except Exception:
                log.exception("a state listener failed")
