"""Goal: the progress of imports whose clients never come back cannot fill a node, and their keys still hold.
Method: a node with little memory. Most lines of each import fail, so its progress holds their long ids."""

import json
import socket

from client import DEADLINE_S, LOOPBACK
from full_nodes import cap

PAGES = "/v1/collections/pages"
KNOWN = "".join(json.dumps({"id": f"{'chapter-' * 50}{i}"}) + "\n" for i in range(250))
BODY = '{"title":"a new page"}\n' + KNOWN
IMPORTS = 30  # of 100 kB each, where a MiB may stay


def headers(number):
    return {"Content-Type": "application/x-ndjson", "Idempotency-Key": f"run-{number}"}


def abandon_import(node, number):
    fields = headers(number) | {"Host": "localhost", "Content-Length": 2 * len(BODY)}
    head = "".join(f"{name}: {value}\r\n" for name, value in fields.items())
    with socket.create_connection((LOOPBACK, node.port), DEADLINE_S) as upload:
        upload.sendall(f"POST {PAGES} HTTP/1.1\r\n{head}\r\n{BODY}".encode())
        received = b""
        while b'"line":251' not in received:
            piece = upload.recv(1 << 20)
            assert piece, received[-1000:]
            received += piece


def test_the_oldest_progress_gives_way_and_its_key_stays(make_cluster):
    cluster = make_cluster(1)
    cap(cluster.nodes[0], 32)
    node = cluster.start().wait_leader().wait_ready()
    assert node.request("POST", PAGES, KNOWN, headers("first")).status == 200
    for number in range(IMPORTS):
        abandon_import(node, number)

    def retry(number):
        answer = node.request("POST", PAGES, BODY + '{"id":"last"}\n', headers(number))
        return answer, node.get(f"{PAGES}/last").status == 200

    answer, has_continued = retry(0)
    assert not has_continued and b"change_incomplete" in answer.body, answer
    answer, has_continued = retry(IMPORTS - 1)
    assert has_continued, answer
    assert node.get("/v1/collections").json() == [{"name": "pages", "count": 250 + IMPORTS + 1}]
