"""Goal: models work with serial ids, a default of now, and renamed or removed fields, in both Python clients."""

import asyncio
from dataclasses import dataclass
from datetime import datetime, timezone
from typing import Annotated, Any, Optional

import pytest
from pydantic import BaseModel
from test_model_faults import db, of, plain  # noqa: F401
from test_python_tables import client, run  # noqa: F401

from coracle import AsyncCoracle, Coracle, CoracleError, DefaultNow, Serial, UpdatedAt, removed_fields, renamed_from

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811

PAST = datetime(2020, 1, 1, tzinfo=timezone.utc)


class Note(BaseModel):
    id: Serial = None
    text: str = ""
    seen: DefaultNow = None
    updated: UpdatedAt = None


@dataclass
class Short:
    text: str
    id: Optional[int] = None


@pytest.mark.parametrize("model", [Note, Short])
def test_numbers(cluster: Any, plain: Any, client: Any, run: Any, model: Any, caplog: Any) -> None:
    db = client(cluster.leader.url)
    notes = db.collection(plain.name, model=model)
    with pytest.raises(ValueError, match="Serial"):
        run(notes.add(model(text="early")))
    plain.schema(Note, table=True)
    assert [run(notes.add(each)).id for each in (model(text="a"), {"text": "b"})] == [1, 2]
    assert run(notes.add_all([model(text="c"), model(text="d", id=8), model(text="e")])) == [9, 8, 10]
    inserted = run(db.transaction(lambda tx: tx.insert(notes, model(text="f"))))
    assert type(inserted) is model and (inserted.id, inserted.text) == (11, "f")
    with pytest.raises((TypeError, ValueError), match=r"tx\.insert"):
        run(db.transaction(lambda tx: tx.add(notes, model(text="g"))))
    assert [each["id"] for each in plain.list()] == [1, 2, 8, 9, 10, 11] and not caplog.messages


def test_a_value_that_is_derived_from_the_id(db: Any, plain: Any) -> None:
    @dataclass
    class Ticket(Short):
        def __post_init__(self) -> None:
            self.text = f"T{self.id}"

    plain.schema(Note, table=True)
    tickets = db.collection(plain.name, model=Ticket, derived=["text"])
    tickets.add_all([Ticket(""), Ticket("")])
    tickets.add(Ticket(""))
    db.transaction(lambda tx: tx.insert(tickets, Ticket("")))
    assert [each["text"] for each in plain.list()] == ["T1", "T2", "T3", "T4"]


def test_lost_responses(plain: Any, proxy: Any) -> None:
    plain.schema(Note, table=True)
    notes = Coracle(proxy.url)[plain.name]
    proxy.once("POST", lambda: plain.delete(1))
    assert notes.add({})["id"] == 1
    proxy.once("POST .*/ids/next", lambda: plain.add({"id": 3, "text": "given"}))
    assert notes.add_all([{"text": "a"}, {"text": "b"}]) == [2, 4]
    proxy.once(f"POST .*/{plain.name}[?]", "lose")
    assert notes.add_all([{"text": "c"}]) == [5]
    assert [each["text"] for each in plain.list()] == ["a", "given", "b", "c"]
    plain.remove_schema()
    assert isinstance(notes.add_all([{}])[0], str)


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
def test_inserts_at_once(cluster: Any, plain: Any, run: Any) -> None:
    async def insert(tx: Any) -> Any:
        tx.put(plain.name, 2, {})
        return await asyncio.gather(*(tx.insert(name, {}) for name in (plain.name, plain.name, f"{plain.name}-other")))

    plain.schema(Note, table=True)
    db = AsyncCoracle(cluster.leader.url)
    first, second, other = run(db.transaction(insert))
    assert (first["id"], second["id"], first["text"], len(other["id"])) == (3, 4, "", 26)
    with pytest.raises(TypeError, match="insert"):
        run(db.transaction(lambda tx: tx.insert(plain.name, {}) and None))


@pytest.mark.parametrize("level", ["table", "strict", "nullable"])
def test_a_transaction_reads_an_integer_id_as_it_is_stored(db: Any, plain: Any, level: str) -> None:
    plain.schema({"properties": {"id": {"type": "integer"}, "n": {}}}, **{level: True})
    with db.transaction() as tx:
        tx.put(plain, 7, {})
        tx.patch(plain, 8, {"n": 1}, create=True)
        inside = [tx.get(plain, 7), tx.get(plain, 8)]
    assert inside == plain.get_many([7, 8]) == [{"id": 7}, {"id": 8, "n": 1}]


def test_the_default_of_now(db: Any, of: Any, plain: Any) -> None:
    plain.schema(Note, table=True)
    notes = of(Note)
    assert notes.add(Note()).seen > PAST == notes.add(Note(seen=PAST)).seen
    notes.add_all([Note(), Note(id=2, text="merged")], existing="merge")
    db.transaction(lambda tx: tx.insert(notes, Note()))
    assert [note.seen > PAST for note in notes.list()] == [True, False, True, True]
    assert notes.update(1, lambda old: setattr(old, "seen", None) or old).seen is None


def test_kept_timestamps(db: Any, plain: Any) -> None:
    plain.schema(Note, table=True)
    plain.add_all([{"id": 1, "updated": PAST}])
    before = plain.get(1)["updated"]
    plain.put(1, {"text": "a"}, timestamps="keep")
    plain.patch(1, {"text": "b"}, timestamps="keep")
    plain.update(1, lambda old: old | {"text": "c"}, timestamps="keep")
    plain.patch_all({"id": 1}, {"text": "d"}, timestamps="keep")
    plain.claim({"id": 1}, {"text": "e"}, timestamps="keep")
    with db.transaction(timestamps="keep") as tx:
        tx.patch(plain, 1, {"text": "f"})
    assert plain.first({"text": "f"})["updated"] == before != plain.patch(1, {"text": "g"})["updated"]


def test_renamed_and_removed_fields(of: Any, plain: Any) -> None:
    @removed_fields("seen")
    class Memo(BaseModel):
        id: Serial = None
        body: Annotated[Optional[str], renamed_from("text")] = None
        updated: UpdatedAt = None

    with pytest.raises(ValueError, match="only in a table"):
        plain.schema(Memo)
    plain.schema(Note, table=True)
    old = plain.add({"text": "a"})
    assert plain.schema(Memo, existing="fill", dry_run=True)["removed_values"] == {"seen": 1}
    plain.schema(Memo, existing="fill")
    assert plain.get(1) == {"id": 1, "body": "a", "updated": old["updated"]}
    with pytest.raises(CoracleError, match="body"):
        of(Note).add(Note())
