"""The releases of test/releases.txt, the oldest first."""

import re
import subprocess
from pathlib import Path
from typing import NamedTuple

LIST = Path(__file__).resolve().parents[1] / "releases.txt"


class Release(NamedTuple):
    version: str
    protocol: int
    commit: str


def read_releases() -> list[Release]:
    rows = [line.split() for line in LIST.read_text().splitlines() if line and not line.startswith("#")]
    return [Release(version, int(protocol), commit) for version, protocol, commit in rows]


RELEASES = read_releases()
LAST_RELEASE = RELEASES[-1]


def release_of(version: str) -> Release:
    for release in RELEASES:
        if release.version == version:
            return release
    raise LookupError(f"{LIST} has no release {version}")


def protocol_of(program: str) -> int:
    """Returns the newest protocol version that a program knows."""
    (number,) = re.findall(r"protocol (\d+)", subprocess.check_output([program, "version"], text=True))
    return int(number)
