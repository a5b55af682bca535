"""Using an asynchronous context manager as a decorator."""

import functools
from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, AsyncContextDecorator
from typing import Any, cast


class AsyncDecorator(AsyncContextDecorator):
    """Awaits the decorated function's result inside the block.

    AsyncContextDecorator does so only for an async def function. For a lambda, a plain wrapper or a
    callable object it returns the coroutine, which would then run after the block has ended.
    """

    def __call__[F: Callable[..., Awaitable[Any]]](self, func: F) -> F:
        @functools.wraps(func)
        async def call(*args: Any, **kwargs: Any) -> Any:
            async with cast(AbstractAsyncContextManager[object], self):
                return await func(*args, **kwargs)

        return cast(F, call)
