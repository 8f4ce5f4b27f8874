#!/usr/bin/env python3
"""What TLS costs.

    python3 -B test/bench/tls.py BUILD/coracle [--rounds 7] [--seconds 2] [--connections 64] [--streams 10000]

One node with a certificate (ECDSA, P-256), and OpenSSL's own defaults in place of the machine's. wrk reads a document
over so many connections, by turns with TLS and without, over connections that it keeps, and over a new one for each
request. Shown are the medians, and the median of the ratios
of each round with the lowest and the highest. Then the memory of an idle node without a certificate and with one, and
what it takes for each of so many streams of changes."""

import argparse
import http.client
import os
import re
import resource
import shutil
import socket
import ssl
import statistics
import subprocess
import sys
from pathlib import Path

from nodes import DEADLINE_S, Cluster, Failure, conclude, new_folder

sys.path.insert(0, str(Path(__file__).parents[1] / "harness"))
from certificates import Authority  # noqa: E402

PATH = "/v1/collections/bench/a"
DOCUMENT = '{"name":"abcdefgh","price":12.5,"text":"%s"}' % ("x" * 80)
KINDS = {"kept connections": [], "a new connection each": ["-H", "Connection: close"]}


def rate(node, scheme, headers, options):
    """Requests a second."""
    command = ["wrk", "-t1", f"-c{options.connections}", f"-d{options.seconds}s", *headers]
    command.append(f"{scheme}://127.0.0.1:{node.port}{PATH}")
    shown = subprocess.run(command, capture_output=True, text=True, check=True)
    if "Non-2xx" in shown.stdout:
        raise Failure(shown.stdout)
    return float(re.search(r"Requests/sec: *([\d.]+)", shown.stdout).group(1))


def compare(node, options):
    for kind, headers in KINDS.items():
        found = {"http": [], "https": []}
        rate(node, "https", headers, options)  # the first of its kind finds colder caches
        for turn in range(options.rounds):
            for scheme in ("http", "https") if turn % 2 == 0 else ("https", "http"):
                found[scheme].append(rate(node, scheme, headers, options))
        ratios = [b / a for a, b in zip(found["http"], found["https"])]
        print(
            f"requests a second, {kind}: {statistics.median(found['http']):.0f} without TLS, "
            f"{statistics.median(found['https']):.0f} with it: "
            f"{statistics.median(ratios):.3f} ({min(ratios):.3f} to {max(ratios):.3f})",
            flush=True,
        )


def resident_kib(node):
    return int(Path(f"/proc/{node.process.pid}/status").read_text().split("VmRSS:")[1].split()[0])


def open_streams(node, number, context):
    """So many event streams, of which each has come to its position."""
    streams = []
    for _ in range(number):
        stream = socket.create_connection(("127.0.0.1", node.port), DEADLINE_S)
        if context:
            stream = context.wrap_socket(stream, server_hostname="127.0.0.1")
        stream.sendall(b"GET /v1/changes HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n")
        received = b""
        while b'"position"' not in received:
            piece = stream.recv(4096)
            if not piece:
                raise Failure(f"a stream ended: {received}")
            received += piece
        streams.append(stream)
    return streams


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n", 1)[0])
    parser.add_argument("binary")
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--seconds", type=int, default=2)
    parser.add_argument("--connections", type=int, default=64)
    parser.add_argument("--streams", type=int, default=10_000)
    options = parser.parse_args()
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    os.environ["OPENSSL_CONF"] = "/dev/null"
    folder, other = new_folder(options.binary, "tls"), new_folder(options.binary, "plain")
    authority = Authority(folder)
    certificate, key = authority.certify("127.0.0.1")
    context = ssl.create_default_context(cafile=authority.file)
    plain, sealed = Cluster(options.binary, other, 1), Cluster(options.binary, folder, 1)
    nodes = [*plain.nodes, *sealed.nodes]

    def work():
        for node in nodes:
            node.arguments += ["--max-connections", str(options.streams + 200)]
        nodes[1].arguments += ["--tls-cert", certificate, "--tls-key", key]
        for cluster, node in zip((plain, sealed), nodes):
            node.start()
            cluster.wait_formed()
        print(f"KiB of an idle node: {resident_kib(nodes[0])} without a certificate, {resident_kib(nodes[1])} with one")
        connection = http.client.HTTPConnection("127.0.0.1", nodes[1].port, timeout=DEADLINE_S)
        connection.request("PUT", PATH, DOCUMENT, {"Content-Type": "application/json"})
        connection.getresponse().read()
        compare(nodes[1], options)
        for node, what, how in zip(nodes, ("without TLS", "with it"), (None, context)):
            before = resident_kib(node)
            streams = open_streams(node, options.streams, how)
            each = (resident_kib(node) - before) / options.streams
            print(f"KiB for each of {options.streams} streams of changes, {what}: {each:.1f}", flush=True)
            for stream in streams:
                stream.close()

    status = conclude(nodes, folder, work)
    shutil.rmtree(other)
    return status


if __name__ == "__main__":
    sys.exit(main())
