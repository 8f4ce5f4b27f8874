"""A cluster (of three, by default) for the JavaScript suites, which cannot start one by themselves: lib/cluster.js runs
this.

    CORACLE_BIN=BUILD/coracle serve_cluster.py [--advertise ADDRESS] [--elections] [--nodes N] [OPTION...]

Prints a line of JSON when the nodes, with these options, are one cluster, and obeys until its standard
input ends; then it ends them, and exits with 0 if each of them ended well and no sanitizer or assertion
had anything to say. Its commands are lines: "kill NAME" and "start NAME [OPTION...]", where the
options are for this start alone. Each is answered with such a line, and so is an empty line.

With --elections the nodes have the default election timeout, and not the long one of the harness.

Clients that come by another ADDRESS of this machine than those of loopback are on other hosts, as the nodes see it."""

import argparse
import json
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "harness"))

from cluster import Cluster  # noqa: E402
from process import BINARY, use_default_election_timeout  # noqa: E402


def say(cluster):
    """Once what runs is one cluster; without a majority nobody can lead it."""
    leader = cluster.wait_leader() if 2 * len(cluster.running) > len(cluster.nodes) else None
    nodes = [
        {"name": n.name, "url": n.url, "leads": n is leader, "pid": n.process.pid, "data": str(n.data_dir)}
        for n in cluster.running
    ]
    print(json.dumps({"nodes": nodes}), flush=True)


def serve(folder):
    parser = argparse.ArgumentParser(allow_abbrev=False)
    parser.add_argument("--advertise")
    parser.add_argument("--elections", action="store_true")
    parser.add_argument("--nodes", type=int, default=3)
    arguments, options = parser.parse_known_args()
    use_default_election_timeout(arguments.elections)
    cluster = Cluster(folder, arguments.nodes, options)
    for node in cluster.nodes:
        node.advertised = arguments.advertise
    cluster.start()
    by_name = {node.name: node for node in cluster.nodes}
    usual = {node.name: node.options for node in cluster.nodes}
    try:
        cluster.wait_formed()
        say(cluster)
        for line in sys.stdin:
            if line.strip():
                command, name, *options = line.split()
                by_name[name].options = [*usual[name], *options]
                {"kill": by_name[name].kill, "start": by_name[name].start}[command]()
            say(cluster)
        cluster.check_alive()
        return cluster.shut_down() + cluster.complaints()
    finally:
        cluster.kill_all()


def main():
    if not BINARY:
        sys.exit("set CORACLE_BIN to the coracle binary to test")
    with tempfile.TemporaryDirectory(prefix="coracle-clients-") as folder:
        wrong = serve(folder)
    for line in wrong:
        print(line, file=sys.stderr)
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
