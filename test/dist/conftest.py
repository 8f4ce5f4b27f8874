"""Fixtures for the tests of `make dist`. run.sh starts them, as root and in a network of their own."""

import os
import subprocess
from pathlib import Path

import pytest
from cluster import Maker


@pytest.fixture
def make_cluster(tmp_path):
    maker = Maker(tmp_path)
    yield maker
    for node in (node for cluster in maker.made for node in cluster.nodes):
        print(*(f"---- {title}\n{lines}" for title, lines in node.log_tails()), sep="\n")  # shown after a failure
    maker.close()


@pytest.fixture(scope="session")
def own():
    """This machine's architecture."""
    return subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()


@pytest.fixture(scope="session")
def product():
    """product(pattern) is the one file of `make dist` with such a name."""

    def find(pattern):
        files = list(Path(os.environ["CORACLE_DIST"]).glob(pattern))
        if not files:
            pytest.skip(f"not built: {pattern}")
        (file,) = files
        return file

    return find


@pytest.fixture(scope="session")
def unpack(product):
    """unpack(architecture, folder) unpacks that archive as the manual says, and returns the program."""

    def run(architecture, folder):
        folder.mkdir(parents=True, exist_ok=True)
        archive = product(f"coracle-*-linux-{architecture}.tar.gz")
        subprocess.run(["tar", "-xf", archive, "-C", folder, "--strip-components=1", "--no-overwrite-dir"], check=True)
        return folder / "bin/coracle"

    return run
