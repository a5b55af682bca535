"""Drives kazoo's locks for TestInteropLocks.

Each input line is "KIND PATH TIMEOUT_MS", "release", or "rejected", which asks whether the server
rejected the last attempt. Each output line is "true" or "false".
Lock objects are reused. Usage: kazoo_locks.py SERVERS [USER:SECRET]
"""

import sys

from kazoo.client import KazooClient
from kazoo.exceptions import BadArgumentsError, LockTimeout
from kazoo.recipe.lock import Lock


def new_lock(client: KazooClient, kind: str, path: str) -> Lock:
    """Returns the lock of the given kind."""
    if kind == "patterns":
        return client.Lock(path, extra_lock_patterns=["lock-", "read-", "candidate-"])
    if kind == "election":
        return client.Election(path).lock
    kinds = {"mutex": client.Lock, "read": client.ReadLock, "write": client.WriteLock}
    return kinds[kind](path)


def main() -> None:
    """Serves commands until the end of the input."""
    client = KazooClient(sys.argv[1], auth_data=[("digest", login) for login in sys.argv[2:]])
    client.start(timeout=60)
    locks: list[Lock] = []
    known: dict[tuple[str, str], Lock] = {}
    rejected = False
    for line in sys.stdin:
        if line.strip() == "release":
            done = locks.pop().release()
        elif line.strip() == "rejected":
            done = rejected
        else:
            kind, path, timeout_ms = line.split()
            locks.append(known.setdefault((kind, path), new_lock(client, kind, path)))
            try:
                done = locks[-1].acquire(timeout=int(timeout_ms) / 1000)
            except (BadArgumentsError, LockTimeout) as error:
                rejected = isinstance(error, BadArgumentsError)
                done = False
        print("true" if done else "false", flush=True)
    client.stop()


if __name__ == "__main__":
    main()
