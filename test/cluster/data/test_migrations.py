"""Goal: a table removes and renames fields in one request, and loses no other value: in the filling, in patches,
restores and undos, and in the commands. Method: one real node for all cases, each with its own collection."""

import json
from collections.abc import Iterator
from subprocess import CompletedProcess
from typing import Any

import pytest
from cluster import Maker
from node import Node
from process import run
from test_tables import LONG_AGO, STAMPS, Collection, backup, restore

USAGE, CONFLICT = 2, 4
TEXT = {"type": ["string", "null"]}
OTHERS = {"team": TEXT, "note": TEXT, "updated": STAMPS["updated"]}
OLD = {"properties": OTHERS | {"mail": TEXT, "fax": TEXT}}
NEW = {"properties": OTHERS | {"email": TEXT | {"x-renamed-from": ["mail", "m"]}}, "x-removed": ["fax"]}
BEFORE = [{"id": key, "mail": f"{key}@x", "fax": "1", "team": "t", "updated": LONG_AGO} for key in "ab"]
AFTER = [{"id": key, "email": f"{key}@x", "team": "t", "updated": LONG_AGO} for key in "ab"]


class Table(Collection):
    def set(self, schema: Any, query: str = "existing=fill") -> Any:
        return self.send("PUT", f"/schema/current?table=true&{query}", schema)

    def rows(self, path: str) -> list[Any]:
        return [row for row in self.node.get(path).json() if row["collection"] == self.name]

    def indexes(self) -> dict[str, Any]:
        return {row["member"]: row.get("unique", row.get("collation")) for row in self.rows("/v1/indexes")}

    def add_dependents(self) -> None:
        for key in "ab":
            self.node.put(f"{key}@x", "{}", f"{self.name}-to")
        for path in ("indexes/mail?unique=caseless", "indexes/team,mail?unique=true",
                     "indexes/mail,note?collation=caseless", f"references/mail?to={self.name}-to&on_delete=null"):
            assert self.send("PUT", f"/{path}").status == 201
        assert self.send("PUT", "/search/current", {"fields": {"mail": 3, "note": 1}}).status == 201

    def check_moved_dependents(self) -> None:
        assert self.indexes() == {"email": "caseless", "team,email": True, "email,note": "caseless"}
        assert self.send("GET", "/search/current").json()["fields"] == {"email": 3, "note": 1}
        assert self.rows("/v1/references") == [
            {"collection": self.name, "field": "email", "to": f"{self.name}-to", "on_delete": "null"}]

    def saved(self) -> list[str]:
        """Returns the lines of a backup of this collection alone."""
        return [line for line in backup(self.node).splitlines(True)
                if json.loads(line).get("collection", self.name) == self.name]

    def restore(self, lines: list[str]) -> Any:
        return restore(self.node, "".join(lines), "existing=replace&edited=true")

    def set_unfinished(self, schema: Any) -> None:
        """Only a restore declares a table without starting its filling."""
        first, *_, last = self.saved()
        line = {"collection": self.name, "strict": True, "table": "unfinished", "extended": True,
                "schema": json.dumps(schema)}
        assert self.restore([first, json.dumps(line) + "\n", last]).json()["unfinished_tables"] == [self.name]

    def command(self, *words: Any, status: int = 0, **more: Any) -> CompletedProcess[str]:
        return run(self.node.folder, *words, status=status, CORACLE_NODE=self.node.address, **more)

    def declarations(self, action: str, entry: Any, *words: str, status: int = 0) -> CompletedProcess[str]:
        text = json.dumps({"collections": {self.name: entry}})
        return self.command("declarations", action, "-", *words, input=text, status=status)

    def dump(self) -> Any:
        return json.loads(self.command("declarations", "dump").stdout)["collections"][self.name]


def with_email(**keywords: Any) -> Any:
    return NEW | {"properties": OTHERS | {"email": TEXT | {"x-renamed-from": "mail"} | keywords}}


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    maker = Maker(tmp_path_factory.mktemp("migrations"))
    yield maker(1, ["--expect", "1"]).start().wait_leader()
    maker.close()


@pytest.fixture
def users(node: Node, request: pytest.FixtureRequest) -> Table:
    table = Table(node, request.node.name[:50].replace("[", "_").rstrip("]"))
    assert table.set(OLD).status == 201
    table.add_all(BEFORE)
    return table


def test_one_request_removes_and_renames(users: Table) -> None:
    users.add_dependents()
    for query, status in (("", 409), ("existing=keep", 409), ("dry_run=true", 200), ("existing=fill", 200)):
        assert users.all() == BEFORE
        answer = users.set(NEW, query)
        report = answer.json()
        assert (answer.status, report["removed_values"], report["moved_values"]) == (status, {"fax": 2}, {"mail": 2})
        assert "warnings" not in report
    assert users.all() == AFTER
    users.check_moved_dependents()
    applied = users.node.view()["applied"]
    assert users.set(NEW).json()["filled"] == 0 and users.node.view()["applied"] == applied
    assert users.send("PUT", "/c", {"email": "a@x"}).code == "not_unique"


def test_old_names_are_refused_with_the_new_one(users: Table) -> None:
    users.set(NEW | {"additionalProperties": True})
    for answer in (users.send("PUT", "/a", {"mail": ""}), users.send("PATCH", "/a", {"mail": ""}),
                   users.send("PATCH", "/a", {"mail": None}), users.send("GET", "?mail:eq=x"),
                   users.send("PATCH", "/a", [{"op": "replace", "path": "/mail", "value": ""}]),
                   users.send("PUT", "/indexes/mail"), users.commit("put", body={"m": ""})):
        assert answer.status // 100 == 4 and b"renamed to" in answer.body and b"email" in answer.body
    dry_run = users.command("patch", users.name, "--where", "id:eq=a", '{"mail":""}', "--dry-run", status=CONFLICT)
    assert 'renamed to "email"' in dry_run.stderr
    assert users.add_all([{"fax": "1"}])[0]["status"] == 422
    assert users.all() == AFTER


def test_dependents_move_without_documents(users: Table) -> None:
    users.add_dependents()
    users.send("DELETE", "?drop=true")
    assert users.set(NEW, "").status == 200 and "unfinished" not in users.marks()
    users.check_moved_dependents()


def test_a_field_in_use_is_not_removed(users: Table) -> None:
    users.node.put("1", "{}", "faxes")
    for path, query, body in (("/indexes/team,fax", "", None), ("/search/current", "", {"fields": {"fax": 1}}),
                              ("/references/fax", "?to=faxes&on_delete=null", None)):
        assert users.send("PUT", path + query, body).status == 201
        assert users.set(NEW).code == "field_in_use"
        assert path[1:6] in users.set(NEW, "dry_run=true").json()["in_use"]
        users.send("DELETE", path)
    assert users.all() == BEFORE


def test_conflicting_values_change_nothing(users: Table) -> None:
    users.send("DELETE", "/schema/current")
    users.send("PUT", "/indexes/mail?unique=true")
    for document, schema, rule in (({"mail": "c", "email": "d"}, NEW, "x-renamed-from"), ({"m": "a@x"}, NEW, "unique"),
                                   ({"email": "a@x"}, NEW, "unique"), ({}, with_email(default="a@x"), "unique")):
        users.send("PUT", "/c", document)
        assert [(row["id"], row["rule"]) for row in users.set(schema).json()["documents"]] == [("c", rule)]
    assert (users.marks(), users.indexes()) == ([], {"mail": True})


def test_a_default_without_parent_leaves_the_reference_unverified(users: Table) -> None:
    users.add_dependents()
    users.send("PUT", "/c", {})
    assert "unverified" in users.set(with_email(default="nobody")).json()["warnings"][0]
    assert [(row["field"], row["unverified"]) for row in users.rows("/v1/references")] == [("email", True)]


def test_values_are_frozen_until_all_are_moved(users: Table) -> None:
    users.add_dependents()
    saved, parents = users.saved(), Collection(users.node, f"{users.name}-to")
    users.set_unfinished(NEW)
    put, patch = {"method": "put", "body": {}}, {"method": "patch", "body": {"note": "n"}}
    reads = [{"path": users.name, "join": {"to": {"one": parents.name, "by": "email"}}},
             {"path": parents.name, "join": {"n": {"count": users.name, "by": "email"}}},
             {"path": parents.name, "filter": {"$has": {"many": users.name, "by": "email"}}}]
    for answer in (
        users.send("PUT", "/a", {}), users.send("PUT", "/c", {"email": "a@x"}), users.send("GET", "?email:eq=a@x"),
        users.send("PATCH", "/c?create=true", {"email": "a@x"}), users.send("PATCH", "/a", {"team": "u"}),
        users.send("PATCH", "/a", {"email": "b@x"}), users.send("PATCH", "?id:eq=a&limit=all", {"email": None}),
        users.commit("put", body={}), users.commit("put", writes=[put, patch]), users.restore(saved),
        users.commit("put", writes=[{"method": "delete"}, patch]), parents.send("DELETE", "/a@x"),
        parents.send("DELETE", "?drop=true"), parents.send("DELETE", "?id:eq=a@x&limit=all"),
        *(users.node.request("POST", "/v1/reads", json.dumps({"reads": [read]})) for read in reads),
    ):
        assert b"field_being_filled" in answer.body, answer
    assert "field_being_filled" in str(users.add_all([{"id": "a"}], "existing=replace"))
    assert users.all() == BEFORE

    assert users.send("PATCH", "/a?timestamps=keep", {"note": "n"}).json() == AFTER[0] | {"note": "n"}
    assert users.commit("patch", writes=[patch, patch]).status == 200
    assert users.send("PATCH", "?id:eq=a&limit=all", {"note": "m"}).json()["changed"] == 1
    assert users.send("PUT", "/c", {"team": "t"}).status == 201
    assert users.set(NEW).json()["filled"] == 1
    users.check_moved_dependents()


@pytest.mark.parametrize("new, status", [
    ({"type": "boolean", "default": False}, 200), ({"type": ["string", "null"], "default": None}, 200),
    ({"type": "string", "default": "basic"}, 409), ({"type": "array", "default": ["basic"]}, 409),
], ids=["boolean", "null", "string", "array"])
def test_q_waits_only_for_strings(users: Table, new: Any, status: int) -> None:
    users.set_unfinished(OLD | {"properties": OLD["properties"] | {"plan": new}})
    assert users.send("GET", "?plan:exists=true").code == "field_being_filled"
    assert users.send("GET", "?q=a@x").status == status


def test_an_unfinished_rename_can_be_taken_back(users: Table) -> None:
    users.send("PUT", "/indexes/mail?unique=true")
    users.set_unfinished(NEW)
    users.send("PUT", "/indexes/email?unique=true")
    assert users.send("PATCH", "/a", {}).json()["email"] == "a@x"
    assert users.set({"properties": OLD["properties"] | {"mail": {"x-renamed-from": "email"}}}).status == 200
    assert ([user["mail"] for user in users.all()], users.indexes()) == (["a@x", "b@x"], {"mail": True})


def test_the_null_of_a_reference_moves_the_other_values(users: Table) -> None:
    users.node.put("t", "{}", "teams")
    users.send("PUT", "/references/team?to=teams&on_delete=null")
    users.set_unfinished(with_email(default="none"))
    assert users.node.request("DELETE", "/v1/collections/teams/t").status == 204
    users.set(with_email(default="none"))
    assert [user | {"updated": LONG_AGO} for user in users.all()] == [user | {"team": None} for user in AFTER]


def test_only_a_running_rename_freezes_values(users: Table) -> None:
    without_time = {"properties": {"email": {"x-renamed-from": "mail", "default": "none"}, "team": TEXT},
                    "x-removed": ["fax", "updated"]}
    users.set_unfinished(without_time)
    assert users.send("PUT", "/a", {}).code == "field_being_filled"
    assert [row["status"] for row in users.add_all([{"id": "a"}, {"id": "d"}], "existing=replace")] == [409, 201]
    assert users.send("PUT", "/c", {}).json() == {"id": "c", "email": "none"}
    users.set(without_time)
    users.set_unfinished({"properties": {"email": {"x-renamed-from": "mail"}}, "x-removed": ["team"]})
    assert users.send("PUT", "/a", {"email": "new"}).status == 200


def test_an_older_backup_gets_the_new_names(users: Table) -> None:
    users.add_dependents()
    users.send("PUT", "/indexes/fax")
    saved = users.saved()
    for path in ("references/mail", "search/current", *(f"indexes/{name}" for name in users.indexes())):
        assert users.send("DELETE", f"/{path}").status == 204
    users.set(NEW)
    users.send("DELETE", "?drop=true")
    report = users.restore(saved).json()
    assert report["migrated_tables"] == {users.name: {"removed_values": 2, "moved_values": 2}}
    assert (report["schema_outcomes"], users.all()) == ({users.name: "kept"}, AFTER)
    users.check_moved_dependents()
    said = users.command("restore", "-", "--existing", "replace", "--edited", input="".join(saved))
    assert "dropped: 2" in said.stderr and "schema --remove" in said.stderr and "To replace" not in said.stdout
    users.send("DELETE", "/schema/current")
    assert users.restore(saved).status == 200 and users.all() == BEFORE


def test_a_restore_names_the_way_back_from_a_manual_removal(users: Table) -> None:
    users.set(OLD | {"required": ["fax"]})
    saved = users.saved()
    users.set(NEW)
    users.set({"properties": OTHERS, "x-removed": ["email"]})
    users.set({"properties": OTHERS})
    body = users.restore(saved).body
    assert b"remove the collection's schema" in body and b"not from the backup" not in body


def test_an_undo_uses_the_new_names(users: Table) -> None:
    undos = [json.loads(users.command(*words, "--yes").stdout)["undo"].split()[1:] for words in (
        ("delete", users.name, "--where", "id:eq=a"),
        ("patch", users.name, "--where", "id:eq=b", '{"mail":"b"}', "--keep-timestamps"))]
    users.set(with_email(default="-", maxLength=2))
    options = ("--yes", "--data-dir", users.node.data_dir)
    refused = run(users.node.folder, *undos[0], *options)
    assert "at most 2" in refused.stdout + refused.stderr, "the default must not replace the value"
    users.set({"properties": OTHERS | {"email": TEXT}})  # the history still has the keywords
    for undo in undos:
        users.command(*undo, *options)
    assert users.all() == AFTER


@pytest.mark.parametrize("form", ["number", "state"])
def test_an_undo_filters_by_either_name(node: Node, form: str) -> None:
    for number, where in enumerate(["mail:eq=a@x", "email:eq=a@x", "email:ne=b@x", '{"fax":"1","email":"a@x"}']):
        users = Table(node, f"either{form}{number}")
        users.set(OLD)
        users.add_all(BEFORE)
        undo = json.loads(users.command("delete", users.name, "--where", "team:eq=t", "--yes").stdout)["undo"].split()
        revision = int(undo[2])
        users.set(NEW)
        chosen = [revision] if form == "number" else [users.name, "--to", revision - 1]
        users.command("undo", *chosen, "--where", where, "--keep-timestamps", "--yes", "--data-dir", node.data_dir)
        assert users.all() == AFTER[:1], where


def test_a_full_store_can_remove_a_field(make_cluster: Maker) -> None:
    users = Table(make_cluster(1, ["--max-data-bytes", "3000"]).start().wait_formed()[0], "users")
    users.set(OLD)
    users.add_all(BEFORE)
    excess = users.send("PATCH", "/a", {"fax": "1" * 3000}).json()
    assert users.send("PATCH", "/a", {"fax": "1" * (3000 - excess["data_bytes"])}).status == 200
    assert users.set(OLD | {"x-removed": ["unused"]}).status == 507
    assert users.set(NEW | {"title": "x" * 3000}).status == 507
    assert "no_room" not in users.set(NEW, "dry_run=true").json()
    assert users.set(NEW).json()["filled"] == 2
    assert users.send("PATCH", "/a", {"note": "x" * 1000}).status == 200


def test_a_file_removes_and_renames(users: Table) -> None:
    users.add_dependents()
    stale = users.dump() | {"schema": NEW}
    file = json.loads(json.dumps(stale).replace("mail", "email")) | {"schema": NEW}
    for part in ("indexes", "search", "references"):
        assert "email" in users.declarations("apply", file | {part: stale[part]}, "--fill", status=USAGE).stderr
    users.send("PUT", "/indexes/fax")
    users.send("PUT", "/search/current", {"fields": {"mail": 3, "note": 1, "fax": 1}})
    assert 'delete 2 values of "fax"' in users.declarations("diff", file, status=CONFLICT).stdout
    assert "--prune" in users.declarations("apply", file, "--fill", status=CONFLICT).stderr
    users.declarations("apply", file, "--prune", status=CONFLICT)
    assert "fax" in users.indexes()
    users.declarations("apply", file, "--fill", "--prune")
    users.check_moved_dependents()
    assert users.all() == AFTER and users.dump() == file | {"extended": True}

    back = stale | {"schema": {"properties": OTHERS | {"mail": TEXT | {"x-renamed-from": "email"}}}}
    users.declarations("apply", back, "--fill")
    users.declarations("diff", back)


def test_keywords_that_were_notes_stay_notes(users: Table) -> None:
    noted = OLD | {"x-removed": ["fax"]}
    assert users.set(noted).json()["rule"] == "x-removed"
    users.set(noted, "extended=false")
    for query in ("", "extended=auto"):
        assert "extended=true" in users.set(noted, query).json()["warnings"][0]
    users.declarations("apply", {"table": True, "schema": noted}, "--fill")
    saved, file = users.saved(), users.dump()
    for bring_back in (lambda: users.restore(saved), lambda: users.declarations("apply", file, "--fill")):
        users.send("DELETE", "/schema/current")
        bring_back()
        assert "table" in users.marks() and "extended" not in users.rows("/v1/schemas")[0]
    assert users.set(NEW).code == "documents_violate_schema"
    users.command("schema", users.name, "--set", "-", "--table", "--fill", "--extended", input=json.dumps(NEW))
    assert users.send("GET", "/schema/current").header("Coracle-Extended") == "true" and users.all() == AFTER


def test_the_advice_fits_the_change(users: Table) -> None:
    for schema, advice in (({"properties": OTHERS}, "x-removed"), (with_email(type="integer"), "old and the new"),
                           (OLD | {"required": ["n"]}, "needs a default"), (NEW, "delete")):
        said = users.command("schema", users.name, "--set", "-", input=json.dumps(schema), status=CONFLICT).stderr
        assert advice in said and advice in users.set(schema, "").json()["detail"]


def test_a_patch_warns_of_a_default_that_returns(users: Table) -> None:
    move = ("patch", users.name, "a", '[{"op":"move","from":"/fax","path":"/note"}]', "--keep-timestamps")
    assert users.command(*move).stderr == ""
    users.set({"properties": OLD["properties"] | {"fax": {"default": "0"}}})
    assert "x-renamed-from" in users.command(*move).stderr
    assert users.all()[0]["updated"] == LONG_AGO
