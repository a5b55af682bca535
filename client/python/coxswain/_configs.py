"""Configurations, and their decoding from the HTTP API's JSON."""

from collections.abc import AsyncGenerator
from contextlib import aclosing
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from ._queues import time_of
from ._state import log
from ._transport import Transport, recipe_resource
from ._values import Json
from ._watches import follow


@dataclass(frozen=True)
class Config:
    value: Any
    version: int
    zxid: int
    """Pass it to set_config for a compare-and-swap."""


@dataclass(frozen=True)
class ConfigVersion(Config):
    """An entry in a configuration's history."""

    time: datetime
    user: str
    """Empty if the writer was anonymous or is unknown."""
    comment: str
    error: str | None
    """Why the value is invalid, in which case value is None."""


def config_of(body: Json, value: Any) -> Config:
    return Config(value, body["version"], int(body["zxid"], 16))


def version_of(body: Json) -> ConfigVersion:
    written = time_of(body["time_ms"]), body.get("user", ""), body.get("comment", "")
    return ConfigVersion(
        body.get("value"), body["version"], int(body["zxid"], 16), *written, body.get("error")
    )


async def valid_configs(transport: Transport, name: str) -> AsyncGenerator[Config]:
    """Yield the values of Client.watch_config."""
    last = 0  # the zxid of the value that the caller has
    async with aclosing(follow(transport, recipe_resource("config", name), lambda body: body, {})) as events:
        async for body in events:
            zxid = int(body["zxid"], 16)
            if "error" in body:
                log.warning("configuration %s: %s", name, body["error"])
            # An error comes with the last valid value that the server knows, which may be an older one.
            if zxid > last or (zxid < last and "error" not in body):
                last = zxid
                yield config_of(body, body["value"])
