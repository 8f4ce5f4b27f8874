#!/usr/bin/env python3
"""How long a node with many documents takes from its start to its first answer, and how much disk it uses.

    python3 test/bench/restart.py BUILD/coracle [--documents 1000000] [--restarts 5]

A single node, and then three, get a million documents of 140 bytes over HTTP. They are killed and started
again several times, twice over: when the log holds all of them, and when a snapshot does, after writing went
on until the log was compacted. What is measured is the time from starting the process to the first 200 for a
linearizable read of a document, and, after the compaction, the bytes that the data directory takes of the disk.
The exit status is 1 if a document is missing or old afterwards."""

import re
import statistics
import time

from measure import DEADLINE_S, DOCUMENT_BYTES, Failure, Pipe, body_of, identifier, parser_of, put, run_benchmark, wait

from process import kill_together

CONNECTIONS = 4
PIPELINED = 250  # requests on their way on one connection
COMPACT_LATER = 1 << 40
COMPACT_AT = 64 << 20


def disk_bytes(folder):
    return sum(path.lstat().st_blocks * 512 for path in folder.rglob("*"))


class Bench:
    def __init__(self, cluster, documents):
        self.cluster, self.nodes, self.documents = cluster, cluster.nodes, documents
        self.generations = [0] * documents
        self.generation = 0

    def start(self, compact_bytes):
        for node in self.nodes:
            node.options = [*self.cluster.options, "--compact-bytes", str(compact_bytes)]
            node.start()

    def kill(self):
        kill_together(self.nodes)

    def stop(self):
        if failed := self.cluster.shut_down():
            raise Failure(", ".join(failed))

    def write(self, numbers):
        """Writes these documents anew, as fast as the leader takes them; seconds."""
        leader, _ = self.cluster.wait_formed(deadline_s=DEADLINE_S)
        begin = time.perf_counter()
        self.generation += 1
        pipes = [Pipe(leader.port) for _ in range(CONNECTIONS)]
        for first in range(numbers.start, numbers.stop, CONNECTIONS * PIPELINED):
            for pipe, start in zip(pipes, range(first, numbers.stop, PIPELINED)):
                pipe.send([put(n, self.generation) for n in range(start, min(start + PIPELINED, numbers.stop))])
            for pipe in pipes:
                pipe.finish()
        for pipe in pipes:
            pipe.socket.close()
        for number in numbers:
            self.generations[number] = self.generation
        return time.perf_counter() - begin

    def snapshots(self):
        return [sorted(p.name for p in (n.data_dir / "snapshot").glob("0*")) for n in self.nodes]

    def write_until_compacted(self):
        before = self.snapshots()
        first = 0
        while any(b == s for b, s in zip(before, self.snapshots())):
            last = min(first + 20_000, self.documents)
            self.write(range(first, last))
            first = last % self.documents
        wait("no snapshot is under way", lambda: all(len(s) == 1 for s in self.snapshots()))
        time.sleep(1)

    def restart(self, end, compact_bytes):
        """Seconds from the start to an answer, and those of CPU until then: where something else runs on the
        machine, the first are more than it takes."""
        end()
        wanted = body_of(self.documents - 1, self.generations[-1]).encode()
        begin = time.perf_counter()
        self.start(compact_bytes)

        def look():
            for node in self.nodes:
                answer = node.get(f"/v1/collections/d/{identifier(self.documents - 1)}")
                if answer.status == 200:
                    if answer.body != wanted:
                        raise Failure(f"an old document: {answer.body}")
                    return True
            return False

        wait("a read is answered", look)
        return time.perf_counter() - begin, max(node.processor_s() for node in self.nodes)

    def restarts(self, what, times, compact_bytes):
        both = [self.restart(end, compact_bytes) for _, end in zip(range(times), [self.kill, self.stop] * times)]
        took, cpu = zip(*both)
        print(f"  {what}: {self.nodes[0].wait_logged('recovered in .*')[0]}")
        print(
            f"    start to first answer: median {statistics.median(took):.2f} s of {[round(t, 2) for t in took]}; "
            f"{statistics.median(cpu):.2f} s of CPU in the node that took most"
        )

    def check(self):
        """Every document is on every node as it was written last."""
        self.cluster.wait_formed(deadline_s=DEADLINE_S)
        for node in self.nodes:
            path, found = "/v1/collections/d?limit=1000", 0
            while path:
                answer = node.get(path)
                for document in answer.json():
                    if document["generation"] != self.generations[found] or document["id"] != identifier(found):
                        raise Failure(f"{node.name} has {document} in place {found}")
                    found += 1
                link = re.match("<(.*)>", answer.header("Link") or "")
                path = link and link.group(1)
            if found != self.documents:
                raise Failure(f"{node.name} has {found} documents")

    def measure(self, restarts):
        print(f"{len(self.nodes)} node(s), {self.documents} documents of {DOCUMENT_BYTES} bytes", flush=True)
        self.start(COMPACT_LATER)
        took = self.write(range(self.documents))
        print(f"  written in {took:.1f} s, {self.documents / took:.0f} a second")
        self.restarts("all in the log", restarts, COMPACT_LATER)
        self.restart(self.kill, COMPACT_AT)
        self.write_until_compacted()
        data = self.nodes[0].view()["data_bytes"]
        for node in self.nodes:
            used = disk_bytes(node.data_dir)
            print(
                f"  {node.name} after a compaction: {used / 1e6:.0f} MB of the disk for {data / 1e6:.0f} MB of data, "
                f"{used / data:.2f} times as much"
            )
        self.restarts("after a compaction", restarts, COMPACT_AT)
        self.check()
        self.kill()


def measure(make_cluster, options):
    for size in options.nodes or (1, 3):
        cluster = make_cluster(size)
        Bench(cluster, options.documents).measure(options.restarts)
        make_cluster.end(cluster)


if __name__ == "__main__":
    parser = parser_of(__doc__, documents=1_000_000, restarts=5)
    parser.add_argument("--nodes", type=int, choices=(1, 3), action="append", help="default: one, then three")
    run_benchmark(measure, parser.parse_args(), elections=True)
