"""Disks with no room: small file systems are filled up, and get room again: some in memory, and a btrfs, where what is
written in place takes room too."""

import contextlib
import os
import re

import mounts
import process
import pytest
from client import document_path, wait_until
from documents import put_until_accepted, wait_same

REASON = mounts.why_not()
needs_mounts = pytest.mark.skipif(REASON is not None, reason=str(REASON))

MEGABYTES = 96  # of a file system
BTRFS_MEGABYTES = 160  # half of which it keeps for itself
BLOCK_BYTES = 4096
BALLAST_MEGABYTES = 40  # of it that are taken, and given back later
DOCUMENT_BYTES = 100_000
DOCUMENTS_MAX = 2 * MEGABYTES * 10  # more than fit
WRITES = [
    ("PUT", "/v1/collections/items/{id}", "{}"),
    ("POST", "/v1/collections/items", "{}"),
    ("POST", "/v1/collections/items/ids/next", None),
    ("PATCH", "/v1/collections/items/{id}", "{}"),
    ("PUT", "/v1/collections/items/indexes/n", None),
    ("DELETE", "/v1/collections/items/indexes/n", None),
    ("PUT", "/v1/collections/items/schema/current", "{}"),
    ("PUT", "/v1/collections/items/search/current", '{"fields":{"n":1}}'),
    ("DELETE", "/v1/collections/items/search/current", None),
    ("PUT", "/v1/collections/items/references/parent?to=items", None),
    ("POST", "/v1/transactions",
     '{"operations":[{"method":"delete","path":"items/{id}"},{"method":"put","path":"items/other","body":{}}]}'),
]


@pytest.fixture(scope="module", autouse=True)
def namespace():
    if REASON is None:
        mounts.enter_namespace()


class Crowded:
    """A small file system, part of which is taken by something else."""

    def mount(self):
        super().mount()
        self.ballast = self.point / "ballast"
        self.take(BALLAST_MEGABYTES << 20)

    def take(self, size_bytes):
        with open(self.ballast, "ab") as file:
            os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, size_bytes)

    def give_back(self):
        self.ballast.unlink()


class Disk(Crowded, mounts.Tmpfs):
    def __init__(self, folder):
        super().__init__(folder, MEGABYTES)

    def take_the_rest(self):
        """The node may be trying for some of it, and give it back."""
        while (free := self.free_bytes) > 0:
            with contextlib.suppress(OSError):
                self.take(min(free, 1 << 20))


class CopyingDisk(Crowded, mounts.Btrfs):
    def __init__(self, folder):
        super().__init__(folder, BTRFS_MEGABYTES)

    def take_the_rest(self):
        """What is said to be free is an estimate, so it is tried for, in ever smaller pieces."""
        size_bytes = BTRFS_MEGABYTES << 20
        while size_bytes >= BLOCK_BYTES:
            try:
                self.take(size_bytes)
            except OSError:
                size_bytes //= 2


@pytest.fixture(params=[Disk, CopyingDisk], ids=["tmpfs", "btrfs"])
def kind(request):
    if request.param is CopyingDisk and (reason := mounts.why_no_btrfs()) is not None:
        pytest.skip(reason)
    return request.param


@contextlib.contextmanager
def cluster_on_disks(make_cluster, folder, numbers, kind=Disk, size=3):
    """Nodes that have formed a cluster, those of these numbers on small disks: (cluster, {node: disk}). The
    nodes end before the disks do."""
    cluster = make_cluster(3) if size == 3 else make_cluster(size, ["--expect", str(size)])
    with contextlib.ExitStack() as stack:
        disks = {}
        for number in numbers:
            node = cluster.nodes[number]
            disks[node] = stack.enter_context(kind(folder / f"disk{number}"))
            node.data_dir = disks[node].point / "data"
        stack.callback(cluster.kill_all)
        cluster.start().wait_formed()
        yield cluster, disks
        make_cluster.end(cluster)


def body_of(document_id):
    return b'{"id":"%s","filling":"%s"}' % (document_id.encode(), b"x" * DOCUMENT_BYTES)


def fill(leader, is_enough=lambda: False, first=0):
    """Writes documents until it is enough, or until there is no room, whoever leads by then; the ids of those
    acknowledged."""
    acknowledged = []
    with leader.connect() as connection:
        for number in range(first, first + DOCUMENTS_MAX):
            if is_enough():
                return acknowledged
            document_id = f"{number:06}"
            answer = connection.request("PUT", document_path("items", document_id), body_of(document_id))
            if answer.status == 507:
                assert answer.code == "disk_full", answer
                return acknowledged
            assert answer.status == 201, answer
            acknowledged.append(document_id)
    raise AssertionError("it never became full")


def check_reads(nodes, document_ids):
    """Linearizable ones, anywhere."""
    for node in nodes:
        for document_id in (document_ids[0], document_ids[-1]):
            answer = node.get(document_path("items", document_id))
            assert (answer.status, answer.body) == (200, body_of(document_id)), (node, answer)


def check_kept(nodes, acknowledged):
    found = wait_same(nodes)
    lost = [i for i in acknowledged if found.get(("items", i), (None,))[0] != body_of(i)]
    assert not lost, f"{len(lost)} of {len(acknowledged)} lost: {lost[:5]}"


def wait_takes_writes(nodes, document_id="later"):
    return put_until_accepted(nodes, document_id, "{}")[1]


def full_ones(leader):
    return {m["name"] for m in leader.view()["members"] if m["storage"] == "full"}


def lead(cluster, is_wanted):
    """Makes one lead that is wanted; (leader, followers)."""
    leader, followers = cluster.wait_formed()
    while not is_wanted(leader):
        leader.kill()
        cluster.wait_leader()
        leader.start()
        leader, followers = cluster.wait_formed()
    return leader, followers


@needs_mounts
@pytest.mark.parametrize("end", ["SIGKILL", "SIGTERM"])
@pytest.mark.long
def test_all_are_full(make_cluster, tmp_path, measured, end):
    """Goal: writes answer 507 and say why, reads go on, nothing is lost; it takes writes again as soon as there
    is room. The same when it is restarted while there is none."""
    with cluster_on_disks(make_cluster, tmp_path, (0, 1, 2)) as (cluster, disks):
        leader, _ = cluster.wait_formed()
        acknowledged = fill(leader)
        for disk in disks.values():
            disk.take_the_rest()
        while len(full_ones(leader := cluster.wait_leader())) < 3:  # the next leader may have room for a little longer
            acknowledged += fill(leader, first=len(acknowledged))
        check_reads(cluster.nodes, acknowledged)
        for method, path, body in WRITES:
            answer = leader.request(method, path.replace("{id}", acknowledged[0]), body)
            assert (answer.status, answer.code) == (507, "disk_full"), (method, path, answer)
        assert leader.request("POST", "/v1/tokens", '{"name":"t","may":"read"}').status == 201  # from the reserve
        assert leader.request("DELETE", "/v1/tokens/t").status == 204

        for node in cluster.nodes:
            if end == "SIGKILL":
                node.kill()
            else:
                assert node.stop() == 0
        cluster.start().wait_formed()
        check_reads(cluster.nodes, acknowledged)
        wait_until("all say so again", lambda: len(full_ones(cluster.wait_leader())) == 3)
        assert cluster.wait_leader().put("refused", "{}").code == "disk_full"

        for disk in disks.values():
            disk.give_back()
        took = wait_takes_writes(cluster.nodes)
        check_kept(cluster.nodes, acknowledged)
    measured(f"{len(acknowledged)} documents until full; {took:.2f} s from room to the next write")


@needs_mounts
@pytest.mark.long
def test_a_follower_is_full(make_cluster, tmp_path, kind):
    """Goal: the others go on without it, under another leader too, whose term a btrfs has no room for; and it has
    everything when it has room again."""
    with cluster_on_disks(make_cluster, tmp_path, (1,), kind) as (cluster, disks):
        ((small, disk),) = disks.items()
        leader, _ = lead(cluster, lambda node: node is not small)
        acknowledged = fill(leader, lambda: full_ones(leader) == {small.name})
        disk.take_the_rest()
        (other,) = (n for n in cluster.nodes if n not in (small, leader))
        handed_on = leader.request("POST", "/v1/cluster/leader", '{"name":"%s"}' % other.name)
        assert handed_on.status == 200, handed_on
        leader = other
        more = iter(range(100))
        acknowledged += fill(leader, lambda: next(more, None) is None, len(acknowledged))
        check_reads([n for n in cluster.nodes if n is not small], acknowledged)
        disk.give_back()
        check_kept(cluster.nodes, acknowledged)
        wait_until("it is well", lambda: not full_ones(leader))


@needs_mounts
def test_the_leader_is_full(make_cluster, tmp_path, kind):
    """Goal: a leader without room hands over by itself, once both others are up to date. It has everything when it is
    back and has room. (A start writes to the meta files: on a btrfs it says that this has no room.)"""
    with cluster_on_disks(make_cluster, tmp_path, (1,), kind) as (cluster, disks):
        ((small, disk),) = disks.items()
        leader, others = lead(cluster, lambda node: node is small)
        acknowledged = fill(small, lambda: small.about()["role"] != "leader")
        leader = cluster.wait_leader(others)
        assert small.logged("transferring leadership to .: this node's disk is full")
        disk.take_the_rest()
        more = iter(range(20))
        acknowledged += fill(leader, lambda: next(more, None) is None, len(acknowledged))
        check_reads(others, acknowledged)
        assert full_ones(leader) == {small.name}
        small.kill()
        wait_takes_writes(others)
        if kind is CopyingDisk:
            disk.take_the_rest()
            assert small.start_to_fail() == 1 and "No space left on device" in small.log()
            disk.give_back()
            disk.take(BALLAST_MEGABYTES << 20)
        small.start()
        assert cluster.wait_formed()[0] is not small
        wait_takes_writes(others)
        disk.give_back()
        check_kept(cluster.nodes, acknowledged)


# ---- The node's own log fills the disk ----


def own_disk(folder):
    """Four segments fit, and 10 MiB."""
    return mounts.Tmpfs(folder, 74)


def fill_in_step(cluster):
    """A node that lags packs its segments differently, and might have space left when the others are full."""
    leader = cluster.wait_leader()

    def wait_for_all():
        wait_until("all have it", lambda: len({m.get("match") for m in leader.view()["members"]}) == 1, every_s=0.002)

    return fill(leader, wait_for_all)


def advice_of(node):
    return "".join(f["text"] for f in node.view()["health"]["findings"] if f["code"] == "no_space_for_snapshot")


def mib_to(verb, text):
    return max(int(number) for number in re.findall(rf"{verb} (\d+) MiB", text))


def delete_mib(cluster, acknowledged, mib):
    """Deletes one document by its id, one in a transaction, and the rest by a filter. Returns the ids that are left."""
    count = -(-(mib << 20) // DOCUMENT_BYTES)
    leader = cluster.wait_leader()
    assert leader.request("DELETE", document_path("items", acknowledged[0])).status == 204
    follower = next((node for node in cluster.nodes if node is not leader), leader)
    transaction = '{"operations":[{"method":"delete","path":"items/%s"}]}' % acknowledged[1]
    assert follower.request("POST", "/v1/transactions", transaction, {"Via": "1.1 proxy"}).status == 200
    answer = leader.request("DELETE", f"/v1/collections/items?filling:exists=true&limit={count - 2}")
    assert answer.status == 200, answer
    return acknowledged[count:]


@needs_mounts
@pytest.mark.parametrize("remedy", [pytest.param("Add", marks=pytest.mark.long), "delete"])
@pytest.mark.parametrize("size", [1, pytest.param(3, marks=pytest.mark.long)])
def test_the_507_names_a_way_out(make_cluster, tmp_path, size, remedy):
    """Goal: either amount of the 507 brings writes back, also after a restart, and the other documents stay."""
    with cluster_on_disks(make_cluster, tmp_path, range(size), own_disk, size) as (cluster, disks):
        acknowledged = fill_in_step(cluster)
        cluster.kill_all()
        cluster.start().wait_formed()
        check_reads(cluster.nodes, acknowledged)
        wait_until("all are full", lambda: len(full_ones(cluster.wait_leader())) == size)
        wait_until("all give advice", lambda: all("delete" in advice_of(node) for node in cluster.nodes))
        refused = cluster.wait_leader().put("refused", "{}")
        assert refused.code == "disk_full"
        mib = mib_to(remedy, refused.body.decode())
        if remedy == "Add":
            for disk in disks.values():
                disk.grow(mib)
        else:
            acknowledged = delete_mib(cluster, acknowledged, mib)
        wait_takes_writes(cluster.nodes)
        wait_until("all are well", lambda: not full_ones(cluster.wait_leader()))
        wait_until("none warns", lambda: not any(advice_of(node) for node in cluster.nodes))
        cluster.kill_all()
        cluster.start().wait_formed()
        assert len(acknowledged) > 30
        check_kept(cluster.nodes, acknowledged)


@needs_mounts
@pytest.mark.long
def test_commands_that_remove_declarations_say_what_a_full_disk_costs(make_cluster, tmp_path):
    with cluster_on_disks(make_cluster, tmp_path, [0], own_disk, 1) as (cluster, disks):
        node = cluster.wait_leader()
        for path, body in ("notes/schema/current", "{}"), ("notes/indexes/n", None), ("notes/a", "{}"):
            assert node.request("PUT", f"/v1/collections/{path}", body).status == 201
        fill(node)
        wait_until("it is full", lambda: full_ones(node))

        def run(*words, status):
            return process.run(tmp_path, *words, "--node", node.address, "--output=text", status=status)

        assert "an undo may be impossible" in run("schema", "notes", "--remove", status=0).stderr
        drop = ("drop", "notes", "--declarations", "--yes")
        assert "The rest can go once the disk has room" in run(*drop, status=1).stdout
        disks[node].grow(2 * MEGABYTES)
        wait_takes_writes(cluster.nodes)
        assert "Removed 0 documents and 1 declaration." in run(*drop, status=0).stdout


@needs_mounts
@pytest.mark.long
@pytest.mark.parametrize("remedy", ["Add", "delete"])
def test_the_warning_names_a_way_out(make_cluster, tmp_path, remedy):
    """Goal: a node warns while it still takes writes. After either remedy it takes more than its disk holds."""
    with cluster_on_disks(make_cluster, tmp_path, (0,), own_disk, 1) as (cluster, disks):
        ((node, disk),) = disks.items()
        more = iter(range(300))
        acknowledged = fill(node, lambda: next(more, None) is None)
        mib = mib_to(remedy, wait_until("it warns", lambda: advice_of(node)))
        assert not full_ones(node)
        if remedy == "Add":
            disk.grow(mib)
        else:
            acknowledged = delete_mib(cluster, acknowledged, mib)
        wait_until("the warning ends", lambda: not advice_of(node))
        for _ in range(2 * disk.megabytes):
            put_until_accepted([node], "changing", '{"filling":"%s"}' % ("x" * (1 << 19)))
        check_kept([node], acknowledged)


@needs_mounts
@pytest.mark.long
def test_a_follower_without_reserve_asks_for_space(make_cluster, tmp_path):
    """Goal: deletes cannot reach a follower whose log waits for space, so it names only the space, which is enough."""
    with cluster_on_disks(make_cluster, tmp_path, (1,), own_disk) as (cluster, disks):
        ((small, disk),) = disks.items()
        leader, _ = lead(cluster, lambda node: node is not small)
        more = iter(range(750))
        acknowledged = fill(leader, lambda: next(more, None) is None)
        wait_until("it asks for space alone", lambda: advice_of(small).endswith(f"on {small.name}."))
        disk.grow(mib_to("Add", advice_of(small)))
        wait_until("it is well", lambda: not full_ones(leader) and not advice_of(small))
        check_kept(cluster.nodes, acknowledged)


class RootsDisk(mounts.Ext4):
    """It reports no free space long before it is full for the superuser."""

    mkfs_options = ("-q", "-F", "-m", "40")

    def __init__(self, folder):
        super().__init__(folder, 68)


@needs_mounts
@pytest.mark.long
def test_a_drop_helps_where_no_free_space_is_reported(make_cluster, tmp_path):
    with cluster_on_disks(make_cluster, tmp_path, (0,), RootsDisk, 1) as (cluster, disks):
        ((node, disk),) = disks.items()
        fill(node)
        assert os.statvfs(disk.point).f_bavail == 0
        assert node.request("DELETE", "/v1/collections/items?drop=true").status == 204
        wait_takes_writes([node])


@needs_mounts
@pytest.mark.long
def test_a_delete_without_any_free_space_does_not_stop_reads(make_cluster, tmp_path, kind):
    """Goal: a btrfs has no reserve then. A delete that waited for space would cost the leadership."""
    with cluster_on_disks(make_cluster, tmp_path, (0,), kind, 1) as (cluster, disks):
        ((node, disk),) = disks.items()
        acknowledged = fill(node)
        disk.take_the_rest()

        def free_bytes():
            disk.take_the_rest()  # again, since the node holds some while it tries for a segment
            return float(re.search(rb"^coracle_disk_free_bytes (.*)", node.get("/metrics").body, re.M)[1])

        wait_until("it has measured that", lambda: free_bytes() < 2 << 20)
        answer = node.request("DELETE", document_path("items", acknowledged[0]))
        assert answer.status == (507 if kind is CopyingDisk else 204), answer
        check_reads([node], acknowledged[1:])
