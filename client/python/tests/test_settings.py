import json
import os
import ssl
import subprocess
from pathlib import Path
from typing import Any

import pytest
from conftest import SHARED

from coxswain._settings import Options, Settings


@pytest.fixture(autouse=True)
def clean_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in [name for name in os.environ if name.startswith("COX")]:
        monkeypatch.delenv(name)


def test_native_addresses_select_the_http_port(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COXSWAIN_SERVERS", "a:7181, [::1],b:80,https://c,d:7181/namespaces/pay")
    settings = Settings(None, {})
    assert settings.urls == [
        "http://a:7184",
        "http://[::1]:7184",
        "http://b:80",
        "https://c",
        "http://d:7184",
    ]
    assert settings.namespace == "pay"


@pytest.mark.parametrize(
    ("servers", "options"),
    [
        ("", {}),
        ("a/app", {}),
        ("a/namespaces/x", {"namespace": "y"}),
        ("http://a", {"ca": "ca.pem"}),
        ("a", {"namespace": ""}),
        ("a", {"user": "bob"}),
        ("a", {"password": "secret"}),
        ("a", {"ttl": 10_000}),
    ],
)
def test_ambiguous_settings_are_rejected(servers: str, options: Options) -> None:
    with pytest.raises(ValueError):
        Settings(servers, options)


ENCODINGS = json.loads((SHARED / "encodings.json").read_bytes())


@pytest.fixture(scope="module")
def pem(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    directory = tmp_path_factory.mktemp("pem")
    flags = "-x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=app -keyout key -out cert"
    subprocess.run(["openssl", "req", *flags.split()], cwd=directory, check=True, capture_output=True)
    return {name: (directory / name).read_text() for name in ("cert", "key")}


@pytest.mark.parametrize("case", ENCODINGS["files"], ids=repr)
def test_file_encodings(tmp_path: Path, pem: dict[str, str], case: dict[str, Any]) -> None:
    def save(name: str, text: str) -> Path:
        text = "\ufeff" * case["mark"] + text.replace("\n", case["newline"])
        (tmp_path / name).write_bytes(text.encode(case["encoding"]))
        return tmp_path / name

    password, token = ENCODINGS["password"], ENCODINGS["token"]
    cert = save("cert", pem["cert"])
    variants: list[tuple[Options, Options]] = [
        (
            {"user": "bob", "password_file": save("password", password + "\nignored\n")},
            {"user": "bob", "password": password},
        ),
        ({"token_file": save("token", token + "\nignored\n")}, {"token": token}),
        ({"ca": cert}, {}),
        ({"cert": cert, "key": save("key", pem["key"])}, {}),
        ({"cert": save("both", pem["key"] + pem["cert"])}, {}),
    ]
    for options, login in variants:
        if not case["valid"]:
            with pytest.raises(ValueError, match="is not (UTF-8 text|a PEM file)"):
                Settings("a", options)
            continue
        settings = Settings("a", options)
        assert settings.authorization == Settings("a", login).authorization
        if "ca" in options:
            assert settings.tls
            assert settings.tls.get_ca_certs(binary_form=True) == [ssl.PEM_cert_to_DER_cert(pem["cert"])]


@pytest.mark.parametrize(
    ("content", "cause"), [(b'"ci:secret"\n', "in quotes"), (b"ci:caf\xe9\n", "token is not UTF-8")]
)
def test_unusable_secret_file_names_its_cause(tmp_path: Path, content: bytes, cause: str) -> None:
    (tmp_path / "token").write_bytes(content)
    with pytest.raises(ValueError, match=cause):
        Settings("a", {"token_file": tmp_path / "token"})


def test_namespace_of_the_native_list_applies_to_the_http_list(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COXSWAIN_SERVERS", "a:1,b:1/namespaces/pay")
    monkeypatch.setenv("COXSWAIN_HTTP_SERVERS", "a:2")
    settings = Settings(None, {})
    assert (settings.urls, settings.namespace) == (["http://a:2"], "pay")


def test_relocate_variable(monkeypatch: pytest.MonkeyPatch) -> None:
    for value, want in ("1", True), (" True ", True), ("0", False), ("FALSE", False), ("", False):
        monkeypatch.setenv("COXSWAIN_RELOCATE", value)
        assert Settings("a,b", {}).relocate == want
        assert Settings("a,b", {"relocate": not want}).relocate != want
        assert Settings("a,b", {"preferred": "b"}).relocate
    monkeypatch.setenv("COXSWAIN_RELOCATE", "yes")
    with pytest.raises(ValueError, match="COXSWAIN_RELOCATE"):
        Settings("a,b", {})


def test_conflict_names_both_namespaces(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COXSWAIN_SERVERS", "a/namespaces/pay")
    monkeypatch.setenv("COX_NAMESPACE", "ads")
    with pytest.raises(ValueError, match=r"COXSWAIN_SERVERS/namespaces/pay .*'ads'.*COX_NAMESPACE"):
        Settings(None, {})


@pytest.mark.parametrize("option", ["token_file", "ca"])
def test_endless_file_is_rejected(option: str) -> None:
    options: Any = {option: "/dev/zero"}
    with pytest.raises(ValueError, match="/dev/zero: larger than 16 MiB"):
        Settings("localhost", options)
