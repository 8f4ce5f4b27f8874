"""`coracle backup` and `coracle restore` with rights for only some collections, and with tokens: no part passes for
the whole, and no file loses what the command cannot see."""

import json

import pytest
from fake_node import ok, problem
from process import run

ALL = "/v1/collections"
PARTIAL = "this backup is partial"


def collections_in(file):
    return {json.loads(line).get("collection") for line in file.read_text().splitlines()} - {None}


@pytest.fixture
def news(make_cluster, tmp_path):
    """Runs commands at a node where anyone may read news, and nothing else. Without a token they prove the secret."""
    cluster = make_cluster(1).start()
    node = cluster.wait_leader()
    for collection in ("news", "orders", "shop-1", "shop-2"):
        assert node.put("a", "{}", collection=collection).status == 201

    def command(*words, **environment):
        given = {"CORACLE_NODE": node.address, "CORACLE_SECRET_FILE": str(cluster.folder / "secret")} | environment
        return run(tmp_path, *map(str, words), **given)

    assert command("token", "set", "anyone", "--may", "read", "--collections", "news").returncode == 0
    command.node = node
    return command


def test_bad_credentials_give_no_backup(news, tmp_path):
    """Goal: the secret is proven although the node would answer without; a wrong one, or an unknown token, fails."""
    file, other = tmp_path / "all", tmp_path / "other"
    done = news("backup", file)
    assert (done.returncode, done.stderr) == (0, "") and len(collections_in(file)) == 4
    whole = file.read_bytes()
    assert run(tmp_path, "secret", "generate", str(other)).returncode == 0
    for wrong, why in (({"CORACLE_SECRET_FILE": str(other)}, "not match"), ({"CORACLE_TOKEN": "x" * 40}, "not known")):
        for words in ((file, "--overwrite"), (tmp_path / "new",)):
            done = news("backup", *words, **wrong)
            assert done.returncode == 1 and why in done.stderr, done
    assert file.read_bytes() == whole and not list(tmp_path.glob("new*"))


def test_status_counts_all_documents_with_the_secret(news):
    assert json.loads(news("status", "--output", "json").stdout)["nodes"][0]["documents"] == 4


def test_a_partial_backup_replaces_only_what_it_sees(news, tmp_path):
    whole, part = tmp_path / "all", tmp_path / "part"
    shop = news("token", "add", "shop", "--may", "write", "--collections", "shop-*").stdout.strip()
    assert news("backup", "--tokens", whole).returncode == 0
    for rights, hidden in (({"CORACLE_TOKEN": shop}, "news"), ({"CORACLE_SECRET_FILE": "/nowhere"}, "orders")):
        done = news("backup", "--overwrite", whole, **rights)
        assert done.returncode == 1 and f"contains the collection {hidden}, which your token" in done.stderr, done
    assert len(collections_in(whole)) == 4 and not list(tmp_path.glob("all.*"))

    done = news("backup", "--overwrite", part, "--output", "json", CORACLE_TOKEN=shop)
    assert json.loads(done.stdout)["partial"] is True and PARTIAL in done.stderr
    as_shop = {"Authorization": f"Bearer {shop}"}
    assert news.node.request("DELETE", f"{ALL}/shop-2?drop=true", headers=as_shop).status == 204
    assert news("backup", "--overwrite", part, CORACLE_TOKEN=shop).returncode == 0
    assert collections_in(part) == {"shop-1"}
    assert PARTIAL in news("restore", part, "--existing", "replace").stderr
    assert "tokens, but the new backup does not" in news("backup", "--overwrite", whole).stderr


def test_a_restore_names_the_tokens_that_it_changes(news, tmp_path):
    for name in ("gone", "narrowed", "renewed", "same"):
        assert news("token", "add", name, "--may", "write").returncode == 0
    assert news("backup", "--tokens", tmp_path / "all").returncode == 0
    for words in ("remove gone", "set narrowed --may read", "renew renewed"):
        assert news("token", *words.split()).returncode == 0
    restore = "restore", tmp_path / "all", "--existing", "replace"
    before = news("token", "list").stdout
    assert news(*restore).stdout.splitlines()[1].startswith("4 tokens of the backup are left out.")
    assert len(news(*restore, "--without-tokens").stdout.splitlines()) == 1
    assert news(*restore, "--without-tokens", "--tokens").returncode == 2
    assert news("token", "list").stdout == before
    assert news(*restore, "--tokens", "--as-copy").stdout.splitlines()[1:] == [
        "Tokens added: gone",
        "If you removed one of these since the backup, it works again; run 'coracle token remove NAME'.",
        "Tokens replaced by those of the backup: narrowed",
        "Tokens kept, because they are newer than the backup: renewed",
    ]


def test_a_partial_backup_needs_a_good_token(tmp_path, fake_node):
    def backup(*collections):
        lines = [{"collection": name, "document": {"id": "a"}} for name in collections]
        lines = [{"coracle_backup": 3, "documents": len(lines), "partial": True}, *lines]
        lines.append({"end": True, "documents": len(collections)})
        return "".join(json.dumps(line) + "\n" for line in lines)

    node, file = fake_node("a"), tmp_path / "all"
    file.write_text(backup("news", "orders"))
    node.replies["GET", ALL] = ok(backup("news"))
    node.replies["GET", f"{ALL}/orders?limit=1&consistency=stale"] = problem(403, "not_allowed", "No.")

    def save(*words):
        return run(tmp_path, "backup", *words, "--node", node.address, CORACLE_TOKEN="t" * 40)

    node.replies["GET", "/v1/tokens"] = problem(401, "token_needed", "It has expired.")
    done = save(str(tmp_path / "new"))
    assert done.returncode == 1 and "It has expired." in done.stderr
    node.replies["GET", "/v1/tokens"] = problem(403, "not_allowed", "No.")
    done = save(str(tmp_path / "new"))
    assert done.returncode == 0 and PARTIAL in done.stderr
    assert "contains the collection orders" in save(str(file), "--overwrite").stderr
    assert collections_in(file) == {"news", "orders"}
