"""A wrapper has printed its own lines around a backup. The command stores nothing, and its advice repairs the file."""

import re
import subprocess
from pathlib import Path

from cluster import Maker
from process import run


def test_the_advice_repairs_the_file(make_cluster: Maker, tmp_path: Path) -> None:
    node = make_cluster(1).start().wait_leader()
    assert node.put("oar", "{}").status == 201
    backup = run(tmp_path, "backup", "--node", node.address, status=0).stdout
    assert node.request("DELETE", "/v1/collections/items?drop=true").status == 204
    file = tmp_path / "FILE"
    file.write_text(f"starting\n\n{backup}exit code: 0\n")
    restore = ["restore", "--node", node.address]

    for fault in ("begins in line 3", "from line 4 on"):
        with file.open() as redirected:
            assert fault in run(tmp_path, *restore, "-", stdin=redirected, status=1).stderr
        assert fault in run(tmp_path, *restore, "--edited", file, status=1).stderr
        assert node.get("/v1/collections").json() == []
        error = run(tmp_path, *restore, "--check", "-", input=file.read_text(), status=1).stderr
        (command,) = re.findall(r"'(.* FILE >NEW)'", error)
        subprocess.run(["sh", "-c", command], cwd=tmp_path, check=True)
        (tmp_path / "NEW").replace(file)

    run(tmp_path, *restore, file, status=0)
    assert node.get("/v1/collections/items/oar").status == 200
