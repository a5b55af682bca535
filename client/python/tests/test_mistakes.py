"""Mistakes that would otherwise be silent."""

import subprocess
import warnings
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from conftest import Cluster

from coxswain import Client, aio, op, testing


def test_earlier_default_client_cannot_reach_its_cluster(
    cluster: Cluster, client: Client, monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest
) -> None:
    monkeypatch.setenv("COXSWAIN_HTTP_SERVERS", cluster.addresses[0])
    with Client() as earlier:
        earlier.put("/flag", "real")
        lock = earlier.lock("flag")
        request.getfixturevalue("coxswain_server")
        calls: list[Callable[[], object]] = [
            lambda: earlier.put("/flag", "test"),
            lambda: earlier.delete("/flag"),
            lambda: earlier.enqueue("flag", ""),
            lock.acquire,
        ]
        for call in calls:
            with pytest.raises(RuntimeError, match="a test server is running"):
                call()
    subprocess.run(["cox", "put", "/flag", "test"], check=True)
    with Client() as later:
        assert later.get("/flag").text == "test"
    assert client.get("/flag").text == "real"


@pytest.fixture
def cleans_up_by_default_client(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setenv("COXSWAIN_HTTP_SERVERS", cluster.addresses[0])
    with Client() as earlier:
        yield
        with pytest.raises(RuntimeError, match="a test server is running"):
            earlier.put("/cleaned", "")


def test_fixture_that_outlasts_the_server_is_guarded(
    cleans_up_by_default_client: None, coxswain_client: Client
) -> None:
    assert not coxswain_client.exists("/cleaned")


def test_default_that_the_test_has_chosen_is_not_guarded(
    cluster: Cluster, coxswain_server: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("COXSWAIN_HTTP_SERVERS", cluster.addresses[0])
    with Client() as chosen:
        assert chosen.exists("/started")


def test_client_of_an_earlier_test_server_is_guarded(monkeypatch: pytest.MonkeyPatch) -> None:
    with testing.server() as address:
        monkeypatch.setenv("COXSWAIN_HTTP_SERVERS", address)
        cached = Client()
    with cached, testing.server(), pytest.raises(RuntimeError, match="a test server is running"):
        cached.get("/")


def test_localhost_names_a_test_server(coxswain_server: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COXSWAIN_HTTP_SERVERS", coxswain_server.replace("127.0.0.1", "localhost"))
    with testing.server(), Client() as default:
        assert default.exists("/")


class TestReplacedFixture:
    @pytest.fixture
    def coxswain_server(self, cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setenv("COXSWAIN_HTTP_SERVERS", cluster.addresses[0])

    def test_is_not_guarded(self, coxswain_server: None) -> None:
        with Client() as default:
            assert default.exists("/started")


class TestWrappedFixture:
    @pytest.fixture
    def coxswain_server(self, coxswain_server: str) -> str:
        return coxswain_server

    def test_is_guarded(self, cleans_up_by_default_client: None, coxswain_client: Client) -> None:
        assert not coxswain_client.exists("/cleaned")


@pytest.mark.parametrize("method", ["register", "lock", "semaphore", "campaign", "take"])
def test_call_without_with_warns(cluster: Cluster, client: Client, method: str) -> None:
    args = ("unused", "127.0.0.1:80") if method == "register" else ("unused",)
    for each in client, aio.Client(cluster.addresses):
        with pytest.warns(RuntimeWarning, match="with block") as caught:
            getattr(each, method)(*args)
        assert [warning.filename for warning in caught] == [__file__]


def test_correct_uses_do_not_warn(client: Client) -> None:
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", RuntimeWarning)
        kept: dict[str, Any] = {}
        for _ in range(2):
            kept.setdefault("lock", client.lock("used"))
        kept["decorated"] = client.register("used", "127.0.0.1:80")(lambda: None)
        kept["skipped"] = client.register("used", "127.0.0.1:80")  # as when an earlier block fails
        kept.clear()
        client.lock("used").contenders()
        client.lock("used").locked()
        with client.lock("used"), client.register("used", "127.0.0.1:80"):
            client.lock("used").acquire(blocking=False)
    assert not caught


def test_wrong_argument_forms_name_the_right_one(client: Client) -> None:
    ops: Any = [op.get("/")]
    with pytest.raises(TypeError, match="separate arguments"):
        client.transaction(ops)
    position: Any = "17"
    with pytest.raises(TypeError, match="since must be"):
        next(iter(client.watch("/", since=position)))
