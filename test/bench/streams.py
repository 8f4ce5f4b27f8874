#!/usr/bin/env python3
"""How long a write takes to reach those who follow it, where very many do, and what they cost.

    python3 -B test/bench/streams.py BUILD/coracle [--streams 10000] [--writes 1000] [--seconds 20]

Three nodes on this machine. Each of so many event streams at one follower follows a collection of its own. Then so many
writes a second go to the leader, each to another collection, and one more reader follows all of them and reads nothing.
Shown is the time from before a write is sent until its event is read, the memory that the follower takes for each
stream, and how many writes a second the leader takes as fast as they come: without streams, with all of them open and
silent, and with an event for each write, by turns. The client that reads shares the two cores, as does the one that
writes. The exit status is 1 if an event is missing."""

import multiprocessing
import selectors
import socket
import statistics
import time

from measure import (
    DEADLINE_S, Pipe, allow_many_files, parser_of, put_request, receive_until, run_benchmark, wait,
)  # fmt: skip

BATCH = 250  # writes that are sent at once where they go as fast as they can
FAST_WRITES = 20_000
ROUNDS = 3
TICK_S = 0.01  # of the paced writes
CONNECTIONS_BESIDE = 100  # the streams
SETTLED_S = 1  # after the fast ones
OPENED_AT_ONCE = 100


def follow(port, query):
    stream = socket.create_connection(("127.0.0.1", port), DEADLINE_S)
    request = f"GET /v1/changes{query} HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n"
    stream.sendall(request.encode())
    return stream


def read_streams(port, number, orders):
    """A process of its own: follows, and tells how many milliseconds each event took since its "sent"."""
    selector, streams = selectors.DefaultSelector(), []
    for first in range(0, number, OPENED_AT_ONCE):
        opened = [follow(port, f"?collection=s{n}") for n in range(first, min(first + OPENED_AT_ONCE, number))]
        for stream in opened:
            receive_until(stream, b'"position"')  # the reader is up to date
            selector.register(stream, selectors.EVENT_READ)
        streams += opened
    orders.send("open")
    selector.register(orders, selectors.EVENT_READ)
    took_ms = []
    while True:
        for key, _ in selector.select():
            if key.fileobj is orders:
                if orders.recv() == "end":
                    return
                orders.send(took_ms)
                took_ms = []
                continue
            for event in key.fileobj.recv(65536).split(b'"sent":')[1:]:
                took_ms.append((time.perf_counter_ns() - int(event[: event.index(b"}")])) / 1e6)


class Readers:
    def __init__(self, port, number):
        self.orders, others = multiprocessing.Pipe()
        self.process = multiprocessing.Process(target=read_streams, args=(port, number, others), daemon=True)
        self.process.start()
        others.close()
        self.orders.recv()

    def take(self):
        """The milliseconds of all events since the last call."""
        self.orders.send("give")
        return self.orders.recv()

    def wait(self, wanted):
        """Likewise, of so many events."""
        found = []
        wait(f"{wanted} events", lambda: found.extend(self.take()) or len(found) >= wanted, every_s=0.1)
        return found

    def end(self):
        self.orders.send("end")
        self.process.join()


def write_fast(leader, collections, prefix):
    """Writes a second."""
    pipe, begin = Pipe(leader.port), time.perf_counter()
    for first in range(0, FAST_WRITES, BATCH):
        now = time.perf_counter_ns()
        numbers = range(first, first + BATCH)
        pipe.send([put_request(f"{prefix}{n % collections}/a", f'{{"sent":{now}}}') for n in numbers])
        pipe.finish()
    pipe.socket.close()
    return FAST_WRITES / (time.perf_counter() - begin)


def write_paced(leader, collections, a_second, seconds):
    """How many there were."""
    pipe, begin, done = Pipe(leader.port), time.perf_counter(), 0
    while (passed := time.perf_counter() - begin) < seconds:
        due = int(passed * a_second)
        paths = [f"s{n * 7919 % collections}/a" for n in range(done, due)]
        pipe.send([put_request(path, f'{{"sent":{time.perf_counter_ns()}}}') for path in paths])
        pipe.finish()
        done = due
        time.sleep(TICK_S)
    pipe.socket.close()
    return done


def connections(node):
    text = node.get("/metrics").body.decode()
    return int(text.split("\ncoracle_connections ")[1].split()[0])


def measure(make_cluster, options):
    allow_many_files()
    number = options.streams
    cluster = make_cluster(3, ["--max-connections", str(number + CONNECTIONS_BESIDE)])
    leader, (follower, _) = cluster.start().wait_formed()
    write_fast(leader, number, "s")
    rates = {"without streams": [], "streams that are silent": [], "an event for each write": []}
    for turn in range(ROUNDS):
        rates["without streams"].append(write_fast(leader, number, "other"))
        before = follower.memory_bytes() // 1024
        readers = Readers(follower.port, number)
        if turn == 0:
            each = (follower.memory_bytes() // 1024 - before) / number
            print(f"{number} event streams at one follower: {each:.1f} KiB of its memory each", flush=True)
        rates["streams that are silent"].append(write_fast(leader, number, "other"))
        rates["an event for each write"].append(write_fast(leader, number, "s"))
        readers.wait(min(number, FAST_WRITES))  # of two writes to one document the first may be left out
        if turn < ROUNDS - 1:
            readers.end()
            wait("the streams are closed", lambda: connections(follower) < CONNECTIONS_BESIDE)
    for what, found in rates.items():
        print(f"  writes a second, {what}: {statistics.median(found):.0f}", flush=True)
    time.sleep(SETTLED_S)
    readers.take()
    before = follower.memory_bytes() // 1024
    idler = follow(follower.port, "?since=0")
    took_ms = sorted(readers.wait(write_paced(leader, number, options.writes, options.seconds)))
    print(f"  {len(took_ms)} events at {options.writes} writes a second: p50 {took_ms[len(took_ms) // 2]:.1f} ms, "
          f"p99 {took_ms[len(took_ms) * 99 // 100]:.1f} ms, at most {took_ms[-1]:.1f} ms")  # fmt: skip
    more = follower.memory_bytes() // 1024 - before
    print(f"  memory of the follower meanwhile: {more:+} KiB, with a reader that reads nothing")
    idler.close()
    readers.end()


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, streams=10_000, writes=1000, seconds=20.0).parse_args(), elections=True)
