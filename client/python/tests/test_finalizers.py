"""Holds that the garbage collector ends."""

import contextvars
import gc
import threading
from collections.abc import Generator
from typing import Any

import pytest

from coxswain import Client


def with_block(manager: Any) -> Generator[None]:
    with manager:
        yield


def bare_exit(manager: Any) -> Generator[None]:
    manager.__enter__()
    try:
        yield
    finally:
        manager.__exit__(None, None, None)


def release(lock: Any) -> Generator[None]:
    lock.acquire()
    try:
        yield
    finally:
        lock.release()


@pytest.mark.parametrize("style", [with_block, bare_exit, release])
def test_collection_in_another_context_frees_the_lock(client: Client, style: Any) -> None:
    cycle: list[Any] = [style(client.lock("collected"))]
    next(cycle[0])
    cycle.append(cycle)
    del cycle
    contextvars.Context().run(gc.collect)
    with client.lock("collected", timeout=30):
        pass


@pytest.mark.parametrize("style", [with_block, bare_exit, release])
def test_release_in_the_clients_thread_frees_the_lock(client: Client, style: Any) -> None:
    generator, closed = style(client.lock("collected")), threading.Event()
    next(generator)
    for step in generator.close, closed.set:
        client._runner._loop.call_soon_threadsafe(step)
    assert closed.wait(30)
    with client.lock("collected", timeout=30):
        pass
