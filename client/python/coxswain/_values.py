"""Immutable results, and their decoding from the HTTP API's JSON."""

import base64
import json
import math
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Literal

Json = Any
Data = bytes | str

MEDIA_ATTACHED = "application/vnd.coxswain.attached"  # a line of JSON, followed by its large values


def to_bytes(data: Data) -> bytes:
    if not isinstance(data, bytes | bytearray | memoryview | str):
        raise TypeError(f"want bytes or str, not {type(data).__name__}")
    return data.encode() if isinstance(data, str) else bytes(data)


def delay_text(seconds: float) -> str | None:
    """Format a queue item's delay, rounding up. None stands for no delay."""
    if not 0 <= seconds < math.inf:
        raise ValueError(f"delay must be a finite number of seconds and not negative, not {seconds}")
    return f"{math.ceil(seconds * 1000)}ms" if seconds else None


def if_match(mzxid: int | None) -> dict[str, str]:
    """Return the headers that make a write conditional on mzxid, unless it is None."""
    return {} if mzxid is None else {"If-Match": f'"{mzxid:#x}"'}


def parse_attached(content: bytes) -> Json:
    """Parse a response of the type MEDIA_ATTACHED, and replace each attached size with its value."""
    at = content.index(b"\n") + 1
    body = json.loads(content[:at])
    for each in body.get("items", [body]):
        if size := each.get("attached"):
            each["attached"] = content[at : at + size]
            at += size
    if at != len(content):
        raise ValueError("the values do not have the declared sizes")
    return body


def data_of(body: Json) -> bytes:
    if "attached" in body:
        return bytes(body["attached"])
    return base64.b64decode(body["base64"]) if "base64" in body else str(body.get("text", "")).encode()


@dataclass(frozen=True)
class Stat:
    """A node's metadata. A zxid numbers a transaction."""

    czxid: int
    mzxid: int
    pzxid: int
    version: int
    cversion: int
    aversion: int
    ctime_ms: int
    mtime_ms: int
    data_length: int
    num_children: int
    kind: str
    owner: str | None
    """The session of an ephemeral node."""


_PLAIN_STAT_FIELDS = list(Stat.__dataclass_fields__)[3:]


def stat_of(body: Json) -> Stat:
    zxids = int(body["czxid"], 16), int(body["mzxid"], 16), int(body["pzxid"], 16)
    return Stat(*zxids, *map(body.get, _PLAIN_STAT_FIELDS))


class _Payload:
    data: bytes

    @property
    def text(self) -> str:
        """The data, decoded as UTF-8."""
        return self.data.decode()

    def json(self) -> Any:
        """Parse the data as JSON."""
        return json.loads(self.data)


@dataclass(frozen=True)
class Node(_Payload):
    """A node's data and metadata."""

    path: str
    data: bytes
    stat: Stat


def node_of(body: Json) -> Node:
    return Node(body["path"], data_of(body), stat_of(body["stat"]))


@dataclass(frozen=True)
class Result(_Payload):
    """The result of one operation."""

    path: str
    """For a sequential create or an enqueue, the new node."""
    data: bytes
    """Set by get."""
    stat: Stat | None
    """None for an operation that leaves no node, or a get that found none."""
    sum: int | None
    """Set by incr."""
    existed: bool = field(default=False, compare=False)
    """Set by get, create with if_absent, and enqueue with a key. A duplicate has the first job's path."""


@dataclass(frozen=True)
class Outcome:
    """The result of a transaction. It is true if all conditions held."""

    held: bool
    results: tuple[Result, ...]

    def __bool__(self) -> bool:
        return self.held


def _result_of(body: Json) -> Result:
    stat = stat_of(body["stat"]) if "stat" in body else None
    return Result(body["path"], data_of(body), stat, body.get("sum"), body.get("existed", False))


def outcome_of(body: Json) -> Outcome:
    return Outcome(body["held"], tuple(map(_result_of, body["results"])))


@dataclass(frozen=True)
class Event:
    """A change, or a Snapshot that replaces everything known so far."""

    type: Literal["Snapshot", "Created", "DataChanged", "Deleted", "ChildrenChanged"]
    path: str
    zxid: int
    nodes: tuple[Node, ...] = ()
    """All existing nodes for a Snapshot; the new node for Created and DataChanged."""
    position: int = field(default=0, compare=False)
    """Save this, not zxid, to resume with since. It repeats a transaction that was partly handled."""


def event_of(body: Json, position: int) -> Event:
    nodes = (node_of(body),) if "stat" in body else ()
    return Event(body["type"], body["path"], int(body["zxid"], 16), nodes, position)


@dataclass(frozen=True)
class Leader(_Payload):
    """The current leader of an election."""

    term: int
    """The leader's fence, which exceeds that of every earlier leader."""
    data: bytes


def leader_of(body: Json) -> Leader | None:
    return Leader(body["term"], data_of(body)) if "term" in body else None


@dataclass(frozen=True)
class Claim(_Payload):
    """A holder of a lock, semaphore or leadership, or a waiter for one."""

    node: str
    holds: bool
    shared: bool
    fence: int
    data: bytes
    """A lock's label, or a candidate's value."""
    since_ms: int
    """When it joined the queue, in Unix milliseconds."""
    session: str | None
    name: str
    """The session's name, if the caller may see it."""


def claim_of(body: Json) -> Claim:
    text, session = body.get("data", ""), body.get("session", {})
    return Claim(
        body["path"],
        body["holds"],
        body.get("shared", False),
        body["fence"],
        base64.b64decode(text) if body.get("encoding") else text.encode(),
        body["since_ms"],
        session.get("id"),
        session.get("name", ""),
    )


@dataclass(frozen=True)
class Instance:
    id: str
    address: str
    passing: bool
    note: str
    tags: tuple[str, ...]
    metadata: Mapping[str, str]


def instances_of(body: Json) -> list[Instance]:
    return [
        Instance(
            i["id"],
            i["address"],
            i["health"] == "passing",
            i.get("note", ""),
            tuple(i.get("tags", ())),
            i.get("metadata", {}),
        )
        for i in body["instances"]
    ]
