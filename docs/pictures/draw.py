"""Draws the manual's pictures: steps.svg, hosts.svg, and layers.svg from the table in internals/architecture.md.

    draw.py            (or: make pictures)

The output depends on nothing but this file and that table. test/structure/test_pictures.py fails when a committed
picture differs. The colours are the console's, light or dark as the reader's browser prefers.
"""

import re
from html import escape
from pathlib import Path

HERE = Path(__file__).resolve().parent
ARCHITECTURE = HERE.parent / "internals/architecture.md"

Point = tuple[int, int]
Layer = tuple[str, str, list[str]]  # its name, its job and its modules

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


def read_layers(page: str) -> list[Layer]:
    """Reads the table "layer | job | modules"."""
    table = re.search(r"^\| layer \|.*\n\|[-| ]+\n((?:\|.*\n)+)", page, re.M)
    if table is None:
        raise ValueError('internals/architecture.md has no table whose first column is "layer"')
    rows = [row.split("|") for row in table[1].splitlines()]
    return [(cells[1].strip(" `/"), cells[2].strip(), re.findall(r"`(\w+)`", cells[3])) for cells in rows]


def layers(page: str) -> str:
    """The layers from the top down, each with its job and its modules."""
    rows = read_layers(page)
    picture = Picture(900, 64 * len(rows) + 50, "The seven layers of src/, and their modules")
    for number, (name, job, modules) in enumerate(rows):
        y = 44 + 64 * number
        picture.box(450, y, 868, 56)
        picture.text(30, y - 10, f"{name}/", "left bold mark")
        picture.text(30, y + 11, job, "left note")
        width = 616 // max(len(modules), 1)
        for column, module in enumerate(modules):
            picture.box(262 + width * column + width // 2, y, width - 8, 34, module, "port")
    picture.text(450, 64 * len(rows) + 28, "A module uses only modules of its own layer and of those below it.", "note")
    return picture.svg()


def pictures() -> dict[str, str]:
    """The text of each file, by its name."""
    page = ARCHITECTURE.read_text(encoding="utf-8")
    return {"steps.svg": steps(), "hosts.svg": hosts(), "layers.svg": layers(page)}


if __name__ == "__main__":
    for file, svg in pictures().items():
        (HERE / file).write_text(svg, encoding="utf-8")
