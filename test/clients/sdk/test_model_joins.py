"""Goal: each read of both Python clients takes a join, and a transaction notices a change of each joined part."""

import random
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import date
from typing import Any, Optional

import pytest
from pydantic import BaseModel
from test_model_faults import db, of, plain  # noqa: F401
from test_python_tables import client, next_of, run  # noqa: F401

from coracle import Conflict, Coracle, gt, increment, lt, set_to

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811


class Card(BaseModel):
    due: date
    board: Optional[int] = None


@dataclass
class Board:
    title: str


@dataclass
class FullBoard(Board):
    cards: list[Card]


@pytest.fixture
def cards(db: Any, plain: Any) -> Any:
    plain.add_all([{"id": 1, "title": "b"}, {"id": 2, "title": "a"}])
    cards = db.collection(f"{plain.name}-cards", model=Card)
    cards.add_all([{"id": day, "due": date(2026, 3, day), "board": 1} for day in (1, 2, 3)])
    return cards


def test_all_reads(cluster: Any, name: str, cards: Any, client: Any, run: Any) -> None:
    db = client(cluster.followers[0].url)
    boards = db.collection(name, model=Board)
    early = {"many": cards, "by": "board", "filter": {"due": lt(date(2026, 3, 3))}}
    has, join = {"$has": early}, {"cards": {**early, "sort": ["-due"], "limit": 1, "fields": ["due", "board"]}}
    as_dict = {"id": 1, "title": "b", "cards": [{"due": "2026-03-02", "board": 1}]}
    for into, expected in ((None, as_dict), (FullBoard, FullBoard("b", [Card(due=date(2026, 3, 2), board=1)]))):
        options = {"join": join, "into": into}
        one, page = run(db.read(lambda view: (view.get(boards, 1, **options), view.page(boards, has, **options))))
        assert [expected] * 10 == [
            one, *page.documents, run(boards.get(1, **options)), run(boards.first(has, **options)),
            run(next_of(boards.list(has, sort="title", **options))), *run(boards.page(has, **options)).documents,
            *run(boards.paginate(has, **options)).documents,
            run(db.transaction(lambda tx: tx.get(boards, 1, **options))),
            run(db.transaction(lambda tx: tx.first(boards, has, **options))),
            *run(db.transaction(lambda tx: tx.list(boards, has, **options))),
        ]
        assert run(boards.get(3, **options)) is None
    assert run(boards.first({"$not": has})) == Board("a")
    assert run(boards.count({"$or": [has, {"title": "a"}]})) == 2 and len(run(boards.groups(has, by="title"))) == 1
    assert len(run(boards.explain(has, join=join))["parts"]) == 2


def test_refusals(db: Any, plain: Any, cards: Any) -> None:
    part = {"many": cards, "by": "board"}
    has = {"$not": {"$has": part}}
    for words, call in [
        ("cannot use", lambda: plain.claim(has, {"n": 1})),
        ("cannot use", lambda: plain.live(has, window={"limit": 1})),
        ("The filter is None", lambda: plain.count({"$has": {**part, "filter": None}})),
        ('needs "by"', lambda: plain.get(1, join={"cards": {"many": cards}})),
        ("SQLModel", lambda: plain.get(1, join=["cards"])),
        ("Read before", lambda: db.transaction(lambda tx: tx.delete(cards, 1) or tx.count(plain, has))),
        ("Read before", lambda: db.transaction(lambda tx: tx.delete(plain, 2) or tx.get(plain, 1, join={"c": part}))),
    ]:
        with pytest.raises(TypeError, match=words):
            call()
    plain.patch(1, {"$has": set_to(5)})
    assert plain.delete_all({"$has": gt(4)}) == 1


@pytest.mark.parametrize("earlier_reads", [0, 20])
@pytest.mark.parametrize("only_fields", [None, "title,cards"])
def test_a_joined_change_is_a_conflict(db: Any, plain: Any, cards: Any, earlier_reads: int, only_fields: Any) -> None:
    def joined(tx: Any) -> None:
        for id in (1, 99):
            tx.get(plain, id, join={"cards": {"many": cards, "by": "board"}}, only_fields=only_fields)
        tx.get(plain, 1)

    def attempt(before: Any, after: Any, changed: int) -> None:
        with db.transaction() as tx:
            for id in range(earlier_reads):
                tx.get(plain, f"other{id}")
            before(tx)
            db[cards.name].patch(changed, {"n": increment(), "due": "2026-01-01"}, create=True)
            after(tx)

    for steps in [
        (joined, lambda tx: tx.put(plain, 5, {})), (joined, lambda tx: tx.get(cards, 1)),
        (lambda tx: tx.get(cards, 1), joined),
    ]:
        attempt(*steps, changed=9)
        with pytest.raises(Conflict, match="Another write"):
            attempt(*steps, changed=1)


def test_transactions_keep_a_limit_across_collections(cluster: Any, db: Any, name: str) -> None:
    """Each client attaches its own document to a board, unless the board has two cards. No two write the same one."""
    boards, lists, cards = (f"{name}-{each}" for each in ("boards", "lists", "cards"))
    join = {"lists": {"many": lists, "by": "board", "join": {"cards": {"count": cards, "by": "list"}}}}
    clients = [Coracle(cluster.nodes[number % 3].url) for number in range(8)]

    def attach(tx: Any, number: int) -> None:
        if number < 4:
            count = sum(each["cards"] for each in tx.get(boards, board, join=join)["lists"])
        else:
            count = tx.count(cards, on_board)
        if count < 2:
            tx.put(*((cards, number, {"list": "first"}) if number % 2 else (lists, number, {"board": board})))

    for board in range(10):
        on_board = {"$has": {"one": lists, "by": "list", "filter": {"board": board}}}
        db[boards].put(board, {})
        db[lists].put("first", {"board": board})
        db[cards].add_all([{"id": number, "list": number} for number in range(8)], existing="replace")
        with ThreadPoolExecutor(8) as threads:
            list(threads.map(lambda number: clients[number].transaction(lambda tx: attach(tx, number)), range(8)))
        assert db[cards].count(on_board) == 2


def test_an_import_may_refer_to_later_batches(plain: Any) -> None:
    for field in ("next", "other"):
        plain.reference(field, plain, on_delete="cascade")
    chain = [{"id": id, "next": id // 2, "other": max(id - 50, 0)} for id in range(1500)]
    random.Random(1).shuffle(chain)
    with pytest.raises(Conflict) as raised:
        plain.add_all([{"id": "orphan", "next": "nobody"}, *chain])
    assert [each["id"] for each in raised.value.problem["failures"]] == ["orphan"] and plain.count() == len(chain)
    assert plain.remove_reference("other") and not plain.remove_reference("other")
    assert [each["field"] for each in plain.get_references()] == ["next"]
    assert plain.delete_all({"id": 0}, atomic=False) == 1 and plain.count() == 0
