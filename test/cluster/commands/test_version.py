"""The program says which version it is: its number, its commit and its protocol version."""

import json
import re
import subprocess
from pathlib import Path

import pytest
from fake_node import VIEW, ok
from process import BINARY, run
from releases import RELEASES

SOURCE = Path(__file__).resolve().parents[3]


def version():
    """Returns the number, the commit or None, and the protocol version."""
    line = subprocess.run([BINARY, "version"], capture_output=True, text=True, check=True).stdout
    match = re.fullmatch(r"coracle (\d+\.\d+\.\d+) \((?:commit ([0-9a-f]{8}(?:-modified)?), )?protocol (\d+)\)\n", line)
    assert match, line
    return match[1], match[2], int(match[3])


def test_a_new_protocol_has_a_new_number():
    number, _, protocol = version()
    released = {release.version: release.protocol for release in RELEASES}
    assert released.get(number, protocol) == protocol, f"{number} is released: raise the version in CMakeLists.txt"
    assert f"\n## {number}" in (SOURCE / "CHANGELOG.md").read_text()


def test_all_places_tell_the_same(trio, tmp_path):
    """Goal: GET /, GET /v1/cluster, the metrics and `coracle status` agree with `coracle version`."""
    number, commit, protocol = version()
    leader, _ = trio.wait_formed()
    told = {"version": number, "commit": commit, "protocol_version": protocol}
    assert told.items() <= leader.about().items()
    assert [member["protocol_version"] for member in leader.view()["members"]] == [protocol] * 3
    assert leader.view()["protocol_version"] == protocol
    labels = f'version="{number}",commit="{commit or ""}",protocol_version="{protocol}"'
    assert f"\ncoracle_build_info{{{labels}}} 1\n" in leader.get("/metrics").body.decode()

    nodes = json.loads(run(tmp_path, "status", "--node", leader.address, "--output", "json").stdout)["nodes"]
    assert [told.items() <= node.items() for node in nodes] == [True] * 3
    page = run(tmp_path, "status", "--node", leader.address).stdout
    assert page.count(f"  {number} ({f'commit {commit}, ' if commit else ''}protocol {protocol})  ") == 3
    assert "differ" not in page
    finished = f"The upgrade is finished: the cluster has protocol version {protocol}.\n"
    assert run(tmp_path, "upgrade", "--node", leader.address, status=0).stdout == finished


@pytest.mark.parametrize("releases, lines", [
    (["0.4.0", "0.4.0"], ["a runs 0.4.0: upgrade it to {own}.", "b runs 0.4.0: upgrade it to {own}."]),
    (["90.10.0", "90.9.0"], ["b runs 90.9.0: upgrade it to 90.10.0."]),
    (["90.0.0", None], ["The version of b is unknown: see 'coracle status'."]),
])
def test_upgrade_names_older_releases_of_the_same_protocol(fake_node, tmp_path, releases, lines):
    """Goal: the newest release among the command and the nodes counts, by its numbers."""
    own, _, protocol = version()
    nodes = [fake_node("a"), fake_node("b")]
    members = [node.member(protocol_version=protocol) for node in nodes]
    for node, release in zip(nodes, releases):
        if release:
            node.replies["GET", VIEW] = ok(node.view(members, nodes[0], protocol_version=protocol))
            node.replies["GET", "/"] = ok({"version": release, "protocol_version": protocol})
    told = run(tmp_path, "upgrade", "--node", nodes[0].address, status=0).stdout.splitlines()
    assert told == [f"The cluster has protocol version {protocol}."] + [line.format(own=own) for line in lines]
