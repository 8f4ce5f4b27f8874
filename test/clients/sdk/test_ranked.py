"""Goal: every read of the clients takes a ranked search, keeps its order across pages, and can return scores."""

from test_cases import methods_of
from test_reads import fill, ids

BOOKS = [
    {"id": "a", "title": "Trust", "body": "A tale of a small boat", "next": "b"},
    {"id": "b", "title": "Boats", "body": "Oars and rust", "next": "c"},
    {"id": "c", "title": "Sails", "body": "Wind"},
]


def test_every_read_takes_match(connect, cluster, name):
    fill(cluster.leader, name, BOOKS)
    call, fail = methods_of(client := connect(), name)
    assert "search/current" in fail("list", {}, match="boat")["message"]
    call("declare_search", {"title": 3, "body": 1}, language="english")
    for options, expected in [
        ({"match": "boat"}, "ba"), ({"match": "boat", "sort": "id"}, "ab"), ({"match": "rust"}, "b"),
        ({"match": "tale sail"}, ""), ({"match": "tale sail", "words": "any"}, "ca"),
        ({"match": "wi", "words": "typing"}, "c"), ({"match": " ", "words": "any"}, "abc"), ({"match": "?&"}, ""),
    ]:
        [(documents, total)] = client.read([["page", name, {}, options]])
        assert (ids(call("list", {}, **options)), ids(documents), total) == (expected, expected, len(expected)), options
    assert call("count", {}, match="boat") == call("groups", {}, max="id", match="boat")[0]["count"] == 2
    assert call("first", {}, match="boat") == BOOKS[1] and call("explain", {}, match="boat")["returned"] == 2

    cursor = call("paginate", {}, match="boat", limit=1)["next"]
    assert call("paginate", {}, match="boat", cursor=cursor) == {"documents": BOOKS[:1], "next": None}
    assert fail("paginate", {}, cursor=cursor)["code"] == "invalid_cursor"
    assert fail("paginate", {}, match="boat", cursor=cursor[:12])["code"] == "invalid_cursor"

    best, other = call("list", {}, match="boat", with_score=True, fields="title")
    assert best["document"] == {"title": "Boats"} and best["score"] > other["score"] > 0
    [row], _ = call("page", {}, match="boat", with_score=True, limit=1, expand={"next": name})
    assert row == {"document": BOOKS[1], "score": best["score"], "expanded": {"next": BOOKS[2]}}
    assert call("list", {}, match="", with_score=True, sort="title")[0] == {"document": BOOKS[1], "score": 0}

    fill(cluster.leader, name, [{"id": n, "body": "raft" + " log" * (n % 3)} for n in range(1002)])
    assert [found["id"] % 3 for found in call("list", {}, match="raft")] == sorted([0, 1, 2] * 334)
