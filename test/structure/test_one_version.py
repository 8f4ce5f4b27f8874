"""Goal: the clients and the console have no code for the nodes of other releases.
Method: such code names a release or speaks of old nodes, so all their sources are searched for that."""

import re
import unittest
from pathlib import Path

from structure import files_of, untracked_files

ROOT = Path(__file__).resolve().parents[2]
FOLDERS = [ROOT / "sdk", ROOT / "src/web/console"]

PEERS = "(?:node|leader|follower|cluster|release)s?"
MENTION = re.compile(
    r"(?<![\d.])0\.[1-9]\d*\.\d+(?!\.?\d)"  # but no address, such as 127.0.0.1, and not SQLModel's 0.0.37
    r"|\b(?:version|release|coracle|nodes? (?:of|before)|leader of) 0\.\d+"
    rf"|\b(?:older|newer|upgraded?) (?:all )?{PEERS}\b|\bold (?:node|release)s?\b|\b{PEERS} (?:is|are|may be) too old"
    r"|\bprotocol[ _]version|\bcoracle-protocol",
    re.IGNORECASE,
)
ALLOWED = re.compile(
    r'^\s*(?:"version":|version =|__version__ =) "[\d.]+",?$'  # a client's own version
    r"|Upgrade the older nodes\.|may know of a newer leader",  # The console shows upgrades and elections.
    re.MULTILINE,
)


def mentions_in(source: str) -> list[str]:
    """A sentence may continue in the next line of its comment."""
    return MENTION.findall(re.sub(r"\s*\n\s*(?://|\*|#)?\s*", " ", ALLOWED.sub("", source)))


class OneVersion(unittest.TestCase):
    def test_no_source_mentions_another_release(self):
        files = set(files_of(ROOT)) - untracked_files(ROOT)
        sources = sorted(file for file in files if any(map(file.is_relative_to, FOLDERS)) and file.suffix != ".svg")
        self.assertIn(ROOT / "sdk/js/coracle.d.ts", sources)
        faults = [f"{file.relative_to(ROOT)}: {each}" for file in sources for each in mentions_in(file.read_text())]
        self.assertEqual(faults, [])

    def test_mentions_are_found(self):
        for text in "before 0.7.0.", "needs Coracle 0.3", "// An older\n  // leader", "The node is too old":
            self.assertEqual(len(mentions_in(text)), 1, text)
        for text in '__version__ = "0.11.0"', "127.0.0.1:8001", "0.0.0.0", "after 0.25 s", "old documents":
            self.assertEqual(mentions_in(text), [], text)


if __name__ == "__main__":
    unittest.main()
