"""Connection settings, from arguments and the environment."""

import base64
import copy
import functools
import os
import re
import ssl
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import TypedDict
from urllib.parse import urlsplit

from ._state import log

FILE_BYTES_MAX = 16 << 20
NATIVE_PORT, HTTP_PORT = 7181, 7184

File = str | os.PathLike[str]

test_servers: dict[str, str] = {}  # by URL of each running one, the default servers when it started
server_tests: set[str] = set()  # running tests that use the coxswain_server fixture


class Options(TypedDict, total=False):
    """The keyword arguments of a client.

    From namespace to key, an omitted one comes from its environment variable, such as COX_USER.
    Secrets are read only from files.
    """

    namespace: str
    user: str
    password_file: File
    token_file: File
    """Like password_file, it is read again when the server rejects it."""
    ca: File
    """Enables TLS and names the certificates to trust. An https:// address alone uses the system's."""
    cert: File
    key: File
    password: str
    token: str
    preferred: str | Sequence[str]
    """Those of the servers to try first, and to return to."""
    relocate: bool
    """Move to a preferred or else the nearest server. preferred or COXSWAIN_RELOCATE=1 implies it."""
    name: str
    """Identifies this process in cox sessions and cox why."""
    ttl: float
    """Seconds that the session outlives its last renewal: 1 to 600, by default 10."""
    timeout: float
    """Seconds for which a call is retried: at most 300, by default 30."""


def _variable(name: str) -> str | None:
    return os.environ.get("COXSWAIN_" + name.upper()) or os.environ.get("COX_" + name.upper()) or None


def _default_namespace() -> str | None:
    chosen = _variable("namespace")
    if (ignored := os.environ.get("COX_NAMESPACE")) and ignored != chosen:
        _warn_once(
            f"ignoring namespace {ignored!r} in COX_NAMESPACE, because COXSWAIN_NAMESPACE is set; "
            "give both the same value"
        )
    return chosen


def _warn_of_dropped_namespace(used: str | None) -> None:
    for variable in "COXSWAIN_SERVERS", "COXSWAIN_HTTP_SERVERS":
        match = re.search(r"[^/]/namespaces/([^/,\s]+)", os.environ.get(variable, ""))
        if match and match[1] != used:
            _warn_once(
                f"ignoring namespace {match[1]!r} in {variable}, because this client names its own servers; "
                "to use it, pass the option namespace or also set COX_NAMESPACE"
            )
            return


def _are_test_servers(urls: list[str]) -> bool:
    return all(url.replace("//localhost:", "//127.0.0.1:") in test_servers for url in urls)


@functools.cache
def _warn_once(message: str) -> None:
    log.warning("%s", message)


def default_servers() -> str:
    return os.environ.get("COXSWAIN_HTTP_SERVERS") or os.environ.get("COXSWAIN_SERVERS") or "127.0.0.1"


def _flag(name: str) -> bool:
    value = os.environ.get(name, "").strip().lower()
    if value not in ("", "0", "false", "1", "true"):
        raise ValueError(f"{name} must be 1, true, 0 or false, not {os.environ[name]!r}")
    return value in ("1", "true")


class Settings:
    def __init__(self, servers: str | Sequence[str] | None, options: Options) -> None:
        if unknown := options.keys() - Options.__annotations__.keys():
            raise TypeError(f"unknown option {min(unknown)!r}")
        if empty := [name for name, value in options.items() if value == ""]:
            raise ValueError(f"{empty[0]} is empty; give it a value or omit it")
        self.ttl, self.timeout = options.get("ttl", 10.0), options.get("timeout", 30.0)
        self.name = options.get("name")
        if not 1 <= self.ttl <= 600:
            raise ValueError(f"ttl must be 1 to 600 seconds, not {self.ttl}")
        if not 0 < self.timeout <= 300:  # the cluster remembers a write for ten minutes
            raise ValueError(f"timeout must be positive and at most 300 seconds, not {self.timeout}")
        self.namespace = options.get("namespace") or _default_namespace()
        self._read_login(options)

        ca = options.get("ca") or _variable("ca")
        cert, key = options.get("cert") or _variable("cert"), options.get("key") or _variable("key")
        self._is_default = servers is None
        if servers is None:
            servers, native = default_servers(), os.environ.get("COXSWAIN_SERVERS", "")
            if root := re.search(r"(?<![:/])/[^,]*", native):  # its namespace applies to either list
                self._url("COXSWAIN_SERVERS" + root[0].strip(), secure=False)
        self.urls = self._urls(servers, bool(ca or cert))
        if not self._is_default and "namespace" not in options and self.namespace == _variable("namespace"):
            _warn_of_dropped_namespace(self.namespace)
        if test_servers and default_servers() not in test_servers.values():  # the test has set them
            self._is_default &= _are_test_servers(self.urls)  # a later test has another server
        preferred = self._urls(options.get("preferred") or (), bool(ca or cert))
        self.preferred = [url for url in self.urls if url in preferred]
        if "relocate" in options:
            self.relocate = options["relocate"]
        else:
            self.relocate = _flag("COXSWAIN_RELOCATE") or bool(self.preferred)
        if not self.urls:
            raise ValueError("the list of servers is empty")
        self.tls: ssl.SSLContext | None = None
        self.http2_tls: ssl.SSLContext | None = None
        self._tls_files = ca, cert, key
        self._tls_contents: list[str | None] | None = None
        self.authorization = self.read_login()
        if any(url.startswith("https:") for url in self.urls):
            self._reload_tls()
        self.renewable = bool(cert) and all(os.path.isfile(file) for file in self._tls_files if file)
        """There is a client certificate, and the files can be read again, unlike a pipe."""

    def check_isolated(self) -> None:
        """Keep a test from reaching the developer's own cluster through the default servers."""
        if (test_servers or server_tests) and self._is_default and not _are_test_servers(self.urls):
            raise RuntimeError(
                f"a test server is running, but this client defaults to {self.urls[0]}; pass it an "
                "address, or create it during a test that uses the coxswain_server fixture"
            )

    def _urls(self, servers: str | Sequence[str], secure: bool) -> list[str]:
        addresses = servers.split(",") if isinstance(servers, str) else servers
        return [self._url(address.strip(), secure) for address in addresses]

    def _url(self, address: str, secure: bool) -> str:
        parts = urlsplit(address if "://" in address else f"{'https' if secure else 'http'}://{address}")
        if parts.scheme not in ("http", "https") or not parts.hostname or parts.username or parts.query:
            raise ValueError("invalid server address; want HOST, HOST:PORT or an http(s) URL without a login")
        if secure and parts.scheme == "http":
            raise ValueError(f"{address} is plaintext, but a CA or certificate is configured")
        if parts.path.strip("/"):
            parent, _, name = parts.path.strip("/").partition("/")
            if parent != "namespaces" or not name or "/" in name:
                raise ValueError(f"{address}: the only path allowed is /namespaces/NAME, for one namespace")
            if self.namespace not in (None, name):
                raise ValueError(
                    f"{address} conflicts with namespace {self.namespace!r}, which another address, "
                    "the option namespace, COXSWAIN_NAMESPACE or COX_NAMESPACE selects"
                )
            self.namespace = name
        if parts.port != NATIVE_PORT and (parts.port or "://" in address):
            return f"{parts.scheme}://{parts.netloc}"
        return f"{parts.scheme}://{parts.netloc.removesuffix(f':{NATIVE_PORT}')}:{HTTP_PORT}"

    def _read_login(self, options: Options) -> None:
        self._user = options.get("user") or _variable("user")
        self._password, self._token = options.get("password"), options.get("token")
        self._password_file, self._token_file = options.get("password_file"), options.get("token_file")
        if not (self._password or self._token or self._password_file or self._token_file):
            self._password_file, self._token_file = _variable("password_file"), _variable("token_file")
        secrets = [s for s in (self._password, self._token, self._password_file, self._token_file) if s]
        if len(secrets) > 1:
            raise ValueError("give only one password or token")
        if not (self._token or self._token_file) and bool(self._user) != bool(secrets):
            raise ValueError("a user and a password must be given together")

    def credentials(self) -> object:
        """Return a value that changes when the files have supplied new ones."""
        return self.authorization, self.tls

    @property
    def has_secret_file(self) -> bool:
        return bool(self._token_file or self._password_file)

    @property
    def certificate(self) -> str | None:
        """The client certificate of new connections."""
        return self._tls_contents[1] if self._tls_contents else None

    def read_certificate(self) -> str | None:
        return _read_pem(self._tls_files[1]) if self._tls_files[1] else None

    def with_current_tls(self) -> Settings:
        """Return a copy that has reread the TLS files."""
        current = copy.copy(self)
        current._reload_tls()
        return current

    def adopt_tls(self, other: Settings) -> None:
        if other._tls_contents != self._tls_contents:
            self.tls, self.http2_tls, self._tls_contents = other.tls, other.http2_tls, other._tls_contents

    def _reload_tls(self) -> None:
        contents = [_read_pem(file) if file else None for file in self._tls_files]
        if contents == self._tls_contents:
            return
        _, cert, key = self._tls_files
        try:
            tls, http2_tls = (ssl.create_default_context(cadata=contents[0]) for _ in range(2))
            for context in tls, http2_tls:
                # This default rejects CAs that the servers and other clients accept.
                context.verify_flags &= ~ssl.VERIFY_X509_STRICT
                if cert:
                    with (
                        _openssl_path(cert, contents[1]) as cert_path,
                        _openssl_path(key or cert, contents[2] or contents[1]) as key_path,
                    ):
                        context.load_cert_chain(cert_path, key_path, password="")  # never prompt
        except ssl.SSLError as e:
            raise ValueError(f"cannot load {', '.join(str(f) for f in self._tls_files if f)}: {e}") from e
        http2_tls.set_alpn_protocols(["h2"])
        self.tls, self.http2_tls, self._tls_contents = tls, http2_tls, contents

    def read_login(self) -> str | None:
        """Return the value of the Authorization header."""
        token = _read_secret(self._token_file) if self._token_file else self._token
        password = _read_secret(self._password_file) if self._password_file else self._password
        if token:
            if not re.fullmatch(r"[!-~]+", token := token.strip()):
                raise ValueError("the token contains a space, control or non-ASCII character")
            if token[0] in "\"'":
                raise ValueError("the token is in quotes; remove them")
            return "Bearer " + token
        if password:
            return "Basic " + base64.b64encode(f"{self._user}:{password}".encode()).decode()
        return None


def _read_bytes(file: File) -> bytes:
    """Limit the size, so that naming a backup or a device by mistake does not exhaust the memory."""
    with Path(file).open("rb") as source:
        content = source.read(FILE_BYTES_MAX + 1)
    if len(content) > FILE_BYTES_MAX:
        raise ValueError(f"{file}: larger than 16 MiB; check that this is the right file")
    return content


def _read_text(file: File, errors: str = "strict") -> str:
    content = _read_bytes(file)
    utf16 = content[:2] in (b"\xff\xfe", b"\xfe\xff")
    return re.sub(r"\r\n?", "\n", content.decode("utf-16" if utf16 else "utf-8-sig", errors))


def _read_pem(file: File) -> str:
    text = _read_text(file, "ignore").encode("ascii", "ignore").decode()  # ssl rejects non-ASCII comments
    if "-----BEGIN " not in text:
        raise ValueError(f"{file} is not a PEM file")
    return text.replace("----------BEGIN ", "-----\n-----BEGIN ")  # concatenated without a final newline


@contextmanager
def _openssl_path(file: File, text: str | None) -> Iterator[File]:
    """Yield a path from which OpenSSL can read text, the decoded content of file, once.

    The ssl module takes a certificate and key only as paths, and does not decode them. A pipe keeps
    the converted key off the disk. Without /dev/fd, as on Windows, OpenSSL gets the file as it is.
    """
    content = (text or "").encode()
    if os.name != "posix" or (os.path.isfile(file) and _read_bytes(file) == content):
        yield file
        return
    reader, writer = os.pipe()
    with open(reader, "rb", 0):
        with open(writer, "wb", 0) as pipe:
            os.set_blocking(writer, False)  # nothing reads it yet
            fits = pipe.write(content) == len(content)
        path = f"/dev/fd/{reader}"
        yield path if fits and os.path.exists(path) else file


def _read_secret(file: File) -> str:
    try:
        text = _read_text(file)
    except UnicodeDecodeError:
        raise ValueError(f"{file} is not UTF-8 text; save it as UTF-8") from None  # it holds the secret
    secret = text.partition("\n")[0]
    if "\0" in secret:  # such as UTF-16 without a byte order mark
        raise ValueError(f"{file} is not UTF-8 text; save it as UTF-8")
    if not secret:
        raise ValueError(f"{file}: the first line is empty; it must be the password or token")
    return secret
