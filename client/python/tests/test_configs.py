"""Configurations. The recipes' tests cover their rules."""

from datetime import UTC, datetime, timedelta

import pytest

import coxswain
from coxswain import Client


def test_running_and_new_watch_agree_on_the_last_valid_value(client: Client) -> None:
    valid = client.set_config("agreed", {"rate": 1})
    with client.watch_config("agreed") as running:
        assert next(running) == valid
        client.put("/config/agreed", "{")
        with client.watch_config("agreed") as started:
            assert next(started) == valid
            fixed = client.set_config("agreed", {"rate": 2})
            assert next(running) == next(started) == fixed


def test_watch_waits_for_a_first_valid_value(client: Client) -> None:
    client.put("/config/unusable", "{", parents=True)
    with client.watch_config("unusable") as values:
        with pytest.raises(coxswain.WaitTimeout):
            values.next_within(0.1)
        assert client.set_config("unusable", None) == next(values)


def test_history_and_rollback(client: Client) -> None:
    began = datetime.now(UTC) - timedelta(seconds=1)
    assert client.config_history("rolled") == []
    first = client.set_config("rolled", {"rate": 1}, comment="first")
    second = client.set_config("rolled", {"rate": 2})
    with pytest.raises(coxswain.Conflict):
        client.rollback_config("rolled", 1, if_zxid=first.zxid)
    with pytest.raises(coxswain.NoNode):
        client.rollback_config("rolled", 7)
    third = client.rollback_config("rolled", 1, if_zxid=second.zxid)
    assert third == client.get_config("rolled") and third.value == first.value
    client.put("/config/rolled", "{")
    broken, *valid = client.config_history("rolled")
    assert (broken.version, broken.value) == (4, None) and broken.error
    assert [(v.version, v.value, v.zxid, v.comment, v.error) for v in valid] == [
        (3, {"rate": 1}, third.zxid, "rollback to version 1", None),
        (2, {"rate": 2}, second.zxid, "", None),
        (1, {"rate": 1}, first.zxid, "first", None),
    ]
    assert began <= valid[0].time <= datetime.now(UTC)


def test_schema_rejects_values(client: Client) -> None:
    schema = {"properties": {"rate": {"type": "integer"}}}
    client.set_config("checked", {"rate": "few"})
    assert client.config_schema("checked") == {}
    valid = client.set_config("checked", {"rate": 1}, schema=schema)
    assert (client.config_schema("checked"), client.get_config("checked")) == (schema, valid)
    with pytest.raises(coxswain.Invalid, match="rate.*type"):
        client.set_config("checked", {"rate": "many"})
    with pytest.raises(coxswain.Invalid):
        client.rollback_config("checked", 1)
    with pytest.raises(coxswain.Invalid, match="integr"):
        client.set_config("checked", 1, schema={"type": "integr"})
    client.put("/config/checked", '{"rate":"many"}')
    with pytest.raises(coxswain.Invalid):
        client.get_config("checked")
    with client.watch_config("checked") as values:
        assert next(values) == valid
    client.set_config("checked", {"rate": "any"}, schema={})
    assert client.config_schema("checked") == {}
