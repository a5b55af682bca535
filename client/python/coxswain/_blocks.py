"""Pairing the end of a with block with its start.

The thread or task does not identify a block: generators interleave on one thread, and FastAPI resumes
them on any thread of a pool. But a with statement or ExitStack looks up __exit__ just before it calls
__enter__, and keeps the result until the block ends. So each lookup returns a method with a Block of
its own, which the __enter__ that follows adopts.
"""

import weakref
from collections.abc import Callable
from dataclasses import dataclass, field
from types import MethodType
from typing import Any, cast

from ._cleanup import Cleanup
from ._owners import running_owner


class Block:
    def __init__(self, manager: object) -> None:
        self.manager = manager  # None if __exit__ was looked up on the class
        self.cleanup: Cleanup | None = None  # finishes an __exit__ that a signal has interrupted


def adopt_block(manager: object) -> Block | None:
    """Return the block that is starting, or None if the program has called __enter__ by hand."""
    owner = running_owner()
    reference, owner.unadopted = owner.unadopted, None
    block = reference() if reference else None
    return block if block and block.manager in (manager, None) else None


@dataclass(frozen=True)
class _BlockExit:
    end: Callable[[Any, Block, BaseException | None], object]
    block: Block = field(compare=False)  # lookups compare equal, as atexit.unregister requires
    __name__ = "__exit__"

    def __call__(
        self, manager: object, _type: object = None, error: Any = None, _traceback: object = None
    ) -> object:
        try:
            running_owner().unadopted = None
            return self.end(manager, self.block, error)
        except BaseException:
            if cleanup := self.block.cleanup:
                cleanup.due = True
                cleanup.start()
            raise
        finally:
            self.block.cleanup = None


class _Exit:
    def __init__(self, end: Callable[[Any, Block, BaseException | None], object]) -> None:
        self._end = end

    def __get__(self, manager: object, _class: type | None = None) -> Callable[..., object]:
        block = Block(manager)
        running_owner().unadopted = weakref.ref(block)
        exit = _BlockExit(self._end, block)
        return exit if manager is None else MethodType(exit, manager)


def block_exit[R](
    end: Callable[[Any, Block, BaseException | None], R],
) -> Callable[[Any, object, BaseException | None, object], R]:
    """Return an __exit__ or __aexit__ that calls end with the block and its error."""
    return cast(Any, _Exit(end))  # type: ignore[no-any-return]
