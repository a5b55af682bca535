"""The HTTP/2 connection, against a scripted server."""

import asyncio
from unittest import mock

import hpack
import pytest
from h2.config import H2Configuration
from h2.connection import H2Connection
from hyperframe.frame import GoAwayFrame

from coxswain._exchange import Exchange, Lane
from coxswain._http2 import Http2


def test_goaway_lets_accepted_streams_finish() -> None:
    server = H2Connection(H2Configuration(client_side=False))
    server.initiate_connection()
    client = Http2("http", "localhost", lambda: None)
    client.connection_made(mock.Mock(asyncio.Transport, write=server.receive_data, is_closing=lambda: False))
    client.data_received(server.data_to_send())
    accepted, ignored = (Exchange(Lane.LONG, "POST", "/", {}, None, 60) for _ in range(2))
    client.send(accepted)
    client.send(ignored)

    server.send_headers(1, [(":status", "200")])
    client.data_received(GoAwayFrame(last_stream_id=1).serialize() + server.data_to_send())
    assert ignored.failure and not accepted.ended and not client.usable

    server.send_data(1, b"item", end_stream=True)
    client.data_received(server.data_to_send())
    assert accepted.complete and accepted.content() == b"item" and client.closed


def test_only_this_clients_headers_stay_out_of_the_log(caplog: pytest.LogCaptureFixture) -> None:
    client = Http2("http", "localhost", lambda: None)
    client.connection_made(mock.Mock(asyncio.Transport))
    caplog.set_level("DEBUG", "hpack")
    for i in range(20):  # enough for evictions from the table, which are also logged
        client.send(Exchange(Lane.LONG, "GET", "/", {"Coxswain-Session": f"{i:0500}"}, None, 60))
    assert caplog.text == ""
    hpack.Encoder().encode([("other", "library")])
    assert caplog.text
