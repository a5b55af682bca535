"""A fenced lock and a leader election with kazoo.

    python3 fenced.py lock  HOSTS NAME    write NAME to /report under a lock
    python3 fenced.py elect HOSTS NAME    write NAME to /leader for as long as it leads

HOSTS lists ZooKeeper ports, with an optional chroot: 127.0.0.1:2181/namespaces/pay.
COX_TOKEN_FILE optionally names a token to log in with.
"""

import os
import sys
import time
from pathlib import Path

from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionLoss, NoNodeError, SessionExpiredError
from kazoo.recipe.lock import Lock

# Go, cox and HTTP contenders need a compatibility mode to share a lock with kazoo. The server
# rejects kazoo otherwise, and these patterns make it wait for them in any case.
NATIVE_CONTENDERS = ["lock-", "read-", "candidate-"]


class HoldLost(Exception):
    """The lock or leadership is no longer held."""


class Hold:
    """One grant of a lock. Pass fence to external resources, which reject lower values."""

    def __init__(self, lock: Lock) -> None:
        self.zk: KazooClient = lock.client
        self.node = f"{lock.path}/{lock.node}"
        self.fence: int = self.zk.retry(self.zk.get, self.node)[1].czxid

    def write(self, path: str, value: str) -> None:
        """Set path only if the hold still exists."""
        while True:
            transaction = self.zk.transaction()
            transaction.check(self.node, -1)
            transaction.set_data(path, value.encode())
            try:
                checked, written = transaction.commit()
                break
            except ConnectionLoss:
                time.sleep(0.2)  # repeating a guarded set is harmless
            except SessionExpiredError as error:
                raise HoldLost from error
        if isinstance(checked, NoNodeError):
            raise HoldLost
        if isinstance(written, Exception):
            raise written


def lock(zk: KazooClient, name: str) -> None:
    zk.ensure_path("/report")
    mutex = zk.Lock("/locks/report", name, extra_lock_patterns=NATIVE_CONTENDERS)
    with mutex:
        hold = Hold(mutex)
        hold.write("/report", name)
        print(f"wrote /report with fence {hold.fence}")
    try:
        hold.write("/report", "stale")
    except HoldLost:
        print("stale write rejected")


def elect(zk: KazooClient, name: str) -> None:
    """Lead until deposed. kazoo's Election wraps this lock, but takes no extra patterns."""
    zk.ensure_path("/leader")
    election = zk.Lock("/elections/scheduler", name, extra_lock_patterns=NATIVE_CONTENDERS)
    with election:
        hold = Hold(election)
        print(f"leading in term {hold.fence}", flush=True)
        try:
            while True:
                hold.write("/leader", name)
                time.sleep(1)
        except HoldLost:
            print("leadership lost")


def main() -> None:
    commands = {"lock": lock, "elect": elect}
    if len(sys.argv) != 4 or sys.argv[1] not in commands:
        sys.exit(__doc__)
    command, hosts, name = sys.argv[1:]
    credentials = []
    if token_file := os.environ.get("COX_TOKEN_FILE"):
        token = Path(token_file).read_text(encoding="utf-8-sig").strip()
        credentials.append(("digest", f"{token.partition(':')[0]}:{token}"))
    zk = KazooClient(hosts, auth_data=credentials)
    zk.start()
    try:
        commands[command](zk, name)
    finally:
        zk.stop()


if __name__ == "__main__":
    main()
