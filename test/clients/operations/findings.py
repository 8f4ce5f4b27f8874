"""Goal: `coracle status` and an alert name each finding, and doing what the message says ends it.
Method: real nodes get into the condition. promtool evaluates the alert rules on what their /metrics say then."""

import itertools
import json
import os
import re
import resource
import subprocess
import time

import full_nodes
import hosts
import mounts
import pytest
from client import wait_until
from cluster import Maker
from monitoring import NAME, RULES, parse
from process import run

MIB = 1 << 20
USED_BY_RULES = set(NAME.findall(RULES.read_text()))


@pytest.fixture
def make_cluster(tmp_path):
    maker = Maker(tmp_path)
    yield maker
    maker.close()


def assert_alert(nodes, alert, fires, code=""):
    """Lets the nodes' metrics stay as they are for 20 minutes or more. promtool's clock begins at 0, so a backup's
    age is kept by giving it the time 1, and beginning that much later."""
    series, begin_s = [], 0
    for node in nodes:
        for (name, labels), value in parse(node.get("/metrics").body.decode())[1].items():
            if name == "coracle_last_backup_timestamp_seconds" and value > 0:
                begin_s, value = int(time.time() - value), 1
            pairs = ",".join(f'{key}="{text}"' for key, text in (*labels, ("job", "coracle"), ("instance", node.name)))
            if name in USED_BY_RULES:
                series.append((f"{name}{{{pairs}}}", value))
    step_s = max(300, begin_s // 4)
    steps = begin_s // step_s + 4
    firing = f'ALERTS{{alertname="{alert}",alertstate="firing",code="{code}"}}'
    test = {
        "interval": f"{step_s}s",
        "input_series": [{"series": name, "values": f"{value:f}+0x{steps}"} for name, value in series],
        "promql_expr_test": [{
            "expr": f"group({firing}) or vector(0)",
            "eval_time": f"{steps * step_s}s",
            "exp_samples": [{"labels": "{}", "value": int(fires)}],
        }],
    }
    path = nodes[0].folder / "alert.yml"
    path.write_text(json.dumps({"rule_files": [str(RULES)], "evaluation_interval": f"{step_s}s", "tests": [test]}))
    done = subprocess.run(["promtool", "test", "rules", path], capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def status(node, *options):
    return run(node.folder, "status", "--node", node.address, *options)


def assert_named(nodes, words, alert, code=""):
    """A warning changes neither the exit status nor /readyz."""
    done = wait_until(words, lambda: re.search(words, (d := status(nodes[0])).stdout) and d, every_s=0.2)
    assert done.returncode == 0 and done.stdout.startswith("attention: ")
    assert all(node.get("/readyz").status == 200 for node in nodes)
    assert_alert(nodes, alert, True, code)
    return done.stdout


def assert_ended(nodes, alert, code=""):
    wait_until("it is healthy", lambda: status(nodes[0]).stdout.startswith("healthy: "), every_s=0.2)
    assert_alert(nodes, alert, False, code)


def set_memory(node, limit_bytes):
    resource.prlimit(node.pid, resource.RLIMIT_DATA, (limit_bytes, resource.getrlimit(resource.RLIMIT_DATA)[1]))


def test_an_old_backup(make_cluster, tmp_path):
    node = make_cluster(1, ["--expect", "1"]).start().wait_leader()
    assert node.put("oar", "{}").status == 201
    assert status(node).stdout.startswith("healthy: ")  # it never had a backup
    assert node.request("POST", f"/v1/cluster/backups?age_ms={27 * 3600_000}").status == 204
    assert_named([node], "The last backup is 27 hours old. Run 'coracle backup FILE'", "CoracleBackupOld")
    run(node.folder, "backup", "--node", node.address, str(tmp_path / "saved"), status=0)
    assert_ended([node], "CoracleBackupOld")


@pytest.mark.skipif(mounts.why_not() is not None, reason=str(mounts.why_not()))
def test_backups_fill_the_disk(make_cluster, tmp_path):
    mounts.enter_namespace()
    cluster = make_cluster(1, ["--expect", "1"])
    with mounts.Tmpfs(tmp_path / "disk", 80) as disk:
        cluster.nodes[0].data_dir = disk.point / "data"
        node = cluster.start().wait_leader()
        assert node.put("oar", "{}").status == 201
        with open(disk.point / "older backups", "wb") as file:
            os.posix_fallocate(file.fileno(), 0, disk.free_bytes - MIB)
        saved = run(node.folder, "backup", "--node", node.address, "--keep", "7", str(disk.point), status=0)
        assert "of 80 MiB free" in saved.stderr
        assert_named([node], "of 80 MiB free on its disk.* move them", "CoracleDiskFillsUp")
        (disk.point / "older backups").unlink()
        assert_ended([node], "CoracleDiskFillsUp")

        with open(disk.point / "older backups", "wb") as file:
            os.posix_fallocate(file.fileno(), 0, disk.free_bytes - 5 * MIB)
        for number in range(6):
            assert node.put(f"sail{number}", json.dumps({"cloth": "x" * 1_000_000})).status == 201
        alert = ("CoracleNoSpaceForSnapshot", "no_space_for_snapshot")
        assert_named([node], r"Add \d+ MiB of disk space", *alert)
        (disk.point / "older backups").unlink()
        assert_ended([node], *alert)
        make_cluster.end(cluster)


def test_documents_near_their_limit(make_cluster):
    node = make_cluster(1, ["--expect", "1", "--max-data-bytes", "100000"]).start().wait_leader()
    assert node.put("oar", json.dumps({"text": "x" * 85000})).status == 201
    assert_named([node], "85 % of the --max-data-bytes.* delete documents", "CoracleNeedsAttention", "data_nearly_full")
    assert node.request("DELETE", "/v1/collections/items/oar").status == 204
    assert_ended([node], "CoracleNeedsAttention", "data_nearly_full")


def test_memory_that_is_nearly_full(make_cluster):
    cluster = make_cluster(1, ["--expect", "1"])
    full_nodes.cap(cluster.nodes[0], 48)
    node = cluster.start().wait_leader()
    numbers = itertools.count(step=full_nodes.BATCH)

    def add_articles():
        full_nodes.store_batch(node, next(numbers))
        # The finding begins at 80 %. The rest is a margin for the memory that an import takes for a moment.
        return re.search(r"uses (88|89|9\d|100) % of", node.get("/v1/cluster").body.decode())

    wait_until("memory is nearly full", add_articles)
    assert_named([node], "MiB of memory at which.* more memory", "CoracleNeedsAttention", "memory_nearly_full")
    set_memory(node, 2048 * MIB)
    assert_ended([node], "CoracleNeedsAttention", "memory_nearly_full")


def test_an_index_that_does_not_fit(make_cluster):
    cluster = make_cluster(1, ["--expect", "1"])
    full_nodes.cap(cluster.nodes[0], 48)
    node = cluster.start().wait_leader()
    assert node.request("PUT", f"{full_nodes.ARTICLES}/indexes/slots").status == 201
    numbers = itertools.count(step=full_nodes.BATCH)

    def add_arrays():
        full_nodes.store_batch(node, next(numbers), lambda n: {"id": str(n), "slots": list(range(1000))})
        return "index_unavailable" in full_nodes.findings(node)

    wait_until("the index gives way", add_arrays)
    wait_until("its memory is free", lambda: status(node).returncode == 0, every_s=0.2)
    assert_named([node], "lacks memory for the index slots.* Add memory", "CoracleNeedsAttention", "index_unavailable")
    set_memory(node, 2048 * MIB)
    assert_ended([node], "CoracleNeedsAttention", "index_unavailable")


def test_a_node_waits_for_memory(make_cluster):
    cluster = make_cluster(3).start()
    leader, (poor, _) = cluster.wait_formed()
    assert poor.stop() == 0
    fields = ["slots", *(f"slots,owner{n}" for n in range(15))]
    for field in fields:
        assert leader.request("PUT", f"/v1/collections/plans/indexes/{field}?unique=true").status == 201
    puts = [
        {"method": "put", "path": f"plans/{n}",
         "body": {"slots": list(range(128 * n, 128 * n + 128)), **{f"owner{k}": n for k in range(15)}}}
        for n in range(500)
    ]
    assert leader.request("POST", "/v1/transactions", json.dumps({"operations": puts})).status == 200
    full_nodes.cap(poor, 32)
    poor.start()
    wait_until("status names it", lambda: "MiB more memory, and applies" in status(leader).stdout, every_s=0.2)
    assert_alert([poor], "CoracleNeedsAttention", True, "waits_for_memory")
    set_memory(poor, 2048 * MIB)
    assert_ended([leader, poor], "CoracleNeedsAttention", "waits_for_memory")


@pytest.mark.skipif(hosts.why_not() is not None, reason=str(hosts.why_not()))
def test_followers_that_cannot_connect(make_cluster, tmp_path):
    with hosts.Network(3) as network:
        cluster = make_cluster.adopt(hosts.HostCluster(tmp_path / "hosts", network)).start()
        leader, (one, other) = cluster.wait_formed()
        nodes = [leader, one, other]
        network.partition([one.place], [other.place])
        words = f"{one.name} cannot connect to node {other.name} at {other.address}"
        page = assert_named(nodes, words, "CoracleLinkBroken")
        assert "; none may fail, because links" in page and not re.search("[1-9] may fail", page)
        assert json.loads(status(leader, "--output", "json").stdout)["may_fail"] == 0

        # The follower's finding stays when the other node is down, but says nothing about the link then.
        assert other.stop() == 0
        wait_until("it is missed", lambda: "out of contact" in (text := status(leader).stdout) and "links" not in text)
        assert "link_broken" in full_nodes.findings(one) and "cannot connect to node" not in status(leader).stdout
        assert_alert([leader, one], "CoracleLinkBroken", False)

        network.heal()
        other.start()
        wait_until("it connects", lambda: "link_broken" not in full_nodes.findings(one))
        assert_ended(nodes, "CoracleLinkBroken")
        make_cluster.end(cluster)


@pytest.mark.elections
def test_two_restored_voters(make_cluster):
    cluster = make_cluster(3).start()
    cluster.wait_formed()
    *restored, survivor = cluster.nodes
    for node in restored:
        node.save_image().start()
    assert cluster.wait_formed()[0].put("oar", "{}").status == 201
    assert survivor.get("/v1/collections/items/oar").status == 200
    survivor.stop()
    for node in restored:
        node.restore_image()
    for node in restored:
        node.start()
    run(survivor.folder, "put", "items", "sail", "{}", "--node", restored[0].address, status=0)
    survivor.start().wait_logged(f"two histories: {survivor.name} has committed")
    assert_named(restored, f"two histories: {survivor.name} refuses", "CoracleCopiedOrRestored", "two_histories")
    survivor.stop()
    survivor.wipe()
    survivor.start()
    assert_ended(cluster.nodes, "CoracleCopiedOrRestored", "two_histories")


@pytest.mark.skipif(mounts.why_not() is not None, reason=str(mounts.why_not()))
def test_a_damaged_file(make_cluster, tmp_path):
    """Method: the repair has to wait, since the disk has no room for a snapshot."""
    mounts.enter_namespace()
    cluster = make_cluster(1, ["--expect", "1", "--scrub-interval", "1s"])
    with mounts.Tmpfs(tmp_path / "disk", 64) as disk:
        cluster.nodes[0].data_dir = disk.point / "data"
        node = cluster.start().wait_leader()
        for number in range(5):
            assert node.put(f"{number}", json.dumps({"text": "x" * 900_000})).status == 201
        wait_until("it has a spare", (node.data_dir / "log/spare").exists)
        (disk.point / "ballast").write_bytes(bytes(disk.free_bytes - MIB))
        wait_until("it sees that", lambda: "MiB free on its disk" in status(node).stdout, every_s=0.2)
        with open(max(node.data_dir.glob("log/0*")), "r+b") as segment:
            segment.write(b"damage")
        assert_named([node], "has 1 damaged file, .* Keep it running", "CoracleDiskDamaged")
        assert_alert([node], "CoracleDiskRepaired", False, "disk_repaired")

        (disk.point / "ballast").unlink()
        assert_named([node], "has repaired 1 damaged file", "CoracleDiskRepaired", "disk_repaired")
        assert_alert([node], "CoracleDiskDamaged", False)
        node.stop()
