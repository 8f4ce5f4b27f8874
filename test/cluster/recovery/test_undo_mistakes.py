"""Goal: `coracle undo NUMBER --yes` takes back any one command or request while the cluster is in use. It keeps every
acknowledged write and every foreign declaration, and ends with 0, unless it names a later write that is in its way.

Method: three real nodes. Each seed makes all mistakes of random_mistakes.py, in a random order and with random
targets, beside the two programs of busy_shop.py. Each undo meets one of the TROUBLES. A patch may also have one of
the SEQUELS. The writer increments wrong sums, and sets wrong prices on purpose. The judge knows nothing of the log:
the right state is the one before the mistake, plus the acknowledged writes.

CORACLE_MISTAKE_SEEDS chooses the seeds, such as 1..50. A seed repeats the mistakes, but not the races."""

import json
import os
import re
import signal
from collections import Counter
from copy import deepcopy
from fnmatch import fnmatch
from random import Random

import pytest
from background import Background
from client import DEADLINE_S, Answer, request_following, wait_until
from commands.test_bulk_commands import Proxy
from commands.test_table_commands import CONFLICT
from process import begin, run
from recovery.busy_shop import ROWS, SHOP, WHOLE, Declarer, Writer, build_shop, row
from recovery.random_mistakes import (
    ALL_MISTAKES, COMMANDS, OTHER_COMMANDS, OTHER_ROUTES, ROUTES, add_to_all_sums, add_to_sum, import_by_key, patch_all,
    remove_tables, set_schema,
)  # fmt: skip
from recovery.test_history_command import changes
from recovery.test_undo_number import catch_up
from related import command, documents_of
from shop import declarations_of, new_token
from shop_mistakes import is_short, printed_undos

FIRST, LAST = map(int, os.environ.get("CORACLE_MISTAKE_SEEDS", "2..2").split(".."))
TROUBLES = ["follower", "races", "killed leader", "interruption"]
SEQUELS = [None, "it runs twice", "the undo is repeated", "the undo is undone and repeated"]
LISTS = ("later_writes", "failures", "kept_transactions")
TAKEN_NAME = row("owners", 2)["name"]


# ---- The judge


def read_documents(node):
    """An undo may set the timestamp of a row."""
    return {path: {k: v for k, v in doc.items() if k != "updated"} for path, doc in documents_of(node).items()}


def read_declarations(node):
    """Returns those of the shop, and the foreign ones as a Declarer has them."""
    own, foreign = [], {}
    for line in declarations_of(node):
        if not line["collection"].startswith("other"):
            own.append(line)
        elif "index" in line:
            foreign[f"{line['collection']}/indexes/{line['index']}"] = None
        else:
            foreign[f"{line['collection']}/schema/current"] = json.loads(line["schema"])["title"]
    return own, foreign


def without_mistake(before, writes):
    """Returns the documents that the writes alone would have left."""
    documents = deepcopy(before)
    for write in writes:
        if write.field == WHOLE:
            documents[write.path] = deepcopy(write.value)
        elif document := documents.get(write.path):
            document[write.field] = document.get("views", 0) + 1 if write.field == "views" else write.value
    return {path: document for path, document in documents.items() if document}


class Judge:
    """The mistake has run after the revision `since`, and up to `until`."""

    def __init__(self, mistake, before, writes, since, until):
        self.mistake, self.writes, self.until = mistake, writes, until
        self.right = without_mistake(before, writes)
        self.later = [write for write in writes if write.revision > since]
        # The writer has given a second owner a unique name that the mistake had freed.
        self.has_twin = any(w.field == WHOLE and (w.value or {}).get("name") == TAKEN_NAME for w in self.later)

    def mistaken_fields(self, path):
        return {name for pattern, names in self.mistake.writes.items() if fnmatch(path, pattern) for name in names}

    def obstacles(self, path):
        """Returns the later writes to what the mistake has written in the document."""
        fields = self.mistaken_fields(path)
        return [w for w in self.later if w.path == path and fields and ({w.field, WHOLE} & fields or w.field == WHOLE)]

    def has_put(self, path: str) -> bool:
        return any(write.field == WHOLE and write.value for write in self.obstacles(path))

    def check_reasons(self, report):
        """Returns the documents that the undo has left, wholly or in part, with the lists that name them."""
        left = {name: {f"{note['collection']}/{note['id']}": note["reason"] for note in report[name]}
                for name in ("later_writes", "failures", "kept_transactions")}
        has_obstacle = self.has_twin or any(self.obstacles(write.path) for write in self.later)
        for path, reason in (left["later_writes"] | left["failures"]).items():
            assert "field views" not in reason or self.has_put(path), f"{path} has only increments: {reason}"
            is_held = path in left["failures"] and (self.has_twin or self.mistake.is_atomic and has_obstacle)
            assert self.obstacles(path) or is_held, f"no write is in the way of {path}: {reason}"
        assert not left["kept_transactions"] or (self.mistake.is_atomic and has_obstacle), "no transaction is held up"
        assert not report.get("kept_declarations"), "nobody has changed the shop's declarations"
        for refusal in report.get("refused_declarations", []):
            assert self.has_twin and "owners" in refusal, f"no write is in the way: {refusal}"
        return {path: name for name, paths in left.items() for path in paths}

    def check_left_document(self, path, document, has_failed):
        """The writer's values stay. The other fields are reverted, except in a transaction, in a document that came or
        went, or in one whose write has lost a race."""
        own = [write for write in self.writes if write.path == path]
        right = self.right.get(path)
        if own and own[-1].field == WHOLE and own[-1] in self.later and own[-1].value is None:
            assert document is None, path
        if document is None:
            assert WHOLE in self.mistaken_fields(path) or right is None, f"{path} is lost"
            return
        for name in ("price", "views"):
            last = [write for write in own if write.field in (name, WHOLE)][-1:]
            # The mistake may have overwritten an earlier one. A repeated request may not have told its count.
            if last and last[0].field == name and last[0].value is not None and last[0].revision > self.until:
                assert document[name] in (last[0].value, (right or {}).get(name)), path
        if right and not (has_failed or self.mistake.is_atomic or self.has_twin or WHOLE in self.mistaken_fields(path)):
            held = {"views"} if self.has_put(path) else set()
            assert all(document.get(k) == right.get(k) for k in {*document, *right} - held), (path, right)

    def check(self, status, report, documents):
        left = self.check_reasons(report)
        assert status == (CONFLICT if left or report.get("refused_declarations") else 0)
        for path in sorted({*documents, *self.right}):
            if path in left:
                self.check_left_document(path, documents.get(path), left[path] == "failures")
            else:
                assert documents.get(path) == self.right.get(path), path


# ---- The rounds


class Meddler:
    """Stands for the leader behind a proxy, and makes trouble when the undo asks for a change."""

    def __init__(self, leader, writer, trouble, dice):
        self.leader, self.writer, self.trouble = leader, writer, trouble
        self.changes_left = dice.choice([1, 1, 2, 3, 4])  # until it strikes
        self.stop = dice.choice([signal.SIGKILL, signal.SIGINT])
        self.undo, self.has_struck = None, False

    @property
    def is_running(self):
        return not self.has_struck

    def request(self, method, *rest):
        if method == "GET":
            return self.leader.request(method, *rest)
        if self.trouble == "races":
            for collection in SHOP:
                self.writer.view(f"{collection}/{ROWS[collection][0]}")
                self.writer.add(collection)
        answer = self.leader.request(method, *rest)
        if answer.status >= 400:
            print("   ", method, rest[0], answer.body[:900])
        self.changes_left -= answer.code != "stale_attempt"  # that response only tells the undo a stamp
        if self.changes_left != 0 or self.trouble == "races":
            return answer

        # The change is made, and the undo does not learn that.
        if self.trouble == "killed leader":
            self.leader.kill()
        self.has_struck = True
        if self.trouble == "interruption":
            wait_until("the undo has begun", lambda: self.undo).send_signal(self.stop)
        return Answer(502, {}, b"")


class Story:
    def __init__(self, cluster, fake, seed):
        self.cluster, self.fake, self.dice = cluster, fake, Random(seed)
        self.leader, self.followers = cluster.wait_formed()
        self.declarer = Declarer(cluster, seed)
        self.counts = Counter()
        self.token = new_token(self.leader, "intern")
        build_shop(self.leader, is_first=True)
        command(self.leader, "backup", cluster.folder / "shop.ndjson")

    def revision(self):
        return self.leader.view()["applied"]

    def make(self, mistake, since):
        """Returns the number that the command prints, or that the response or the history names."""
        node = self.dice.choice(self.cluster.nodes)
        if mistake.request:
            method, path, body, headers = mistake.request
            answer = request_following(node, method, f"/v1/{path}", body, headers, DEADLINE_S)
            assert answer.status // 100 == 2, answer
            return int(answer.header("coracle-change") or answer.revision)
        if not mistake.prints_undo:
            command(node, *mistake.words, CORACLE_TOKEN=self.token, status=None if mistake.words[0] == "undo" else 0)
            catch_up(self.leader)
            rows = changes(self.leader, "--since", since, "--limit=1000")
            own = changes(self.leader, "--since", since, "--token=intern") + rows
            return max(change["last_revision"] for change in own if change.get("token") == "intern")
        done = command(node, *mistake.words, *([] if mistake.words[0] == "declarations" else ["--output=text"]))
        (printed,) = printed_undos(done.stdout + done.stderr)
        assert is_short(printed), printed
        return int(printed[1])

    def undo(self, number, trouble, writer, *options):
        """Returns the exit status and the report of the undo that has run to its end."""
        home = self.dice.choice(self.followers if trouble == "follower" else self.cluster.nodes)
        words = ["undo", number, "--subtract=views", *options, "--yes", "--diff", "--output=json",
                 "--data-dir", home.data_dir, "--node"]
        meddler = Meddler(self.leader, writer, trouble, self.dice)
        Proxy(self.fake, meddler, lambda _: False)
        nodes = [home] if trouble == "follower" else [self.fake, *self.followers]
        process = meddler.undo = begin(home.folder, *words, ",".join(node.address for node in nodes))
        try:
            wait_until("the undo ends, or is struck", lambda: meddler.has_struck or process.poll() is not None)
            if meddler.has_struck and trouble == "killed leader":
                self.leader.start()
            output, errors = process.communicate(timeout=DEADLINE_S)
        finally:
            process.kill()
        status, struck = process.returncode, meddler.has_struck
        self.counts[trouble] += struck or trouble in ("follower", "races")

        if struck and trouble == "killed leader":
            self.leader, self.followers = self.cluster.wait_formed()
        if struck and trouble == "interruption":
            writer.step()
            done = run(home.folder, *words, home.address)
            status, output, errors = done.returncode, done.stdout, done.stderr
        print(f"  undo {number} at {home}, struck={struck}: {status}", errors, re.sub(r',"changes":.*', "", output))
        assert status in (0, CONFLICT) and output, errors
        return status, json.loads(output)

    def undo_last_undo(self, since: int, writer: Writer) -> None:
        catch_up(self.leader)
        rows = changes(self.leader, "--since", since, "--limit=1000")
        rows = [each for each in rows if each.get("request") == "undo"]
        if rows:
            self.undo(rows[-1]["last_revision"], "follower", writer)

    def undo_all(self, numbers: list[int], trouble: str, sequel: str | None, writer: Writer,
                 *options: str) -> tuple[int, dict]:
        """Returns the worst exit status, and a report that lists what any of the undos has listed."""
        since = self.revision()
        results = [self.undo(number, trouble, writer, *options) for number in reversed(numbers)]
        if sequel == "the undo is undone and repeated":
            self.undo_last_undo(since, writer)
        if sequel and sequel.endswith("repeated"):
            results.append(self.undo(numbers[0], self.dice.choice(TROUBLES), writer))
        lists = {name: [note for _, report in results for note in report[name]] for name in LISTS}
        return max(status for status, _ in results), results[-1][1] | lists

    def play(self, choose, as_command, trouble, contests, sequel=None):
        mistake = choose(self.dice, self.leader, as_command)
        sequel = sequel if mistake.may_run_twice else None
        # A second run that only repeats the first needs an option, which would also revert the writer's prices.
        options = ["--revert-repeated"] if sequel == "it runs twice" and choose is patch_all else []
        contests = contests and not options
        writer = Writer(self.cluster, self.dice.random(), contests)
        print(f"{mistake.words or mistake.request[:2]}, {trouble}, contests={contests}, {sequel}")
        for collection in SHOP:  # so that a restore has something to change
            writer.view(f"{collection}/{ROWS[collection][0]}")
        writer.writes.clear()
        before, (declarations, _) = read_documents(self.leader), read_declarations(self.leader)

        with Background([writer.step], pause_s=0.015), Background([self.declarer.step], pause_s=0.05):
            since = self.revision()
            numbers = [self.make(mistake, since) for _ in range(2 if sequel == "it runs twice" else 1)]
            until = self.revision()
            self.declarer.step()
            for collection in SHOP:
                writer.add(collection)
                writer.view(f"{collection}/{ROWS[collection][0]}")
                if contests:
                    writer.set_wrong_price(f"{collection}/{ROWS[collection][2]}")
                    writer.set_price(f"{collection}/{ROWS[collection][1]}")
            status, report = self.undo_all(numbers, trouble, sequel, writer, *options)

        documents, (own, foreign) = read_documents(self.leader), read_declarations(self.leader)
        judge = Judge(mistake, before, writer.writes, since, until)
        try:
            judge.check(status, report, documents)
        except AssertionError:
            print(f"after revision {since}:", *writer.writes, sep="\n  ")
            raise
        if report.get("refused_declarations"):
            declarations = [d for d in declarations if (d["collection"], d.get("index")) != ("owners", "name")]
        assert own == declarations and foreign == self.declarer.declared
        self.counts.update(mistakes=1, writes=len(writer.writes), conflicts=status == CONFLICT)

        # The next mistake needs the rows that it names. Otherwise it meets the history of this one.
        has_rows = all(f"{name}/{key}" in documents for name in SHOP for key in ROWS[name])
        has_text_ids = any(not path.startswith("notes") and not path.split("/")[1].isdigit() for path in documents)
        if status != 0 or not has_rows or has_text_ids or len(documents) > 150:
            build_shop(self.leader, is_first=False)

    def play_at_random(self, mistakes_n):
        for choose, as_command in self.dice.sample(ALL_MISTAKES, mistakes_n):
            trouble, sequel = self.dice.choice(TROUBLES), self.dice.choice(SEQUELS)
            self.play(choose, as_command, trouble, contests=self.dice.random() < 0.5, sequel=sequel)


def test_some_mistakes_are_taken_back(make_cluster, fake_node):
    """The first rounds add a row while its table is gone, keep rows busy, and correct a row of an import."""
    story = Story(make_cluster(3).start(), fake_node("p"), seed=1)
    story.play(remove_tables, True, "interruption", contests=False)
    story.play(patch_all, True, "races", contests=False)
    story.play(import_by_key, True, "follower", contests=True)
    story.play(set_schema, False, "killed leader", contests=False)
    story.play(add_to_all_sums, True, "interruption", contests=True, sequel="it runs twice")
    story.play_at_random(5)


@pytest.mark.long
@pytest.mark.limit_s(900)  # It runs a hundred commands.
@pytest.mark.parametrize("seed", range(FIRST, LAST + 1))
def test_each_mistake_is_taken_back(make_cluster, fake_node, measured, seed):
    print(f"CORACLE_MISTAKE_SEEDS={seed}..{seed}")
    story = Story(make_cluster(3).start(), fake_node("p"), seed)
    story.play_at_random(len(ALL_MISTAKES))
    measured(f"undo: {dict(story.counts)}")


@pytest.mark.long
@pytest.mark.limit_s(900)  # It runs a hundred commands.
@pytest.mark.parametrize("seed", range(FIRST, LAST + 1))
def test_each_patch_is_taken_back_with_each_sequel(make_cluster, fake_node, seed):
    print(f"CORACLE_MISTAKE_SEEDS={seed}..{seed}")
    story = Story(make_cluster(3).start(), fake_node("p"), seed)
    for choose in (patch_all, add_to_sum, add_to_all_sums):
        for sequel in SEQUELS:
            as_command, trouble = story.dice.random() < 0.5, story.dice.choice(TROUBLES)
            story.play(choose, as_command, trouble, contests=story.dice.random() < 0.7, sequel=sequel)


def test_the_mistakes_have_every_command_and_route(make_cluster):
    node = make_cluster(1).start().wait_leader()
    listed = re.findall(r"^  ([a-z]+)  +\w", run(node.folder, "help", status=0).stdout, re.M)
    assert sorted(listed) == sorted([*COMMANDS, *OTHER_COMMANDS])
    paths = node.get("/openapi.json").json()["paths"]
    routes = {f"{method.upper()} {path}" for path in paths for method in ("post", "put", "patch", "delete")
              if method in paths[path] and not path.startswith(OTHER_ROUTES)}
    assert routes == set(ROUTES)
