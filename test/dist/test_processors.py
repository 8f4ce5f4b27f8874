"""Goal: arm64 and x86-64 nodes work in one cluster, and give the same bytes. Method: the node of the other processor
runs under qemu. It follows, leads, and at last starts from the data directory of another node."""

import json
import random
from urllib.parse import quote

from client import wait_until
from documents import wait_same
from lines import export_lines, import_lines, wait_settled

ITEMS = "/v1/collections/items"
DOCUMENTS = 300  # in each of two imports
WORDS = ["Öllampe", "Straße", "ŒUVRE", "İzmir", "Ἀθῆναι", "北京", "Ёлка", "oar", "Sail", "naïve", "🙂"]
NUMBERS = ["0.1", "-0.0", "10", "10.0", "1e-7", "-12.50", "9007199254740993", "123456789.123456789", "2.5E+10"]
INDEXES = ["email?unique=caseless", "team,number?unique=true", "price", "*"]
QUERIES = [
    "sort=price", "sort=-name", "price:gt=0.1&sort=price", "name:gte=Ё&sort=name", "q=ollampe", "q=STRASSE+oar", "q=北京",
    "q=izmir&search=name", "name:startsWith=Œ", "tags:containsAny=🙂,Ёлка", "email:eq=U7@Example.org",
    "group=team&sum=price&avg=price&min=price&max=price", "group=tags,name:2&sum=price", "avg=price",
]  # fmt: skip


def lines_from(first):
    chance = random.Random(first)

    def line(number):
        fields = {"id": f"d{number}", "email": f"U{number}@Example.org", "number": number, "team": chance.choice(WORDS),
                  "name": " ".join(chance.sample(WORDS, 3)), "tags": chance.sample(WORDS, 2)}  # fmt: skip
        return json.dumps(fields, ensure_ascii=number % 2 == 0)[:-1] + f', "price": {chance.choice(NUMBERS)}}}\n'

    return "".join(map(line, range(first, first + DOCUMENTS))).encode()


def check_duplicate(leader, number):
    answer = leader.put("twin", json.dumps({"email": f"u{number}@example.ORG"}))
    assert answer.code == "not_unique" and f"d{number}" in answer.body.decode(), answer


def responses(cluster):
    """Returns the responses to all queries, which are the same on every node."""
    wait_settled(cluster.nodes)
    found = []
    for node in cluster.nodes:
        wait_until("its indexes are built", lambda node=node: b"building" not in node.get(f"{ITEMS}/indexes").body)
        answers = [node.get(f"{ITEMS}?limit=1000&{quote(query, safe='=&:,+')}") for query in QUERIES]
        assert [(query, answer) for query, answer in zip(QUERIES, answers) if answer.body[:2] != b'[{'] == []
        found.append([*(answer.body for answer in answers), export_lines(node, "items")])
    assert found[0] == found[1] == found[2]
    return found[0]


def test_both_processors_in_one_cluster(make_cluster, unpack, own, tmp_path):
    other, emulator = {"amd64": ("arm64", "qemu-aarch64"), "arm64": ("amd64", "qemu-x86_64")}[own]
    cluster = make_cluster(3, ["--compact-bytes=65536"])
    native, second, foreign = cluster.nodes
    native.binary = second.binary = str(unpack(own, tmp_path / own))
    foreign.binary, foreign.wrapper = str(unpack(other, tmp_path / other)), [emulator]
    cluster.start()

    for number, leader in enumerate([native, foreign]):
        cluster.make_leader(leader)
        results = import_lines(leader, "items", lines_from(number * DOCUMENTS))
        assert [result["status"] for result in results] == [201] * DOCUMENTS
        for index in INDEXES[number::2]:
            assert leader.request("PUT", f"{ITEMS}/indexes/{index}").status == 201
        check_duplicate(leader, 7)
        check_duplicate(leader, number * DOCUMENTS + 1)
        before = responses(cluster)
    assert len(wait_same(cluster.nodes)) == 2 * DOCUMENTS

    # Each processor reads the log and the snapshot that the other has written.
    wait_until("all have a snapshot", lambda: all(any((n.data_dir / "snapshot").iterdir()) for n in cluster.nodes))
    assert cluster.shut_down() == []
    native.binary, foreign.binary = foreign.binary, native.binary
    native.wrapper, foreign.wrapper = foreign.wrapper, native.wrapper
    cluster.start().make_leader(native)
    check_duplicate(native, DOCUMENTS + 2)
    assert responses(cluster) == before
