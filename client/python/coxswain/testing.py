"""A real server for tests. With pytest, use the fixtures coxswain_server and coxswain_client."""

import os
import shutil
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from importlib import metadata
from pathlib import Path

from ._settings import default_servers, test_servers

START_TIMEOUT = 60.0
START_ATTEMPTS = 3  # another process may take a free port first


@contextmanager
def server(program: str | os.PathLike[str] | None = None) -> Iterator[str]:
    """Run an empty server on loopback, and yield its HTTP address once it is ready.

    program defaults to COXSWAIN_BINARY, then to the coxswain-server wheel, and then to the coxswain on PATH.
    Meanwhile, calls raise RuntimeError in a client that was given no address and defaults to another server,
    unless the test itself has put that server in the environment since.
    """
    with _server(program) as (http, _):
        yield http


@contextmanager
def _server(program: str | os.PathLike[str] | None = None) -> Iterator[tuple[str, str]]:
    """Like server, but yield the HTTP and the native address."""
    name = program or os.environ.get("COXSWAIN_BINARY") or _packaged_program() or "coxswain"
    found = shutil.which(name)
    if found is None:
        raise FileNotFoundError(
            f"cannot find the server {name}; install a release's coxswain_server wheel, "
            "or set COXSWAIN_BINARY"
        )
    # The server reads every flag from such a variable, and a test must not join a real cluster.
    environment = {k: v for k, v in os.environ.items() if not k.startswith(("COXSWAIN_", "COX_"))}
    for _ in range(START_ATTEMPTS):
        http, native, raft = _free_addresses()
        with tempfile.TemporaryDirectory(prefix="coxswain-") as directory:
            data, log = ["--data-dir", str(Path(directory, "data"))], Path(directory, "log")
            flags = f"--http-addr {http} --raft-addr {raft} --client-addr {native} --admin-addr off"
            command = [found, "serve", *data, *flags.split()]
            with log.open("wb") as output:
                process = subprocess.Popen(command, env=environment, stdout=output, stderr=output)
            try:
                if _await_ready(process, [found, "health", *data], environment):
                    test_servers[f"http://{http}"] = default_servers()
                    yield http, native
                    return
            finally:
                test_servers.pop(f"http://{http}", None)
                process.kill()
                process.wait()
            reason = log.read_text(errors="replace")[-2000:]
    raise RuntimeError(f"the server did not start:\n{reason}")


def _packaged_program() -> str | None:
    """Find the server wheel's program, even in a virtual environment that is not activated."""
    try:
        wheel = metadata.distribution("coxswain-server")
    except metadata.PackageNotFoundError:
        return None
    recorded = [str(file) for file in wheel.files or [] if file.name == "coxswain"]
    for path in ["bin/coxswain", *recorded]:  # pip install --target uses the first, but records another
        if found := shutil.which(str(wheel.locate_file(path))):
            return found
    return None


def _free_addresses() -> list[str]:
    with ExitStack() as stack:
        sockets = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(3)]
        return [f"127.0.0.1:{s.getsockname()[1]}" for s in sockets]


def _await_ready(process: subprocess.Popen[bytes], health: list[str], environment: dict[str, str]) -> bool:
    deadline = time.monotonic() + START_TIMEOUT
    while process.poll() is None and time.monotonic() < deadline:
        if subprocess.run(health, env=environment, capture_output=True).returncode == 0:
            return True
        time.sleep(0.02)
    return False
