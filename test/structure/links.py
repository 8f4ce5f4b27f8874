"""Follows the relative links of all Markdown files, and prints each fault as FILE:LINE: what is wrong.

    links.py SOURCE

SOURCE is the project's folder, or that of the installed manual. Every link leads to a file or folder in it, and its
anchor to a heading there. README.md links to the index, docs/README.md. The index links to every other page outside
test/, and every page of docs/ links back to the index. The pages in test/ may be reached through other pages.

Messages, comments and other files that name a page, an anchor or a quoted heading must name one that exists.
Exit status: 0 all is well, 1 faults.
"""

import collections
import pathlib
import re
import sys
from collections.abc import Iterator
from urllib.parse import unquote

from structure import files_of, untracked_files

FENCED = re.compile(r"^ *(`{3,}|~{3,}).*?^ *\1", re.M | re.S)
COMMENT = re.compile(r"<!--.*?-->", re.S)
CODE = re.compile(r"(`+)(?:(?!\n\n).)+?\1", re.S)
# [text](target "title"), [label]: target, and HTML's href="target" and src="target"
LINK = re.compile(r'\]\(\s*<?([^)\s>]+)>?(?:\s+"[^"]*")?\s*\)|^\[[^]^]+\]: +(\S+)|\b(?:href|src)="([^"]+)"', re.M)
ABSOLUTE = re.compile(r"[a-z][a-z0-9+.-]*:|//", re.I)
# In a file that is not Markdown: PAGE.md or PAGE.md#anchor, and "Heading" in PAGE.md or PAGE.md, "Heading"
MENTION = re.compile(
    r'(?:\\?"(?P<before>[A-Z][\w ,\'-]*)\\?" in )?'
    r"(?<![\w/.-])(?P<path>[\w/.-]*\w\.md)\b(?:#(?P<anchor>[\w-]+))?"
    r'(?:, \\?"(?P<after>[A-Z][\w ,\'-]*)\\?")?'
)
# A string of C that continues on the next line
CONTINUED = re.compile(r'(?<!\\)"[ \\]*\n *"')


def without(pattern: re.Pattern[str], text: str) -> str:
    """Keeps the numbers of the lines."""
    return pattern.sub(lambda match: "\n" * match[0].count("\n"), text)


def prose_of(page: pathlib.Path) -> str:
    return without(COMMENT, without(FENCED, page.read_text()))


def anchor_of(heading: str) -> str:
    words = re.sub(r"\]\([^)]*\)", "", heading)
    return re.sub(r"[^\w -]", "", words.lower()).replace(" ", "-")


def anchors_of(page: pathlib.Path) -> set[str]:
    """Those of its headings, as GitHub makes them: a heading that comes again gets -1, -2 and so on."""
    anchors = set()
    seen: collections.Counter[str] = collections.Counter()
    for heading in re.findall(r"^#{1,6} +(.*?) *$", prose_of(page), re.M):
        anchor = anchor_of(heading)
        anchors.add(f"{anchor}-{seen[anchor]}" if seen[anchor] else anchor)
        seen[anchor] += 1
    return anchors


def links_of(page: pathlib.Path) -> Iterator[tuple[int, str]]:
    """(line, target) of its relative links and pictures."""
    text = without(CODE, prose_of(page))
    for match in LINK.finditer(text):
        target = match[1] or match[2] or match[3]
        if not ABSOLUTE.match(target):
            yield text.count("\n", 0, match.start()) + 1, target


def check_mentions(source: pathlib.Path, anchors: dict[pathlib.Path, set[str]]) -> Iterator[str]:
    """A page's path may start at the file's own folder, at the project's, or at docs/."""
    for file in sorted(set(files_of(source)) - set(anchors) - untracked_files(source)):
        name = file.relative_to(source)
        text = file.read_text(errors="replace")
        if ".md" not in text or name.parts[:2] == ("test", "structure"):  # those tests invent pages
            continue
        for match in MENTION.finditer(CONTINUED.sub("", text)):
            # The path before docs/ depends on where the manual is installed.
            path = re.sub(r"^.*/(?=docs/)|^/", "", match["path"])
            pages = {(folder / path).resolve() for folder in (file.parent, source, source / "docs")} & set(anchors)
            anchor = match["anchor"] or anchor_of(match["before"] or match["after"] or "")
            if not pages:
                yield f"{name}: {path}: no such file"
            elif anchor and not any(anchor in anchors[page] for page in pages):
                yield f"{name}: {path}#{anchor}: no such heading"


def check(source: pathlib.Path) -> Iterator[str]:
    anchors = {path: anchors_of(path) for path in files_of(source) if path.suffix == ".md"}
    yield from check_mentions(source, anchors)
    leads_to: dict[pathlib.Path, set[pathlib.Path]] = {page: set() for page in anchors}
    for page in anchors:
        for line, target in links_of(page):
            path, _, anchor = unquote(target).partition("#")
            there = (page.parent / path).resolve() if path else page
            if not there.exists() or not there.is_relative_to(source):
                yield f"{page.relative_to(source)}:{line}: {target}: no such file"
            elif anchor and anchor not in anchors.get(there, ()):
                yield f"{page.relative_to(source)}:{line}: {target}: no such heading"
            if there in anchors:
                leads_to[page].add(there)

    readme, index = source / "README.md", source / "docs/README.md"
    if index not in leads_to[readme]:
        yield "README.md:1: no link to the index, docs/README.md"
    reached = {readme}
    while more := set().union(*(leads_to[page] for page in reached)) - reached:
        reached |= more
    for page in anchors:
        name = page.relative_to(source)
        if page not in reached:
            yield f"{name}:1: no links lead here from README.md"
        elif name.parts[0] != "test" and page not in {readme, index, *leads_to.get(index, ())}:
            yield f"{name}:1: the index, docs/README.md, does not link to this page"
        if name.parts[0] == "docs" and index not in {page, *leads_to[page]}:
            yield f"{name}:1: no link back to the index, docs/README.md"


def main(arguments: list[str]) -> None:
    if len(arguments) != 1:
        sys.exit("usage: links.py SOURCE")
    faults = list(check(pathlib.Path(arguments[0]).resolve()))
    for fault in faults:
        print(fault)
    if faults:
        sys.exit(f"{len(faults)} faults in links")
    print("every link resolves, and the index leads to every page")


if __name__ == "__main__":
    main(sys.argv[1:])
