"""A three-server cluster of the coxswain on PATH."""

import asyncio
import functools
import signal
import socket
import subprocess
from collections.abc import Callable, Coroutine, Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

import pytest

import coxswain

pytest_plugins = ["coxswain.pytest_plugin"]
SHARED = Path(__file__).parents[3] / "internal/test/clients/testdata"  # with the TypeScript client


def in_loop[**P](test: Callable[P, Coroutine[Any, Any, None]]) -> Callable[P, None]:
    @functools.wraps(test)
    def run(*args: P.args, **kwargs: P.kwargs) -> None:
        asyncio.run(asyncio.wait_for(test(*args, **kwargs), 60))

    return run


@dataclass
class Cluster:
    servers: dict[str, subprocess.Popen[bytes]]  # by HTTP address

    @property
    def addresses(self) -> list[str]:
        return list(self.servers)

    def kill_session(self, id: str | None) -> None:
        with closing(HTTPConnection(self.addresses[0])) as connection:
            connection.request("DELETE", f"/v1/sessions/{id}")
            assert connection.getresponse().status == 204

    @contextmanager
    def frozen(self, address: str) -> Iterator[None]:
        self.servers[address].send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.servers[address].send_signal(signal.SIGCONT)


def free_addresses(n: int) -> list[str]:
    with ExitStack() as stack:
        sockets = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(n)]
        return [f"127.0.0.1:{s.getsockname()[1]}" for s in sockets]


@contextmanager
def start_cluster(tmp_path_factory: pytest.TempPathFactory, limits: str = "") -> Iterator[Cluster]:
    free = free_addresses(9)
    members = ",".join(f"{i + 1}={free[i]}" for i in range(3))
    servers = {}
    with ExitStack() as stack:
        for i in range(3):
            flags = f"--id {i + 1} --members {members} --raft-addr {free[i]} --client-addr {free[3 + i]}"
            flags += f" --http-addr {free[6 + i]} --admin-addr off --log-level error {limits}"
            data = tmp_path_factory.mktemp("data")
            server = stack.enter_context(
                subprocess.Popen(["coxswain", "serve", "--data-dir", data, *flags.split()])
            )
            stack.callback(server.kill)
            servers[free[6 + i]] = server
        for address in servers:
            with coxswain.Client(address) as client:
                client.incr("/started")
        yield Cluster(servers)


@pytest.fixture(scope="session")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with start_cluster(tmp_path_factory) as started:
        yield started


@pytest.fixture
def client(cluster: Cluster) -> Iterator[coxswain.Client]:
    with coxswain.Client(cluster.addresses) as client:
        yield client
