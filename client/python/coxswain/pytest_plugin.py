"""Fixtures that pytest loads when this package is installed."""

import os
from collections.abc import Iterator

import pytest

from . import Client, testing
from ._settings import server_tests


@pytest.fixture(autouse=True)
def _coxswain_isolation(request: pytest.FixtureRequest) -> Iterator[None]:
    """Also guard the fixtures of a test that are set up before its server, and torn down after it."""
    if _starts_server(request):
        server_tests.add(request.node.nodeid)
    yield
    server_tests.discard(request.node.nodeid)


def _starts_server(request: pytest.FixtureRequest) -> bool:
    """Report whether a test uses this module's coxswain_server, which a suite may wrap or replace."""
    for fixture in reversed(request._arg2fixturedefs.get("coxswain_server", ())):  # pytest has no public list
        if fixture.func.__module__ == __name__:
            return True
        if "coxswain_server" not in fixture.argnames:
            break
    return False


@pytest.fixture
def coxswain_server(monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """The HTTP address of an empty server, which is the default of cox and of new clients during the test.

    An earlier client that has the developer's default servers raises RuntimeError instead of using them.
    """
    with testing._server() as (address, native):
        for name in list(os.environ):
            if name.startswith(("COXSWAIN_", "COX_")) and name != "COXSWAIN_BINARY":
                monkeypatch.delenv(name)
        monkeypatch.setenv("COXSWAIN_HTTP_SERVERS", address)
        monkeypatch.setenv("COXSWAIN_SERVERS", native)
        yield address


@pytest.fixture
def coxswain_client(coxswain_server: str) -> Iterator[Client]:
    """A client of coxswain_server."""
    with Client(coxswain_server) as client:
        yield client
