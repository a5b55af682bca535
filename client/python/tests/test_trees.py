"""Calls that cover a whole subtree."""

import json
from contextlib import closing
from http.client import HTTPConnection

import pytest
from conftest import Cluster

from coxswain import Client, Error, NoAuth, NoNode, op


def hide(cluster: Cluster, path: str) -> None:
    with closing(HTTPConnection(cluster.addresses[0])) as connection:
        connection.request("PUT", f"/v1/acl{path}", json.dumps({"acl": ["world:anyone:w"]}))
        assert connection.getresponse().status == 200


def test_unreadable_is_not_absent(cluster: Cluster, client: Client) -> None:
    client.put("/denied/secret", "", parents=True)
    with client.cache("/") as everything:
        assert everything.get("/denied/secret")
    with (
        client.watch("/denied", recursive=True) as strict,
        client.watch("/denied", recursive=True, skip_unreadable=True) as skipping,
    ):
        assert next(strict).type == next(skipping).type == "Snapshot"
        hide(cluster, "/denied/secret")
        client.put("/denied/secret", "changed")
        client.put("/denied/open", "")
        with pytest.raises(NoAuth, match="/denied has unreadable children"):
            next(strict)
        assert next(skipping).path == "/denied/open"
    with pytest.raises(NoAuth):
        client.cache("/denied")
    with client.cache("/denied", skip_unreadable=True) as cache:
        assert cache.children("/denied") == ["open"]


def test_tree_reports_unreadable_nodes(cluster: Cluster, client: Client) -> None:
    client.put("/partial/secret/open", "", parents=True)
    hide(cluster, "/partial/secret")
    for path in "/partial", "/partial/secret":
        with pytest.raises(NoAuth):
            client.tree(path)
    nodes = client.tree("/partial", skip_unreadable=True)
    assert [node.path for node in nodes] == ["/partial", "/partial/secret/open"]


def test_delete_all_deletes_a_tree_of_any_size(client: Client) -> None:
    for batch in range(6):
        paths = [f"/big/only/{batch}-{i}" + "/n" * 19 for i in range(450)]
        client.transaction(*[op.create(path, parents=True) for path in paths])
    with pytest.raises(Error, match="the limit is 50000"):
        client.delete("/big", recursive=True)
    client.delete_all("/big")
    with pytest.raises(NoNode):
        client.delete_all("/big")
