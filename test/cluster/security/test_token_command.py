"""`coracle token`, and the credentials that all commands bring: a token, or the proof that they can read the cluster's
secret. The commands are typed as a user would, at a cluster that refuses requests without a token."""

import json
import re
from concurrent.futures import ThreadPoolExecutor

import pytest
from client import wait_until
from fake_node import VIEW, ok
from peers import PeerCluster
from process import LIBC, run
from terminal import Terminal

LIST = "/v1/tokens?wait_ms=30000"  # 3 s, stretched by LONG_DEADLINES
TOKEN = re.compile(r"cor_[A-Za-z0-9_-]{36}\n")
PR_CAPBSET_DROP, CAP_DAC_OVERRIDE, CAP_DAC_READ_SEARCH = 24, 1, 2


class Shell:
    """A user's shell on the host of a node."""

    def __init__(self, home, cluster):
        self.home, self.cluster = home, cluster
        self.secret = str(cluster.folder / "secret")

    def __call__(self, *words, node=None, stdin="", **settings):
        """With the secret, unless the environment says otherwise."""
        given = {"CORACLE_NODE": (node or self.cluster.nodes[0]).address, "CORACLE_SECRET_FILE": self.secret}
        return run(self.home, *words, input=stdin, cwd=self.home, **(given | settings))

    def done(self, *words, **options):
        return self(*words, status=0, **options).stdout

    def refused(self, *words, **options):
        """Returns the one line that says why."""
        ran = self(*words, **options)
        assert (ran.returncode, ran.stdout, ran.stderr.count("\n")) == (1, "", 1), ran
        return ran.stderr

    def names(self):
        return {entry.pop("name"): entry for entry in json.loads(self.done("token", "--output", "json"))["tokens"]}


@pytest.fixture(scope="module")
def shell(shared_trio, tmp_path_factory):
    return Shell(tmp_path_factory.mktemp("home"), shared_trio)


@pytest.fixture(scope="module")
def shop(shell):
    """A token that may read items, in a cluster that is closed with the words of the manual."""
    made = shell("token", "add", "shop", "--may", "read", "--collections", "items,carts-*", "--expires-in", "90d")
    assert made.returncode == 0 and TOKEN.fullmatch(made.stdout), made
    assert made.stderr.splitlines() == [
        "shop may read in items,carts-*, and expires in 90d.",
        "The token is shown only this once.",
        "Requests without a token may still manage. To reject them, run 'coracle token set anyone --may nothing'.",
    ]
    assert "are rejected from now on" in shell("token", "set", "anyone", "--may", "nothing").stderr
    return made.stdout.strip()


def test_the_list(shell, shop):
    names = shell.names()
    assert list(names)[0] == "anyone" and names["anyone"] == {"may": "nothing"}
    assert names["shop"]["collections"] == ["items", "carts-*"] and names["shop"]["expires_in"] > 89 * 86400
    listed = shell.done("token")
    assert re.search(r"^shop +read +1 +\d{4}-\d\d-\d\d +\d+d +items,carts-\*$", listed, re.MULTILINE), listed
    assert shop not in listed


def test_a_token_of_the_environment(shell, shop):
    """Of a user who is not on a host of the cluster."""
    away = {"CORACLE_SECRET_FILE": str(shell.home / "none")}
    assert "needs a token (set CORACLE_TOKEN)" in shell.refused("members", **away)
    for node in shell.cluster.nodes:
        assert "3 voters" in shell.done("members", node=node, CORACLE_TOKEN=shop, **away)
    assert "3 voters" in shell.done("status", CORACLE_TOKEN=f" {shop}\n", **away)
    file = shell.home / "token"
    file.write_text(f"{shop}\nof the shop\n")
    file.chmod(0o600)
    assert "3 voters" in shell.done("members", CORACLE_TOKEN_FILE=str(file), **away)
    file.chmod(0o644)
    assert "is readable by all users of this host" in shell.refused("status", CORACLE_TOKEN_FILE="token")

    assert "needs the right to manage" in shell.refused("token", "list", CORACLE_TOKEN=shop)
    for token, why in (
        (shop[:-3], "is not whole"),
        ("x" * 40, "is not known here"),
        (f"{shop} {shop}", "CORACLE_TOKEN is not a valid token"),
    ):
        refusal = shell.refused("members", CORACLE_TOKEN=token)
        assert why in refusal and "CORACLE_TOKEN" in refusal and token not in refusal


def test_the_secret(shell, shop):
    """It opens all commands, through each node, also where the body is read from a pipe."""
    for node in shell.cluster.nodes:
        shell.done("import", "-", "--collection", "items", "--existing", "replace", stdin='{"id":"a"}\n', node=node)
        saved = shell.done("backup", node=node)
        assert '"document":{"id":"a"}' in saved
        shell.done("restore", "-", "--existing", "replace", stdin=saved, node=node)
        assert TOKEN.fullmatch(shell.done("token", "add", f"of-{node.name}", "--may", "write", node=node))
        shell.done("token", "remove", f"of-{node.name}", node=node)
    status = json.loads(shell.done("status", "--output", "json"))
    assert (status["verdict"], [node["documents"] for node in status["nodes"]]) == ("healthy", [1, 1, 1])
    assert shop not in "".join(node.log() for node in shell.cluster.nodes)


def test_without_the_secret(shell, shop):
    assert shop
    other = shell.home / "other"
    shell.done("secret", "generate", str(other))
    assert "the secret on this host does not match" in shell.refused("members", CORACLE_SECRET_FILE=str(other))

    def may_not_read_all():
        """Also root's commands are then refused the file."""
        for capability in (CAP_DAC_OVERRIDE, CAP_DAC_READ_SEARCH):
            LIBC.prctl(PR_CAPBSET_DROP, capability, 0, 0, 0)

    other.chmod(0)
    for command in ("members", "status", "token"):
        refusal = shell.refused(command, "--secret-file", str(other), preexec_fn=may_not_read_all)
        assert "you may not read" in refusal and "use sudo, or set CORACLE_TOKEN" in refusal


def test_changes(shell, shop):
    assert "A token with this name already exists" in shell.refused("token", "add", "shop", "--may", "read")
    ready = "m" * 40
    assert shell.done("token", "add", "bot", "--may", "watch", "--from", "-", stdin=ready) == ""
    assert "3 voters" in shell.done("members", CORACLE_TOKEN=ready)
    assert "easy to guess" in shell.refused("token", "add", "bit", "--may", "watch", "--from", "-", stdin="secret")
    next_one = shell.done("token", "renew", "bot").strip()
    for token in (ready, next_one):
        shell.done("members", CORACLE_TOKEN=token)
    assert "--done" in shell.refused("token", "renew", "bot")
    shell.done("token", "renew", "bot", "--done")
    shell.done("members", CORACLE_TOKEN=next_one)
    assert "is not known here" in shell.refused("members", CORACLE_TOKEN=ready)
    shell.done("token", "set", "bot", "--may", "manage", "--expires-in", "12h")
    assert shell.names()["bot"]["expires_in"] > 11 * 3600
    shell.done("token", "set", "bot", "--may", "nothing", "--expires-in", "never", CORACLE_TOKEN=next_one)
    assert "expires_in" not in shell.names()["bot"]
    with open("/dev/full", "w") as full:
        lost = shell("token", "renew", "bot", stdout=full)
    assert lost.returncode == 1 and "The new token may have been created" in lost.stderr
    shell.done("token", "remove", "bot")
    assert "There is no token of that name" in shell.refused("token", "remove", "bot")


def test_set_changes_only_what_is_named(shell, shop):
    assert shop
    shell.done("token", "add", "blog", "--may", "write", "--collections", "blog-*")
    for words, result in (
        ("--may read", "read in blog-*, and does not expire"),
        ("--expires-in 90d", "read in blog-*, and expires in 90d"),
        ("--may nothing --expires-in never", "do nothing in blog-*, and does not expire"),
        ("--may write", "write in blog-*, and does not expire"),
        ("--collections news", "write in news, and does not expire"),
    ):
        assert shell("token", "set", "blog", *words.split()).stderr == f"blog may {result}.\n"
    for may in ("watch", "manage"):
        assert "--collections '*'" in shell.refused("token", "set", "blog", "--may", may)
    assert "may write in all collections" in shell("token", "set", "blog", "--collections", "*").stderr
    shell.done("token", "remove", "blog")


def test_a_token_in_the_wrong_place_is_not_printed(shell, shop):
    for token in (shop, "made/elsewhere+" + "x" * 30):
        for refusal in (
            shell.refused("token", "add", "x", "--may", "read", "--from", token),
            shell.refused("members", CORACLE_TOKEN_FILE=token),
        ):
            assert "looks like a token instead of a path" in refusal and token not in refusal
    for words in (
        ("members", "--secret-file", shop), ("status", "--secret-file", shop), ("members", "--node", shop),
        ("members", shop), ("token", shop), ("token", "add", shop, "--may", "read"), ("token", "remove", shop),
        ("restore", shop), ("remove", shop, "--yes"),
        ("members", "--node", f"https://{shell.cluster.nodes[0].address}", "--ca", shop),
        ("status", "--node", f"https://{shell.cluster.nodes[0].address}", "--ca", shop),
    ):  # fmt: skip
        ran = shell(*words)
        assert ran.returncode != 0 and shop not in ran.stdout + ran.stderr, ran


def test_a_token_that_is_written_to_a_file_can_be_used(shell, shop):
    """The shell makes the file readable for all."""
    assert shop
    file = shell.home / "saved.token"
    with file.open("w") as output:
        file.chmod(0o644)
        shell.done("token", "add", "saved", "--may", "watch", stdout=output)
    assert "3 voters" in shell.done("members", CORACLE_TOKEN_FILE=str(file))
    shell.done("token", "remove", "saved")


def test_a_token_follows_redirects_only_within_the_cluster(tmp_path, fake_node):
    a, b, size = fake_node("a"), fake_node("b"), "/v1/cluster/size"
    a.replies["GET", VIEW] = ok(a.view([a.member()], size=1))
    a.replies["PUT", size] = 307, "", {"Location": b.url + size}
    b.replies["PUT", size] = ok(b.view([b.member()], size=1))
    done = run(tmp_path, "resize", "1", "--node", a.address, CORACLE_TOKEN="t" * 40)
    assert done.returncode == 1 and "your credentials were not sent there" in done.stderr and b.asked == []
    a.replies["GET", VIEW] = ok(a.view([a.member(), b.member("learner")], size=1))
    assert run(tmp_path, "resize", "1", "--node", a.address, CORACLE_TOKEN="t" * 40).returncode == 0
    assert b.credentials == ["Bearer " + "t" * 40]


def test_bad_lines(shell):
    """Each is refused before anything is sent, and the message says what to type."""
    for line, why in (
        ("delete shop", "delete is not one of list, add, set, renew and remove"),
        ("list shop", "takes no name"),
        ("add --may read", "name is missing"),
        ("add shop", "a new token needs a right"),
        ("set shop", "nothing to change"),
        ("add sh/op --may read", "only letters, digits, '-', '_' and '.'"),
        ("add shop --may all", "--may all is not one of nothing|watch|read|write|manage"),
        ("add shop --may manage --collections items", "--collections applies only to --may read and --may write"),
        ("add shop --may read --collections items,,carts", "is not a list of collections, such as 'items,carts-*'"),
        ("add shop --may read --collections *s", "is not a list of collections"),
        ("add shop --may read --expires-in 3w", "is not a duration of whole seconds, such as 90s"),
        ("add shop --may read --expires-in 0", "is not a duration"),
        ("renew shop --may read", "--may and --collections apply only to 'token add' and 'token set'"),
        ("renew shop --done --from x", "--done and --undo apply only to 'token renew'"),
        ("set shop --may read --from x", "--from applies only to 'token add' and 'token renew'"),
        ("remove shop --expires-in 1h", "--expires-in applies only to 'token add', 'token set' and"),
    ):
        ran = shell("token", *line.split(), CORACLE_NODE="127.0.0.1:1")
        assert (ran.returncode, ran.stdout) == (2, "") and ran.stderr.startswith("coracle token: "), ran
        assert why in ran.stderr and ran.stderr.count("\n") == 1, ran


def test_one_that_is_alone(tmp_path, fake_node):
    """It could still join the cluster of other hosts, until the first token is in its log."""
    node = fake_node("a")
    node.replies["GET", VIEW] = ok(node.view([node.member()], data_bytes=0))
    node.replies["GET", LIST] = ok({"tokens": [{"name": "anyone", "may": "manage"}]})
    node.replies["PATCH", "/v1/tokens/anyone"] = ok({"name": "anyone", "may": "nothing"})
    words = "token", "set", "anyone", "--may", "nothing", "--node", node.address
    refused = run(tmp_path, *words)
    assert refused.returncode == 1
    assert "can no longer join a cluster on other hosts. To continue, pass --yes" in refused.stderr
    terminal = Terminal(tmp_path, *words)
    terminal.wait("Continue? [y/N] ")
    assert "only member of its cluster" in terminal.text and "No token may read or write yet" in terminal.text
    assert terminal.end(b"n\n")[0] == 1
    assert {asked.split()[0] for asked in node.asked} == {"GET"}
    assert run(tmp_path, *words, "--yes").returncode == 0
    assert node.asked[-1] == 'PATCH /v1/tokens/anyone {"may":"nothing"}'


def test_three_fresh_hosts_at_once(make_cluster, tmp_path):
    """Each is told of a token before the three have met. They are one cluster all the same."""
    cluster = make_cluster.adopt(PeerCluster(tmp_path / "peers", ["127.0.0.1", "127.0.0.2", "127.0.0.3"]))
    shell = Shell(tmp_path, cluster)
    cluster.start_together()

    def add(node):
        words = "token", "add", node.name, "--may", "read"
        wait_until("it has the token", lambda: shell(*words, node=node).returncode == 0)

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(add, cluster.nodes))
    cluster.wait_formed()
    assert set(shell.names()) == {"anyone", "a", "b", "c"}
