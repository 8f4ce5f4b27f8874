"""Draws the manual's pictures: steps.svg, hosts.svg, and rooms.svg from the table in docs/internals/architecture.md.

    draw.py            (or: make pictures)

The output depends on nothing but this file and that table. test/structure/test_pictures.py fails when a committed picture
differs from it. The colours are the console's, light or dark as the reader's browser prefers.
"""

import graphlib
import itertools
import random
import re
from html import escape
from pathlib import Path

HERE = Path(__file__).resolve().parent
ARCHITECTURE = HERE.parent / "internals/architecture.md"

Point = tuple[int, int]
Uses = dict[str, set[str]]  # of each room, the rooms that it may use
Edge = tuple[str, str]

# Each picture has a background of its own: the theme of the page around it need not be the browser's.
STYLE = """\
svg { --paper: #fbfdfe; --fill: #e9f2f6; --edge: #64808e; --ink: #142d39; --soft: #4a636f; --mark: #a3195b; }
@media (prefers-color-scheme: dark) {
  svg { --paper: #0b171e; --fill: #12242d; --edge: #7e9aa7; --ink: #d3e2e9; --soft: #93abb6; --mark: #f29ac0; }
}
text { font: 14px system-ui, sans-serif; fill: var(--ink); text-anchor: middle; }
text.left { text-anchor: start; }
text.bold { font-weight: 600; }
text.note { font-size: 13px; fill: var(--soft); }
text.mark, marker .mark { fill: var(--mark); }
marker .plain { fill: var(--edge); }
rect { fill: var(--fill); stroke: var(--edge); }
rect.paper { fill: var(--paper); stroke: none; }
rect.port { fill: var(--paper); }
polyline { fill: none; stroke: var(--edge); stroke-width: 1.5; stroke-linejoin: round; }
polyline.dashed { stroke-dasharray: 5 4; }
polyline.faint { stroke-width: 1; opacity: 0.5; }
rect.mark, polyline.mark { stroke: var(--mark); stroke-width: 2; }"""


class Picture:
    """An SVG file in the making. A `style` is a list of STYLE's classes."""

    def __init__(self, width: int, height: int, title: str) -> None:
        self.parts = [
            f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
            f'viewBox="0 0 {width} {height}" role="img">',
            "<!-- Made by draw.py: change that, and run `make pictures`. -->",
            f"<title>{escape(title)}</title>",
            f"<style>\n{STYLE}\n</style>",
            *(
                f'<marker id="{colour}" markerUnits="userSpaceOnUse" markerWidth="10" markerHeight="8" refX="9" '
                f'refY="4" orient="auto-start-reverse"><path class="{colour}" d="M0 0L10 4L0 8z"/></marker>'
                for colour in ("plain", "mark")
            ),
            f'<rect class="paper" width="{width}" height="{height}" rx="8"/>',
        ]

    def text(self, x: int, y: int, words: str, style: str = "") -> None:
        """`y` is the middle of the line."""
        self.parts.append(f'<text class="{style}" x="{x}" y="{y + 5}">{escape(words)}</text>')

    def box(self, x: int, y: int, width: int, height: int, words: str = "", style: str = "") -> None:
        """Centred on `x` and `y`."""
        corner = f'x="{x - width // 2}" y="{y - height // 2}"'
        self.parts.append(f'<rect class="{style}" {corner} width="{width}" height="{height}" rx="6"/>')
        if words:
            self.text(x, y, words, style)

    def line(self, *points: Point, style: str = "", heads: int = 1) -> None:
        """With no arrowhead, one at the end, or one at each end."""
        colour = "mark" if "mark" in style.split() else "plain"
        markers = "".join(f' marker-{end}="url(#{colour})"' for end in ("end", "start")[:heads])
        path = " ".join(f"{x},{y}" for x, y in points)
        self.parts.append(f'<polyline class="{style}" points="{path}"{markers}/>')

    def svg(self) -> str:
        return "\n".join([*self.parts, "</svg>\n"])


def steps() -> str:
    """The eight steps, from top to bottom, between the first node and one that comes after it."""
    picture = Picture(820, 500, "The eight steps by which nodes find their first leader")
    a, port, b = 400, 570, 740
    captions = [
        "All try to bind one UDP port.",
        "One succeeds, and leads.",
        "The others follow.",
        "A follower accepts the leader.",
        "The leader sends its credentials.",
        "The follower sends its own.",
        "The leader saves them.",
        "The HTTP servers open.",
    ]
    y = {step: 50 + 52 * step for step in range(1, len(captions) + 1)}
    for step, caption in enumerate(captions, 1):
        picture.box(34, y[step], 28, 28, str(step), "bold")
        picture.text(58, y[step], caption, "left")
    for x, name, end in ((a, "node a", y[8]), (port, "UDP port 8000", y[3] + 12), (b, "nodes b and c", y[8])):
        picture.line((x, 52), (x, end), style="faint", heads=0)
        picture.box(x, 36, 130, 32, name, "port" if x == port else "bold")
    picture.line((a, y[2]), (a, y[8]), style="mark", heads=0)
    for step, source, target, words in (
        (1, a, port, "bind"),
        (1, b, port, "bind"),
        (2, port, a, "bound: leader"),
        (3, port, b, "taken: follower"),
        (4, b, a, "ACCEPT"),
        (5, a, b, "CREDENTIALS: address, port, token"),
        (6, b, a, "CREDENTIALS: address, port, token"),
        (7, a, b, "SAVED"),
    ):
        style = "mark" if step in (2, 5, 7) else ""
        picture.line((source, y[step]), (target + (3 if source > target else -3), y[step]), style=style)
        picture.text((source + target) // 2, y[step] - 14, words, style)
    picture.box(a, y[8], 140, 32, "reads and writes", "mark")
    picture.box(b, y[8], 140, 32, "reads")
    return picture.svg()


def hosts() -> str:
    """Three hosts, their two ports, and who connects to them."""
    picture = Picture(820, 390, "Three hosts: TCP 8001 for clients and the log, UDP 8000 for votes and heartbeats")
    left, middle, right = 110, 410, 710
    tcp, udp = 170, 226
    picture.box(middle, 36, 260, 36, "clients, browsers, Prometheus")
    for x, name in ((left, "db1: follower"), (middle, "db2: leader"), (right, "db3: follower")):
        style = "mark" if x == middle else ""
        picture.box(x, 215, 160, 170, style=style)
        picture.box(x, tcp, 120, 34, "TCP 8001", "port")
        picture.box(x, udp, 120, 34, "UDP 8000", "port")
        picture.text(x, 274, name, f"bold {style}")
    picture.line((middle, 54), (middle, tcp - 18))
    picture.text(middle + 10, 92, "HTTP or HTTPS, to any node", "left note")
    for x, side in ((left, -1), (right, 1)):
        between = (x + middle) // 2
        picture.line((middle + 130 * side, 36), (x, 36), (x, tcp - 18))
        picture.line((middle + 80 * side, tcp), (x - 61 * side, tcp), style="mark")
        picture.text(between, tcp - 14, "the log", "mark")
        picture.line((middle + 61 * side, udp), (x - 61 * side, udp), style="dashed", heads=2)
        picture.text(between, udp - 14, "votes, heartbeats", "note")
    around = [(left - 61, udp), (left - 96, udp), (left - 96, 324)]
    picture.line(*around, *((2 * middle - x, y) for x, y in reversed(around)), style="dashed", heads=2)
    picture.text(middle, 360, "Any node can become the leader, so open both ports between all hosts.", "note")
    return picture.svg()


def read_rooms(page: str) -> Uses:
    """Reads the table "room | what it is for | what it may use". Leaves out `base`, which all use, and headers."""
    table = re.search(r"^\| room \|.*\n\|[-| ]+\n((?:\|.*\n)+)", page, re.M)
    if table is None:
        raise ValueError('architecture.md has no table whose first column is "room"')
    uses: Uses = {}
    for row in table[1].splitlines():
        cells = row.split("|")
        uses[cells[1].strip(" `")] = set(re.findall(r"`(\w+)`", cells[-2])) - {"base"}
    uses.pop("base", None)
    if unknown := set().union(*uses.values()) - uses.keys():
        raise ValueError(f"architecture.md has no row for {', '.join(sorted(unknown))}")
    return uses


def without_shortcuts(uses: Uses) -> Uses:
    """Drops each use that a chain of others implies."""
    below: Uses = {}
    direct: Uses = {}
    for room in graphlib.TopologicalSorter(uses).static_order():
        indirect = set().union(*(below[used] for used in uses[room]))
        below[room], direct[room] = uses[room] | indirect, uses[room] - indirect
    return direct


def rows_of(uses: Uses) -> dict[str, int]:
    """Puts each room below all its users, and then as close as can be to the rooms that it uses."""
    upwards = list(graphlib.TopologicalSorter(uses).static_order())
    row: dict[str, int] = {}
    for room in reversed(upwards):
        row[room] = max((row[user] + 1 for user in uses if room in uses[user]), default=0)
    for room in upwards:
        row[room] = min((row[used] - 1 for used in uses[room]), default=row[room])
    return row


def columns_of(row: dict[str, int], edges: list[Edge], width: int) -> dict[str, int]:
    """Searches for columns with few crossings and short arrows. Every edge joins two adjacent rows."""
    rows = [sorted(name for name in row if row[name] == number) for number in range(max(row.values()) + 1)]
    column = {name: place for names in rows for place, name in enumerate(names)}
    pairs = [(one, other) for one, other in itertools.combinations(edges, 2) if row[one[0]] == row[other[0]]]

    def cost(at: dict[str, int]) -> int:
        crossings = sum((at[a] - at[c]) * (at[b] - at[d]) < 0 for (a, b), (c, d) in pairs)
        return 8 * crossings + sum((at[a] - at[b]) ** 2 for a, b in edges)

    # Swaps two places of a row, and accepts ever less of a change for the worse. Of Python's generator only random()
    # gives the same numbers in every version.
    draw = random.Random(1).random
    current = cost(column)
    for left in reversed(range(12000)):
        names = rows[int(draw() * len(rows))]
        one, other = column[names[int(draw() * len(names))]], int(draw() * width)
        swap = {one: other, other: one}
        trial = column | {name: swap.get(column[name], column[name]) for name in names}
        if (trial_cost := cost(trial)) <= current + left // 1000:
            column, current = trial, trial_cost
    return column


def rooms(page: str) -> str:
    """The modules, each above those that it uses."""
    uses = without_shortcuts(read_rooms(page))
    row = rows_of(uses)
    routes = []
    for room in sorted(uses):
        for used in sorted(uses[room]):  # an arrow that passes a row takes a place in it, like a room
            passes = {f"{room} {used} {number}": number for number in range(row[room] + 1, row[used])}
            row |= passes
            routes.append([room, *passes, used])
    columns = max(list(row.values()).count(number) for number in row.values())
    column = columns_of(row, [edge for route in routes for edge in itertools.pairwise(route)], columns)
    width, bottom = max(130 * columns + 20, 640), 36 + 72 * (max(row.values()) + 1)
    margin = (width - 130 * (columns - 1)) // 2
    place = {name: (margin + 130 * column[name], 36 + 72 * row[name]) for name in row}

    picture = Picture(width, bottom + 70, "The modules of src/, each above those that it uses")
    for first, *passed, last in routes:
        points = [(place[first][0], place[first][1] + 16)]
        points += [(place[name][0], place[name][1] + side) for name in passed for side in (-16, 16)]
        x, y = place[last]
        points.append((x + max(-36, min(36, (points[-1][0] - x) // 6)), y - 17))  # keeps arrowheads apart
        picture.line(*points)
    for room in sorted(uses):
        picture.box(*place[room], 96, 32, room, "bold")
    picture.box(width // 2, bottom - 12, width - 54, 32, "base", "bold")
    legend = "An arrow means: may use. All may use base. Uses of the header raft.h are not drawn."
    picture.text(width // 2, bottom + 26, legend, "note")
    picture.text(width // 2, bottom + 46, "Where a chain of arrows leads to a module, no direct one is drawn.", "note")
    return picture.svg()


def pictures() -> dict[str, str]:
    """The text of each file, by its name."""
    return {"steps.svg": steps(), "hosts.svg": hosts(), "rooms.svg": rooms(ARCHITECTURE.read_text(encoding="utf-8"))}


if __name__ == "__main__":
    for file, svg in pictures().items():
        (HERE / file).write_text(svg, encoding="utf-8")
