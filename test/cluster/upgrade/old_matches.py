"""Every match of 0.4.0 is still a match. It is run as old_nodes.py is, with that program.

Method: both programs index the manual, and the translated messages of this machine's programs in several languages.
The searches are random pieces of these texts, with quotes at random positions, in capitals, or without accents."""

import gettext
import json
import random
import unicodedata
from pathlib import Path
from urllib.parse import urlencode

from old_nodes import NDJSON, of_old_nodes

MANUAL = Path(__file__).resolve().parents[3] / "docs"
LANGUAGES = {"fr": "french", "es": "spanish", "pt_BR": "portuguese", "de": "german", "tr": "turkish", "ru": "russian",
             "ko": "none", "ja": "none"}  # fmt: skip
TEXTS, SEARCHES = 900, 1000
TRICKY = ['Acme 27" black monitor, "black office" 32” wide', "C++ and C# at 1.5 kg", "l’avion d'Anne's O'Neil"]


def read_messages(locale):
    for name in ("apt", "bash", "coreutils", "dpkg"):
        path = Path(f"/usr/share/locale/{locale}/LC_MESSAGES/{name}.mo")
        if path.exists():
            with path.open("rb") as file:
                yield from gettext.GNUTranslations(file)._catalog.values()


def read_collections(dice):
    """Returns the language and the texts of each collection. A language without messages is left out."""
    lines = [line for page in sorted(MANUAL.rglob("*.md")) for line in page.read_text(encoding="utf-8").splitlines()]
    sources = [("english", lines), ("none", lines)] + [(name, read_messages(code)) for code, name in LANGUAGES.items()]
    for language, source in sources:
        if texts := [text for text in source if len(text.split()) > 2]:
            texts = dice.sample(texts, min(TEXTS, len(texts))) + TRICKY * 10
            yield language, [text.upper() if dice.random() < 0.1 else text for text in texts]


def random_search(dice, texts):
    words = dice.choice(texts).split()
    start = dice.randrange(len(words))
    words = [word[:12] for word in words[start:start + dice.randint(1, 4)]]
    if dice.random() < 0.3:
        dice.shuffle(words)
    for _ in range(dice.choice([0, 0, 1, 2, 3])):
        at, quote = dice.randrange(len(words)), dice.choice('""“”«')
        words[at] = dice.choice([quote + words[at], words[at] + quote])
    text, mode = " ".join(words), dice.choice(["all", "any", "typing"])
    plain = "".join(c for c in unicodedata.normalize("NFD", text) if not unicodedata.combining(c))
    text = dice.choice([text, text, text.upper(), text.lower(), plain])
    return {"match": text[:dice.randint(1, len(text))] if mode == "typing" else text, "words": mode}


def find(node, path, search):
    answer = node.get(f"{path}?{urlencode(search)}&fields=id&limit=1000&wait_ms=30000")
    assert answer.status == 200, (search, answer)
    return {document["id"] for document in answer.json()}


def test_no_match_is_lost(make_cluster):
    dice = random.Random(1)
    old, new = (cluster.start().wait_leader() for cluster in (of_old_nodes(make_cluster(1)), make_cluster(1)))
    collections = {f"/v1/collections/c{n}": both for n, both in enumerate(read_collections(dice))}
    for path, (language, texts) in collections.items():
        lines = "".join(json.dumps({"id": n, "text": text}) + "\n" for n, text in enumerate(texts))
        declaration = json.dumps({"fields": {"text": 1}, "language": language})
        for node in (old, new):
            assert node.request("POST", path, lines, NDJSON).status == 200
            assert node.request("PUT", f"{path}/search/current", declaration).status < 300

    with_matches = with_more = 0
    for path in dice.choices(list(collections), k=SEARCHES):
        search = random_search(dice, collections[path][1])
        before, now = find(old, path, search), find(new, path, search)
        assert before <= now, (search, [collections[path][1][n] for n in before - now])
        with_matches += bool(before)
        with_more += before < now
    print(f"{len(collections)} collections: {with_matches} searches had matches, and {with_more} have more now")
    assert with_matches > SEARCHES / 2
