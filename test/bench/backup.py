#!/usr/bin/env python3
"""How long a backup of many documents takes, and putting it back, while others read and write; and what memory that
takes of the nodes and of the commands.

    python3 test/bench/backup.py BUILD/coracle [--documents 1000000]

Three nodes on this machine get a million documents of 140 bytes. `coracle backup` saves them from the leader and from a
follower, `coracle restore` puts them into three new nodes. All the while somebody replaces documents one by one, and
the followers are asked every few milliseconds how old their state is: a heartbeat that is late shows there. Memory is
the resident one of the node that is asked, beyond what it had before, and the most that the command had. The exit
status is 1 if other documents come back than were saved."""

import filecmp
import itertools
import os
import subprocess
import time

from measure import Failure, import_documents, parser_of, print_watch, run_benchmark, write_documents

from background import Background
from lines import NDJSON, Watch, curl, wait_settled


def run(what, arguments, leader, asked, others, documents, size):
    """Runs a command at the node `asked`, while a client replaces documents one by one, and prints what it took."""
    connection, written = leader.connect(), itertools.count()

    def write():
        answer = connection.request("PUT", f"/v1/collections/load/{next(written) % 100}", '{"x":1}')
        if answer.status >= 300:
            raise Failure(f"a write was refused: {answer}")

    with Watch(asked, others) as watch, Background([write]):
        begin = time.perf_counter()
        words = [asked.binary, *map(str, arguments), "--node", asked.address]
        command = subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        error = command.stderr.read()
        _, status, usage = os.wait4(command.pid, 0)
        command.returncode = os.waitstatus_to_exitcode(status)
    took_s = time.perf_counter() - begin
    if command.returncode != 0:
        raise Failure(f"{what}: {error.decode()}")
    print_watch(watch, what, documents, size, took_s)
    print(
        f"    the command had {usage.ru_maxrss / 1024:.1f} MiB and took {usage.ru_utime + usage.ru_stime:.2f} s of "
        f"CPU; {next(written) / took_s:.0f} writes a second beside it",
        flush=True,
    )


def measure(make_cluster, options):
    folder, documents = make_cluster.folder, options.documents
    size = write_documents(folder / "in", documents)
    old = make_cluster().start()
    leader, others = old.wait_formed()
    import_documents(leader, folder / "in")
    wait_settled(old.nodes)
    print(f"{documents} documents, {size / 1e6:.0f} MB", flush=True)
    for role, node, asked in (("leader", leader, others), ("follower", others[0], others[1:])):
        run(f"backup from the {role}", ["backup", "--overwrite", folder / "all"], leader, node, asked, documents, size)
    old.kill_all()
    leader, others = make_cluster().start().wait_formed()
    run("restore", ["restore", "--existing=replace", folder / "all"], leader, leader, others, documents, size)
    curl("-o", str(folder / "out"), "-H", f"Accept: {NDJSON}", f"{others[0].url}/v1/collections/d")
    if not filecmp.cmp(folder / "in", folder / "out", shallow=False):
        raise Failure("what came back is not what was saved")


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, documents=1_000_000).parse_args())
