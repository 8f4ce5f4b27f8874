"""Goal: `coracle status --check` is silent on a sound cluster, and names each problem. Method: real nodes that get the
problem. The unit test test_cmd_status_text has the exact thresholds, and the cluster that never had a backup."""

import json
import os
import re
import subprocess
from pathlib import Path

import monitoring
import mounts
import pytest
from certificates import Authority
from client import LOOPBACK, wait_until
from fake_node import ok
from members.test_standby import add_standby, wait_copied
from process import BINARY, clean_environment, free_port, run
from recovery.test_moments import can_fake_time, faketime
from shop import declare_table
from storage.test_scrub import SCRUBS, flip


def check(node, *options, **environment):
    """Returns the lines, after it has compared them with the exit status."""
    done = run(node.folder, "status", "--check", "--node", node.url, *options, **environment)
    assert (done.returncode, done.stderr) == (1 if done.stdout else 0, ""), done
    return done.stdout.splitlines()


def wait_problem(node, pattern, *options):
    def look():
        lines = check(node, *options)
        return lines if any(re.search(pattern, line) for line in lines) else None

    return wait_until(f"the check says: {pattern}", look)


def shortage_of_machine(node):
    """The nodes report this machine's disk and memory. Returns patterns for the lines that a shortage causes."""
    values = {name: value for (name, _), value in monitoring.parse(node.get("/metrics").body.decode())[1].items()}
    patterns = []
    if values["coracle_memory_free_bytes"] < 0.3 * values["coracle_memory_limit_bytes"]:
        patterns += [r"Node \S+ has only \d+ of \d+ MiB of memory left"]
        patterns += [r"Node \S+ uses \d+ % of the \d+ MiB of memory"]
    if values.get("coracle_disk_free_bytes", 0) < 0.11 * values.get("coracle_disk_size_bytes", 0):
        patterns += [r"Node \S+ has (only )?\d+ of \d+ MiB free on its disk"]
    return patterns


def without(patterns, lines):
    return [line for line in lines if not any(re.match(pattern, line) for pattern in patterns)]


def wait_sound(node):
    """Waits until the check reports nothing but the machine's shortage. Returns the patterns of that."""
    shortage = shortage_of_machine(node)
    wait_until("the check is silent", lambda: without(shortage, check(node)) == [])
    return shortage


def lose_one_after_the_other(cluster):
    leader, (first, second) = cluster.wait_formed()
    assert leader.put("a", "{}").status == 201
    shortage = wait_sound(second)

    first.kill()
    failover, away, unreached = without(shortage, wait_problem(second, f"^Node {first.name} is out of contact"))
    assert failover.startswith("Writes stop if one more voter fails") and f"'coracle remove {first.name}'" in away
    assert unreached.startswith(f"Node {first.name} cannot be reached from here")
    run(leader.folder, "status", "--node", leader.address, status=0)

    second.kill()
    wait_problem(leader, "^The cluster accepts no writes: ")
    leader.kill()
    assert f"cannot connect to {leader.address}" in check(leader)[1]


def test_members_are_lost(trio):
    lose_one_after_the_other(trio)


def test_a_members_clock_is_wrong(make_cluster, tmp_path):
    if not can_fake_time(tmp_path):
        pytest.skip("this needs libfaketime, and a program that can load it")
    cluster = make_cluster(3)
    fast = cluster.nodes[0]
    fast.environment |= faketime() | {"FAKETIME": "+5h"}
    leader, _ = cluster.start().wait_formed()

    def about_clocks(node, **environment):
        return [line.split(". ")[0] for line in check(node, **environment) if "clock" in line]

    assert about_clocks(leader) == [f"The clock of node {fast.name} is 5h ahead of this host's"]
    # A wrong clock on the checking host accuses no sound member.
    assert about_clocks(leader, **faketime(), FAKETIME="-1h") == [
        f"The clock of node {fast.name} is 5h ahead of the other nodes' clocks"
    ]


def test_options_that_contradict_it(tmp_path):
    for option in "--watch", "--ready":
        assert f"--check and {option} exclude each other" in run(tmp_path, "status", "--check", option, status=2).stderr


def check_with_tokens_and_an_old_backup(cluster):
    node = cluster.wait_leader()
    shortage = wait_sound(node)
    assert node.request("POST", f"/v1/cluster/backups?age_ms={27 * 3600 * 1000}").status == 204
    secret = {"CORACLE_SECRET_FILE": str(cluster.folder / "secret")}

    def token(*words):
        return run(node.folder, "token", *words, "--yes", "--node", node.address, status=0, **secret).stdout.strip()

    whole = token("add", "check", "--may", "watch")
    limited = token("add", "shop", "--may", "read", "--collections", "items")
    token("set", "anyone", "--may", "nothing")
    (overdue,) = without(shortage, check(node, CORACLE_TOKEN=whole))
    assert overdue.startswith("The last backup is 27 hours old. Run")
    seen, unseen = without(shortage, check(node, CORACLE_TOKEN=limited))
    assert seen == overdue and "cannot be checked without the permission to watch all collections" in unseen
    assert check(node)[0].startswith("The cluster cannot be checked")
    report = json.loads(check(node, "--output=json", **secret)[0])
    assert list(report) == ["problems"] and without(shortage, report["problems"]) == [overdue]


@pytest.mark.long
def test_tokens_and_an_old_backup(make_cluster):
    check_with_tokens_and_an_old_backup(make_cluster(1).start())


@pytest.mark.long
def test_a_standby_is_away(trio):
    leader, _ = trio.wait_formed()
    standby = add_standby(trio).start()
    wait_copied(leader, standby)
    shortage = wait_sound(leader)
    standby.kill()
    assert len(without(shortage, wait_problem(leader, "^Standby s is out of contact"))) == 1


def check_a_certificate_that_runs_out(cluster, folder):
    authority = Authority(folder, days=10)
    (node,) = cluster.nodes
    node.options += authority.options(LOOPBACK, begins_in_s=-80 * 86400, ends_in_s=5 * 86400 + 3600)
    node.start().wait_logged("ready")
    wait_problem(node, "^The certificate of node a expires in 5d. Overwrite", "--ca", authority.file)


@pytest.mark.long
def test_a_certificate_runs_out(make_cluster, tmp_path):
    check_a_certificate_that_runs_out(make_cluster(1), tmp_path)


@pytest.mark.long
def test_a_disk_fills_up(make_cluster, tmp_path):
    if why := mounts.why_not():
        pytest.skip(why)
    mounts.enter_namespace()
    (node,) = make_cluster(1).nodes
    with mounts.Tmpfs(tmp_path / "disk", 200) as disk:
        node.data_dir = disk.point / "data"
        try:
            wait_sound(node.start().wait_ready())
            assert node.put("a", "{}").status == 201
            wait_until("the node has its spare segment", (node.data_dir / "log/spare").exists)
            (disk.point / "other").write_bytes(bytes(disk.free_bytes - (16 << 20)))
            wait_problem(node, r"^Node a has only 1\d of 200 MiB free on its disk")
            assert run(tmp_path, "status", "--node", node.address, status=0).stdout.startswith("healthy")
        finally:
            node.stop()


@pytest.mark.long
def test_a_followers_disk_was_repaired(make_cluster):
    leader, (follower, _) = make_cluster(3, SCRUBS).start().wait_formed()
    assert leader.put("a", "{}").status == 201
    wait_sound(leader)
    flip(follower.data_dir / "meta-1")
    wait_problem(leader, f"^Node {follower.name} has repaired 1 damaged file")
    run(leader.folder, "status", "--node", leader.address, status=0)


def test_each_crontab_of_the_manual_finds_the_program():
    """Cron's own PATH is /usr/bin:/bin, but the archive and `make install` put the program into /usr/local/bin."""
    manual = "".join(page.read_text() for page in monitoring.GUIDE.parent.rglob("*.md"))
    crontabs = re.findall(r"^```cron(?:tab)?\n(.*)", manual, re.M)
    assert crontabs and set(crontabs) == {"PATH=/usr/local/bin:/usr/bin:/bin"}


@pytest.mark.long
def test_the_line_for_cron(make_cluster, fake_node, tmp_path):
    """The manual's line calls the heartbeat service only after a good check, and prints only after a bad one."""
    service, node = fake_node("heartbeat"), make_cluster(1).start().wait_leader()
    service.replies["GET", "/ping/coracle"] = ok({})
    (command,) = re.findall(r"^\*/10 \* \* \* \* root (.*)", monitoring.GUIDE.read_text(), re.M)
    command, replaced = re.subn(r"https://[^/]+", service.url, command)
    assert replaced == 1
    shortage, calls = wait_sound(node), 0
    for address, is_up in (node.address, True), (f"{LOOPBACK}:{free_port()}", False):
        variables = {"PATH": f"{Path(BINARY).parent}:{os.defpath}", "CORACLE_NODE": address}
        done = subprocess.run(["sh", "-c", command], env=clean_environment(tmp_path) | variables, capture_output=True)
        lines = (done.stdout + done.stderr).decode().splitlines()
        calls += lines == []
        assert (without(shortage, lines) == []) == is_up and len(service.asked) == calls


@pytest.mark.long
@pytest.mark.deadlines
@pytest.mark.parametrize("options", [[], ["--tables=members"]])
def test_an_undo_has_stopped_halfway(make_cluster, options):
    """Method: other documents take the room of a dropped table, so that only a part of it fits again. The number alone
    might do more than an undo with options."""
    node = make_cluster(1, ["--max-data-bytes", "1M"]).start().wait_leader()

    def command(*words, status=0, **more):
        done = run(node.folder, *words, "--node", node.address, status=status, **more)
        return done.stdout + done.stderr

    declare_table(node, "members", {"id": {"type": "integer", "x-serial": True}, "note": {"type": "string"}})
    command("import", "-", "--collection", "members", input=(json.dumps({"note": "x" * 150}) + "\n") * 3000)
    dropped = command("drop", "members", "--declarations", "--yes", "--output=text")
    printed = re.search(r"coracle (undo .*?)(?: --node|$)", dropped, re.M)[1]
    undo = [*printed.split(), *options, "--yes", "--data-dir", node.data_dir]
    for number in range(14):
        assert node.put(f"{number}", json.dumps({"text": "x" * 50000})).status == 201
    command(*undo, "--timeout", "1s", status=None)
    command("drop", "items", "--yes")
    assert 0 < int(command("count", "members")) < 3000

    (problem,) = [line for line in check(node) if "undo" in line]
    assert problem.startswith("The collection members has the interim schema")
    assert ("with the same options" if options else f"finish it with 'coracle {printed}'") in problem
    command(*undo)
    assert int(command("count", "members")) == 3000
    assert [line for line in check(node) if "undo" in line] == []
