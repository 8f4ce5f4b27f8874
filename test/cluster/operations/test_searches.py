"""A search is operated like an index: its weights change while it is used, its cursors work on every node, and the
commands, the activity and the metrics show it."""

import json
import re

from client import wait_until
from process import run
from operations.test_activity import bearer, options, top

POSTS = "/v1/collections/posts"
USAGE, MISSING = 2, 3


def index(node, *words, status=0):
    done = run(node.folder, "index", *words, *options(node), "--output", "text", status=status)
    return done.stdout if status == 0 else done.stderr


def fill_posts(node, count):
    lines = "".join(json.dumps({"id": n, "title": "boats", "body": "wood " * (n % 7)}) + "\n" for n in range(count))
    assert node.request("POST", POSTS, lines, {"Content-Type": "application/x-ndjson"}).status == 200


def next_page(answer):
    return re.match("<(.*)>", answer.header("link"))[1]


def test_weights_change_and_cursors_move_between_nodes(trio):
    leader, followers = trio.wait_formed()
    fill_posts(leader, 2000)
    index(leader, "add", "posts", "title:3,body", "--ranked", "--language", "english")
    first = f"{POSTS}?match=boat+wood&words=any&limit=700&fields=id"
    (link,) = {next_page(node.get(first)) for node in trio.nodes}
    for words in ("all", "typing"):
        assert leader.get(link.replace("words=any", f"words={words}")).code == "invalid_parameter"

    said = index(followers[0], "add", "posts", "body:9,title", "--ranked")
    assert said == "Replaced the index (ranked search, english). It is ready.\n"
    assert index(leader, "add", "posts", "body:9,title:1", "--ranked").startswith("The index exists (")
    for node in trio.nodes:
        search = node.get(f"{POSTS}/search/current").json()
        assert (list(search["fields"].items()), search["state"]) == ([("body", 9), ("title", 1)], "ready")
        assert node.get(link).code == "invalid_parameter"

    pages = [leader.get(first)]
    leader.kill()
    trio.wait_leader(followers)
    pages.append(followers[0].get(next_page(pages[-1])))
    leader.start().wait_ready()
    pages.append(wait_until("it searches", lambda: (a := leader.get(next_page(pages[-1]))).status != 503 and a))
    assert sorted(post["id"] for page in pages for post in page.json()) == list(range(2000))


def metric(node, sample):
    return int(re.search(rf"(?m)^{re.escape(sample)} (\d+)$", node.get("/metrics").body.decode())[1])


def indexes_in_top(node):
    return re.search(r"(?m)^posts +100 +\S+ KiB +(.*)", top(node))[1]


def test_commands_and_metrics_show_a_search(make_cluster):
    node = make_cluster(1).start().wait_leader()
    fill_posts(node, 100)
    index(node, "add", "posts", "title")
    said = index(node, "add", "posts", 'title:3,"a,b",og:body:2', "--ranked")
    assert said.startswith("Added the index (ranked search)")
    index(node, "add", "empty", "text", "--ranked", "--language", "german")
    wait_until("all is built", lambda: node.get("/readyz?indexes=true").status == 200)

    empty, posts = node.get("/v1/searches").json()
    assert empty == node.get("/v1/collections/empty/search/current").json()
    assert posts["fields"] == {"title": 3, "a,b": 1, "og:body": 2} and posts["documents"] == 100
    rows = [re.split("  +", line) for line in index(node, "list").splitlines()[1:]]
    assert [row[:4] + row[5:] for row in rows] == [
        ["posts", "title", "plain", "100", "ready"],
        ["empty", "text:1", "ranked search, german", "0", "ready"],
        ["posts", "title:3,a,b:1,og:body:2", "ranked search", "100", "ready"],
    ]
    listed = run(node.folder, "index", "list", "empty", *options(node), status=0).stdout
    assert json.loads(listed) == empty

    assert metric(node, 'coracle_indexes{kind="search",state="ready"}') == 2
    assert metric(node, 'coracle_indexes{kind="list",state="ready"}') == 1
    assert metric(node, 'coracle_index_memory_bytes{kind="search"}') > 0
    unused = wait_until("it is no longer new", lambda: re.findall(r"(?m)^\(ranked search\) +(\w+) ", top(node)))
    assert unused == ["posts"]
    assert node.get(f"{POSTS}?match=boats").status == 200
    assert "(ranked search)" not in top(node)
    assert [search["uses"] for search in json.loads(top(node, "--output", "json"))["searches"]] == [0, 1]

    token = node.request("POST", "/v1/tokens", '{"name":"blog","may":"read","collections":["po*"]}').json()["token"]
    assert [search["collection"] for search in node.get("/v1/searches", headers=bearer(token)).json()] == ["posts"]

    assert "from 1 to 100" in index(node, "add", "posts", "title:high", "--ranked", status=USAGE)
    assert "english" in index(node, "add", "posts", "title", "--ranked", "--language", "en", status=USAGE)
    with_search = indexes_in_top(node)
    assert index(node, "remove", "posts", "--ranked") == "Removed the index (ranked search).\n"
    assert "no such index" in index(node, "remove", "posts", "--ranked", status=MISSING)
    assert "ranked" not in index(node, "list", "posts")
    assert with_search != indexes_in_top(node)
    for fields, has_hint in (("title:3,body", True), ("og:body,title", False)):
        said = run(node.folder, "index", "add", "empty", fields, *options(node), status=0).stderr
        assert ("weights need --ranked" in said) == has_hint
    for words, fault in (
        ("add posts title:3,body,title:2 --ranked", "named twice"),
        ("add posts --ranked", "FIELD is missing"),
        ("add posts title --ranked --unique", "cannot be combined"),
        ("add posts title --language english", "applies only to"),
        ("remove posts title --ranked", "takes no fields"),
        ("list --ranked", "also lists ranked searches"),
    ):
        assert fault in index(node, *words.split(), status=USAGE)
