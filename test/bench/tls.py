#!/usr/bin/env python3
"""What TLS costs.

    python3 -B test/bench/tls.py BUILD/coracle [--rounds 7] [--seconds 2] [--connections 64] [--streams 10000]

One node with a certificate (ECDSA, P-256), and OpenSSL's own defaults in place of the machine's. wrk reads a document
over so many connections, by turns with TLS and without, over connections that it keeps, and over a new one for each
request. Shown are the medians, and the median of the ratios
of each round with the lowest and the highest. Then the memory of an idle node without a certificate and with one, and
what it takes for each of so many streams of changes."""

import os
import re
import socket
import ssl
import subprocess

from measure import DEADLINE_S, Failure, allow_many_files, compare_rates, parser_of, receive_until, run_benchmark

from certificates import Authority

PATH = "/v1/collections/bench/a"
DOCUMENT = '{"name":"abcdefgh","price":12.5,"text":"%s"}' % ("x" * 80)
KINDS = {"kept connections": [], "a new connection each": ["-H", "Connection: close"]}


def rate(node, has_tls, headers, options):
    """Requests a second."""
    command = ["wrk", "-t1", f"-c{options.connections}", f"-d{options.seconds}s", *headers]
    command.append(f"{'https' if has_tls else 'http'}://127.0.0.1:{node.port}{PATH}")
    shown = subprocess.run(command, capture_output=True, text=True, check=True)
    if "Non-2xx" in shown.stdout:
        raise Failure(shown.stdout)
    return float(re.search(r"Requests/sec: *([\d.]+)", shown.stdout).group(1))


def open_streams(node, number, context):
    """So many event streams, of which each has come to its position."""
    streams = []
    for _ in range(number):
        stream = socket.create_connection(("127.0.0.1", node.port), DEADLINE_S)
        if context:
            stream = context.wrap_socket(stream, server_hostname="127.0.0.1")
        stream.sendall(b"GET /v1/changes HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n")
        receive_until(stream, b'"position"')
        streams.append(stream)
    return streams


def measure(make_cluster, options):
    allow_many_files()
    os.environ["OPENSSL_CONF"] = "/dev/null"
    authority = Authority(make_cluster.folder)
    context = ssl.create_default_context(cafile=authority.file)
    limit = ["--max-connections", str(options.streams + 200)]
    plain, secure = (
        make_cluster(1, limit + more).start().wait_leader() for more in ([], authority.options("127.0.0.1"))
    )
    plain_kib, secure_kib = (node.memory_bytes() // 1024 for node in (plain, secure))
    print(f"KiB of an idle node: {plain_kib} without a certificate, {secure_kib} with one")
    secure.request("PUT", PATH, DOCUMENT)
    for kind, headers in KINDS.items():
        rate(secure, True, headers, options)  # the first of its kind finds colder caches
        compare_rates(f"Reads with TLS, {kind}", lambda tls, _: rate(secure, tls, headers, options), options.rounds)
    for node, what, how in ((plain, "without TLS", None), (secure, "with it", context)):
        before = node.memory_bytes()
        streams = open_streams(node, options.streams, how)
        each = (node.memory_bytes() - before) / 1024 / options.streams
        print(f"KiB for each of {options.streams} streams of changes, {what}: {each:.1f}", flush=True)
        for stream in streams:
            stream.close()


if __name__ == "__main__":
    run_benchmark(measure, parser_of(__doc__, rounds=7, seconds=2, connections=64, streams=10_000).parse_args())
