#!/usr/bin/env python3
"""Packs coxswain and cox for one system into a wheel and an npm tarball.

Neither has dependencies or install scripts. Both take the client packages' version, and the same
input gives the same bytes.
"""

import argparse
import base64
import gzip
import hashlib
import io
import json
import stat
import tarfile
import zipfile
from pathlib import Path

SUMMARY = "The coxswain server and its shell, cox"
PROGRAMS = ("coxswain", "cox")
LICENSES = ("LICENSE", "THIRD_PARTY_LICENSES")
# The Linux programs are static, so they run with any libc. Go 1.27, which builds releases, needs macOS 13.
WHEEL_PLATFORMS = {
    "linux-amd64": "manylinux2014_x86_64.musllinux_1_1_x86_64",
    "linux-arm64": "manylinux2014_aarch64.musllinux_1_1_aarch64",
    "darwin-amd64": "macosx_13_0_x86_64",
    "darwin-arm64": "macosx_13_0_arm64",
}


def mode(path: str) -> int:
    return 0o755 if Path(path).name in PROGRAMS else 0o644


def write_wheel(system: str, version: str, source: Path, out: Path) -> None:
    version = version.replace("-", "")  # 1.0.0-rc1 is 1.0.0rc1 in Python
    name = f"coxswain_server-{version}"
    info = f"{name}.dist-info"
    platforms = WHEEL_PLATFORMS[system]
    metadata = ["Metadata-Version: 2.4", "Name: coxswain-server", f"Version: {version}", f"Summary: {SUMMARY}"]
    metadata += ["Requires-Python: >=3.15"]
    metadata += ["License-Expression: Apache-2.0", *(f"License-File: {file}" for file in LICENSES)]
    wheel = ["Wheel-Version: 1.0", "Generator: coxswain", "Root-Is-Purelib: false"]
    wheel += [f"Tag: py3-none-{platform}" for platform in platforms.split(".")]

    files = {f"{name}.data/scripts/{file}": (source / file).read_bytes() for file in PROGRAMS}
    files |= {f"{info}/licenses/{file}": (source / file).read_bytes() for file in LICENSES}
    files[f"{info}/METADATA"] = lines(metadata)
    files[f"{info}/WHEEL"] = lines(wheel)
    record = [f"{path},sha256={digest(data)},{len(data)}" for path, data in files.items()]
    files[f"{info}/RECORD"] = lines([*record, f"{info}/RECORD,,"])

    with zipfile.ZipFile(out / f"{name}-py3-none-{platforms}.whl", "w") as archive:
        for path, data in files.items():
            entry = zipfile.ZipInfo(path)
            entry.external_attr = (stat.S_IFREG | mode(path)) << 16
            archive.writestr(entry, data, zipfile.ZIP_DEFLATED)


def lines(texts: list[str]) -> bytes:
    return "".join(text + "\n" for text in texts).encode()


def digest(data: bytes) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(data).digest()).decode().rstrip("=")


def write_npm_package(system: str, version: str, source: Path, out: Path) -> None:
    platform, cpu = system.replace("amd64", "x64").split("-")
    name = f"coxswain-server-{platform}-{cpu}"
    manifest = {
        "name": name,
        "version": version,
        "description": SUMMARY,
        "license": "Apache-2.0",
        "os": [platform],
        "cpu": [cpu],
        "bin": {program: program for program in PROGRAMS},
        "preferUnplugged": True,  # Yarn cannot run a program from its zip cache
    }
    files = {"package.json": lines([json.dumps(manifest, indent=2)])}
    files |= {file: (source / file).read_bytes() for file in PROGRAMS + LICENSES}
    with (
        gzip.GzipFile(out / f"{name}-{version}.tgz", "wb", compresslevel=6, mtime=0) as compressed,
        tarfile.open(fileobj=compressed, mode="w") as archive,
    ):
        for path, data in files.items():
            entry = tarfile.TarInfo(f"package/{path}")
            entry.size = len(data)
            entry.mode = mode(path)
            archive.addfile(entry, io.BytesIO(data))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("system", choices=WHEEL_PLATFORMS)
    parser.add_argument("source", type=Path, help="directory with " + ", ".join(PROGRAMS + LICENSES))
    parser.add_argument("out", type=Path, help="directory for the packages")
    args = parser.parse_args()
    client = Path(__file__).resolve().parent.parent / "client/typescript/package.json"
    version = json.loads(client.read_text())["version"]
    write_wheel(args.system, version, args.source, args.out)
    write_npm_package(args.system, version, args.source, args.out)


if __name__ == "__main__":
    main()
