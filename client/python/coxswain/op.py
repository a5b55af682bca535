"""Operations for Client.transaction, Hold.commit and Item.ack.

The guards version, czxid and mzxid make an operation fail with Conflict unless the node's stat has
that value.
"""

import base64
import math
from dataclasses import dataclass

from ._values import Data, Json, delay_text, to_bytes

__all__ = ["Op", "absent", "check", "create", "delete", "enqueue", "get", "incr", "put", "set"]


@dataclass(frozen=True)
class Op:
    """One operation, as returned by this module's functions."""

    body: Json
    needs_session: bool = False


def _op(name: str, data: Data | None = None, **fields: Json) -> Op:
    if data is not None:
        fields["base64"] = base64.b64encode(to_bytes(data)).decode()
    for guard in ("czxid", "mzxid"):
        if fields.get(guard) is not None:
            fields[guard] = hex(fields[guard])
    return Op({name: {k: v for k, v in fields.items() if v is not None}}, fields.get("kind") == "ephemeral")


def create(
    path: str,
    data: Data = b"",
    *,
    parents: bool = False,
    sequential: bool = False,
    ephemeral: bool = False,
    container: bool = False,
    ttl: float | None = None,
    if_absent: bool = False,
) -> Op:
    """Create a node.

    An ephemeral node lasts as long as the session, a container until its last child is deleted, and
    a TTL node for ttl seconds after its last write.
    """
    kinds = [
        k for k, on in (("ephemeral", ephemeral), ("container", container), ("ttl", ttl is not None)) if on
    ]
    if len(kinds) > 1:
        raise ValueError(f"a node cannot be both {kinds[0]} and {kinds[1]}")
    return _op(
        "create",
        to_bytes(data),
        path=path,
        parents=parents,
        sequential=sequential,
        if_absent=if_absent,
        kind=kinds[0] if kinds else None,
        ttl=None if ttl is None else f"{round(ttl * 1000)}ms",
    )


def set(
    path: str, data: Data, *, version: int | None = None, czxid: int | None = None, mzxid: int | None = None
) -> Op:
    """Replace the data of an existing node."""
    return _op("set", to_bytes(data), path=path, version=version, czxid=czxid, mzxid=mzxid)


def put(path: str, data: Data, *, parents: bool = False) -> Op:
    """Create a node if it is absent, and then set its data, which counts twice toward the size limit."""
    return _op("put", to_bytes(data), path=path, parents=parents)


def delete(
    path: str,
    *,
    recursive: bool = False,
    version: int | None = None,
    czxid: int | None = None,
    mzxid: int | None = None,
) -> Op:
    """Delete a node or a subtree."""
    return _op("delete", path=path, recursive=recursive, version=version, czxid=czxid, mzxid=mzxid)


def check(path: str, *, version: int | None = None, czxid: int | None = None, mzxid: int | None = None) -> Op:
    """Require that a node exists."""
    return _op("check", path=path, version=version, czxid=czxid, mzxid=mzxid)


def absent(path: str) -> Op:
    """Require that a node does not exist."""
    return _op("absent", path=path)


def get(path: str) -> Op:
    """Read a node, which need not exist."""
    return _op("get", path=path)


def incr(path: str, by: int = 1) -> Op:
    """Add to a counter, creating it and its parents if necessary."""
    return _op("incr", path=path, by=by)


def enqueue(
    queue: str,
    data: Data,
    *,
    priority: int | None = None,
    delay: float = 0,
    key: str | None = None,
    keep: float | None = None,
) -> Op:
    """Add a job to a queue. It becomes available after delay seconds.

    Priorities range from 0 (taken first) to 999; the default is 500. The queue remembers key for keep
    seconds once the job is due, by default 300. Meanwhile it does not add another job with that key.
    """
    kept = None if keep is None else f"{math.ceil(keep * 1000)}ms"
    fields = {"queue": queue, "priority": priority, "delay": delay_text(delay), "key": key, "keep": kept}
    return _op("enqueue", to_bytes(data), **fields)
