"""Packs a static program as an archive, a Debian package and a container image, each with its checksum.

    pack.py BUILD ARCHITECTURE FOLDER

BUILD is that of program.sh. The files in FOLDER depend on the build and on SOURCE_DATE_EPOCH alone, and not on the
time, the user or the umask."""

import gzip
import hashlib
import io
import json
import os
import re
import shlex
import subprocess
import sys
import tarfile
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

CONTAINERFILE = Path(__file__).resolve().parents[1] / "containers/Containerfile"
# A name without a host would stand for a public registry's image, which is somebody else's.
IMAGE = "localhost/coracle"
OCI = "application/vnd.oci.image"
EPOCH = int(os.environ["SOURCE_DATE_EPOCH"])


@dataclass
class Entry:
    """A file in an archive, or a folder if it has no content."""

    content: bytes | None = None
    is_program: bool = False
    owner: int = 0
    mode: int | None = None  # by default, all may read and only the owner may write


def tar(entries: dict[str, Entry]) -> bytes:
    folders = {str(folder): Entry() for name in entries for folder in Path(name).parents[:-1]}
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w", format=tarfile.USTAR_FORMAT) as archive:
        for name, entry in sorted((folders | entries).items()):
            header = tarfile.TarInfo(name)
            header.type = tarfile.DIRTYPE if entry.content is None else tarfile.REGTYPE
            header.mode = entry.mode or (0o755 if entry.content is None or entry.is_program else 0o644)
            header.uid = header.gid = entry.owner
            header.mtime, header.size = EPOCH, len(entry.content or b"")
            archive.addfile(header, io.BytesIO(entry.content or b""))
    return packed.getvalue()


def compress(data: bytes) -> bytes:
    packed = io.BytesIO()
    with gzip.GzipFile(fileobj=packed, mode="wb", mtime=0) as file:
        file.write(data)
    return packed.getvalue()


def sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def run(*command: str | Path, **variables: str) -> None:
    subprocess.run(command, env=os.environ | variables, stdout=subprocess.DEVNULL, check=True, umask=0o022)


def installed_files(build: Path) -> dict[str, Entry]:
    """What `make install` puts below /usr/local, without the library."""
    with tempfile.TemporaryDirectory() as stage:
        run("cmake", "--install", build, "--component", "program", "--prefix", "/usr/local", "--strip", DESTDIR=stage)
        prefix = Path(stage, "usr/local")
        # Unpacking a newer archive must not replace the configuration.
        (prefix / "etc/coracle/coracle.env").rename(prefix / "share/doc/coracle/coracle.env")
        files = (path for path in prefix.rglob("*") if path.is_file())
        return {str(path.relative_to(prefix)): Entry(path.read_bytes(), path.parent.name == "bin") for path in files}


def debian_package(build: Path) -> bytes:
    with tempfile.TemporaryDirectory() as folder:
        run("cpack", "--config", build / "CPackConfig.cmake", "-G", "DEB", "-B", folder)
        (package,) = Path(folder).glob("*.deb")
        return package.read_bytes()


def image(program: Entry, architecture: str) -> bytes:
    """The image of the Containerfile's last stage, as an OCI archive."""
    stage = CONTAINERFILE.read_text().rpartition("\nFROM scratch\n")[2]
    said = dict(re.findall(r"^([A-Z]+) (.*)$", stage, re.M))
    health, _, health_command = said["HEALTHCHECK"].partition(" CMD ")
    settings = {
        "User": said["USER"],
        "Env": shlex.split(said["ENV"]),
        "WorkingDir": said["WORKDIR"],
        "Entrypoint": json.loads(said["ENTRYPOINT"]),
        "Cmd": json.loads(said["CMD"]),
        "Volumes": {said["VOLUME"]: {}},
        "ExposedPorts": {port: {} for port in said["EXPOSE"].split()},
        "Healthcheck": {"Test": ["CMD", *json.loads(health_command)]} | {
            name.title().replace("-", ""): int(seconds) * 10**9
            for name, seconds in re.findall(r"--([\w-]+)=(\d+)s", health)
        },
    }
    volume = Entry(owner=int(said["USER"].partition(":")[0]))
    layer = tar({"usr/bin/coracle": program, said["VOLUME"][1:]: volume, "tmp": Entry(mode=0o1777)})
    entries: dict[str, Entry] = {}

    def encode(value: Any) -> bytes:
        return json.dumps(value, sort_keys=True).encode()

    def add_blob(kind: str, content: bytes) -> dict[str, Any]:
        entries[f"blobs/sha256/{sha256(content)}"] = Entry(content)
        return {"mediaType": f"{OCI}.{kind}", "digest": f"sha256:{sha256(content)}", "size": len(content)}

    platform = {"os": "linux", "architecture": architecture}
    created = {"created": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(EPOCH))}
    root = {"type": "layers", "diff_ids": [f"sha256:{sha256(layer)}"]}
    config = platform | created | {"config": settings, "rootfs": root, "history": [created]}
    parts = add_blob("config.v1+json", encode(config)), add_blob("layer.v1.tar+gzip", compress(layer))
    manifest = {"schemaVersion": 2, "mediaType": f"{OCI}.manifest.v1+json", "config": parts[0], "layers": parts[1:]}
    name = f"{IMAGE}:latest"
    listed = add_blob("manifest.v1+json", encode(manifest)) | {
        "platform": platform,
        "annotations": {"io.containerd.image.name": name, "org.opencontainers.image.ref.name": name},
    }
    entries["oci-layout"] = Entry(encode({"imageLayoutVersion": "1.0.0"}))
    entries["index.json"] = Entry(encode({"schemaVersion": 2, "manifests": [listed]}))
    # Docker's older image store reads this list instead of the index.
    paths = [f"blobs/{part['digest'].replace(':', '/')}" for part in parts]
    entries["manifest.json"] = Entry(encode([{"Config": paths[0], "RepoTags": [name], "Layers": paths[1:]}]))
    return tar(entries)


def main(build: Path, architecture: str, folder: Path) -> None:
    (version,) = re.findall(r"^CMAKE_PROJECT_VERSION:\w+=(.*)$", (build / "CMakeCache.txt").read_text(), re.M)
    files = installed_files(build)
    top = f"coracle-{version}-linux-{architecture}"
    products = {
        f"{top}.tar.gz": compress(tar({f"{top}/{name}": entry for name, entry in files.items()})),
        f"coracle_{version}_{architecture}.deb": debian_package(build),
        f"coracle-{version}-image-{architecture}.tar": image(files["bin/coracle"], architecture),
    }
    folder.mkdir(parents=True, exist_ok=True)
    for name, content in products.items():
        (folder / name).write_bytes(content)
        (folder / f"{name}.sha256").write_text(f"{sha256(content)}  {name}\n")
        print(f"{len(content) / 1e6:5.1f} MB  {sha256(content)[:16]}  {folder / name}")


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve(), sys.argv[2], Path(sys.argv[3]))
