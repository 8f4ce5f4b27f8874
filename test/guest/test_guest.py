"""Power cuts under a real kernel: our Debian package runs under systemd, on the ext4 of an emulated host.

Clients write all the time, and remember what was acknowledged. After each cut the guest boots, and the node must start
by itself and have all of that. The cases share one guest and its data, so their order matters. `make test-guest` runs
them through guest.sh.

    CORACLE_GUEST_CUTS=25    (5 if not set: one of each kind)
    CORACLE_TORTURE_SEED=7   (1)"""

import itertools
import os
import random
from pathlib import Path

import pytest
from client import document_path, wait_until
from documents import documents
from guest import DEADLINE_S, Guest, Script
from load import Load, make_body

CUTS = int(os.environ.get("CORACLE_GUEST_CUTS", "5"))
SEED = int(os.environ.get("CORACLE_TORTURE_SEED", "1"))
DATA = "/var/lib/coracle/main"
FREEZER = "/sys/fs/cgroup/system.slice/coracle.service/cgroup.freeze"
THAW = f"echo 0 >{FREEZER}"

FREQUENT_SNAPSHOTS = {"CORACLE_COMPACT_BYTES": "1M"}
FREQUENT_SCRUBS = {"CORACLE_SCRUB_INTERVAL": "1s"}
# These documents make a snapshot take several steps, so that a cut or a stop can come between them.
BALLAST = {name: make_body(name, number, 500_000) for number, name in enumerate("abcdefgh")}

dice = random.Random(SEED)


@pytest.fixture(scope="module")
def guest():
    print(f"\nseed {SEED}")
    guest = Guest(Path(os.environ["CORACLE_GUEST"]))
    try:
        guest.boot()
        assert guest.wait_for_start(), guest.journal()
        guest.restart_node(**FREQUENT_SNAPSHOTS)
        for name, body in BALLAST.items():
            put(guest, document_path("ballast", name), body)
        wait_until("the first snapshot", lambda: guest.run(f"ls {DATA}/snapshot/0*"), DEADLINE_S, every_s=0.5)
        yield guest
    finally:
        guest.cut_power()


@pytest.fixture(scope="module")
def load(guest):
    """The clients are paused between two cases."""
    load = Load([guest], seed=SEED)
    load.pause()
    with load:
        yield load


def put(guest, path, body):
    def is_accepted():
        with guest.connect() as connection:
            return connection.request("PUT", path, body).status in (200, 201)

    wait_until("the node accepts a write", is_accepted, DEADLINE_S, every_s=0.2)


def begin_writing(guest, load, variables):
    guest.restart_node(**variables)
    load.resume()
    for _ in range(dice.randint(3, 10)):
        load.wait_more(10)


def check_documents(guest, load):
    # After this write, no earlier one of unknown outcome can take effect any more.
    put(guest, document_path("barrier", "1"), b"{}")
    found = documents(guest)
    load.check(found)
    assert all(found["ballast", name][0] == body for name, body in BALLAST.items())
    print(f"all {load.acknowledged} acknowledged writes are accounted for")


def cut_and_boot(guest, load):
    guest.cut_power()
    load.pause()
    guest.boot()


# ---- Chosen moments


def freeze_at(pattern):
    """The result's finish() waits until the node is frozen. freeze.sh explains the pattern."""
    script = Script(f"chrt --fifo 1 /root/freeze.sh '{pattern}'")
    assert script.read_line() == "watching"
    return script


def wait_for_unfinished_snapshot(freezer):
    event, _, files = freezer.finish().partition(":")
    assert "snapshot/incoming" in files.split(), f"the node was frozen too late after {event}: {files}"


# ---- Damage


def newest_file(guest, folder):
    return guest.run(f"cd {DATA}; ls {folder}/0* | tail -n 1")


def flip_bit(guest, file):
    """The bit is in the file's first bytes, which the node never writes again. A second call undoes the first."""
    guest.run(f"""
        byte=$(od -A n -t u1 -j 8 -N 1 {DATA}/{file})
        printf "\\\\x$(printf %x $((byte ^ 1)))" | dd of={DATA}/{file} bs=1 seek=8 conv=notrunc,fsync""")


def delete(guest, file):
    guest.run(f"rm {DATA}/{file}")


def begin_repair(guest, load, damage, folder):
    """Damages the folder's newest file, and returns its name. The node is then frozen at the start of its repair."""
    begin_writing(guest, load, FREQUENT_SCRUBS)

    # The clients wait for the scrub. Otherwise an ordinary snapshot could replace the file first.
    load.pause()
    file = newest_file(guest, folder)
    freezer = freeze_at("CREATE snapshot/incoming")
    damage(guest, file)
    wait_for_unfinished_snapshot(freezer)
    assert f"scrub: {file}" in guest.journal()

    load.resume()
    return file


# ---- The kinds of cuts. Each returns when the node runs again.


def at_any_moment(guest, load):
    begin_writing(guest, load, {})
    cut_and_boot(guest, load)
    assert guest.wait_for_start(), guest.journal()


def while_a_snapshot_is_written(guest, load):
    begin_writing(guest, load, FREQUENT_SNAPSHOTS)
    wait_for_unfinished_snapshot(freeze_at("MODIFY snapshot/incoming"))
    cut_and_boot(guest, load)
    assert guest.wait_for_start(), guest.journal()


def when_a_snapshot_gets_its_name(guest, load):
    begin_writing(guest, load, FREQUENT_SNAPSHOTS)
    freeze_at("MOVED_TO snapshot/0*").finish()
    cut_and_boot(guest, load)
    assert guest.wait_for_start(), guest.journal()


def while_a_repair_is_written(guest, load):
    """The disk has no sound copy now, so the node must refuse to start. The test then takes its damage back, to show
    that the unfinished repair has destroyed nothing."""
    file = begin_repair(guest, load, flip_bit, "snapshot")
    freezer = freeze_at("MODIFY snapshot/incoming")
    guest.run(THAW)
    wait_for_unfinished_snapshot(freezer)
    cut_and_boot(guest, load)

    assert not guest.wait_for_start(), guest.journal()
    assert file in guest.journal()

    flip_bit(guest, file)
    wait_until("systemd starts the node again", lambda: guest.service()["SubState"] == "running", DEADLINE_S, 0.5)


def when_a_repair_deletes_the_damaged_file(guest, load):
    file = begin_repair(guest, load, flip_bit, "log")
    freezer = freeze_at(f"DELETE {file}")
    guest.run(THAW)
    freezer.finish()
    cut_and_boot(guest, load)
    assert guest.wait_for_start(), guest.journal()


KINDS = [
    at_any_moment,
    while_a_snapshot_is_written,
    when_a_snapshot_gets_its_name,
    while_a_repair_is_written,
    when_a_repair_deletes_the_damaged_file,
]


@pytest.mark.parametrize("cut", itertools.islice(itertools.cycle(KINDS), CUTS))
def test_a_power_cut_loses_no_acknowledged_write(guest, load, cut):
    cut(guest, load)
    check_documents(guest, load)


@pytest.mark.parametrize("damage, folder", [(flip_bit, "snapshot"), (delete, "log")])
def test_a_stop_during_a_repair_leaves_a_node_that_starts(guest, load, damage, folder):
    begin_repair(guest, load, damage, folder)

    # The signal must arrive before the node's next step. Some versions of systemd thaw a service just before they send
    # it, so systemd gets a real-time priority meanwhile. With other versions, the signal waits for our thaw.
    guest.run("chrt --fifo --reset-on-fork --pid 1 1; systemctl stop --no-block coracle")
    wait_until("the stop begins", lambda: guest.service()["SubState"] != "running", DEADLINE_S, every_s=0.5)
    guest.run(f"{THAW} || test ! -e {FREEZER}; chrt --other --pid 0 1; systemctl stop coracle")
    load.pause()
    assert guest.service()["Result"] == "success", guest.journal()

    guest.run("systemctl start --no-block coracle")
    assert guest.wait_for_start(), guest.journal()
    check_documents(guest, load)


def test_a_node_that_skips_its_syncs_loses_writes(guest, load):
    """This control shows that the cases above can see a loss. It comes last, since it spoils the data."""
    # Otherwise the kernel might save some writes on its own, or leave a log with holes that the node refuses.
    guest.run("echo 0 >/proc/sys/vm/dirty_writeback_centisecs")
    begin_writing(guest, load, {"LD_PRELOAD": "libeatmydata.so"})
    cut_and_boot(guest, load)
    assert guest.wait_for_start(), guest.journal()

    with pytest.raises(AssertionError, match="wrong after") as loss:
        check_documents(guest, load)
    print(str(loss.value).partition(":")[0])
