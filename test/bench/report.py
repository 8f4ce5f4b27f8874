"""The output of `make bench`: tables in Markdown, the targets, and a picture.

A figure is the median of its rounds, with the lowest and the highest in brackets. A ratio is taken within each round,
and then given the same way."""

import argparse
import math
import os
import platform
import statistics
import subprocess
from pathlib import Path
from xml.sax.saxutils import escape

PAGE = Path(__file__).resolve().with_name("results.md")
PICTURE = PAGE.parents[2] / "docs/internals/figures.svg"  # the manual shows it too
BEGIN, END = "<!-- make bench: begin -->", "<!-- make bench: end -->"

MILLION = 1_000_000
CONNECTIONS = 64  # of the parts that use one number of them only
BUSY_WRITES = 10_000  # a second, beside a check
WAY_US_A_MARK, WAY_MARKS_MAX = 50, 60
UNMEASURED = "not measured"

# ---- rows

KINDS = {
    "write": "write",
    "stale": "stale read",
    "linearizable": "linearizable read",
    "list": "list of 100",
    "put": "PUT",
    "patch": "PATCH of different documents",
    "counter": "one counter",
    "sale": "transaction on one stock",
    "refusal": "refused PATCH with a key",
    "forwarded put": "PUT through a follower",
    "forwarded patch": "PATCH through a follower",
    "forwarded counter": "one counter through a follower",
    "plain put": "PUT without a check",
    "transfer": "transfer with two checked documents",
    "booking": "booking with an indexed filter",
    "scan": "check without an index",
    "busy scan": f"the same beside {BUSY_WRITES:,} writes a second",
}
# The kinds of the part "patches" with their connections, and the share of the PUT's rate that each should reach.
PATCH_ROWS = {
    ("put", 1): None,
    ("patch", 1): 0.95,
    ("put", CONNECTIONS): None,
    ("patch", CONNECTIONS): 0.9,
    ("counter", CONNECTIONS): 0.7,
    ("sale", CONNECTIONS): 0.5,
    ("refusal", CONNECTIONS): None,
    ("forwarded put", CONNECTIONS): None,
    ("forwarded patch", CONNECTIONS): 0.85,
    ("forwarded counter", CONNECTIONS): 0.7,
}
# Likewise for the part "checks".
CHECK_ROWS = {
    ("plain put", CONNECTIONS): None,
    ("transfer", CONNECTIONS): 0.5,
    ("booking", CONNECTIONS): 0.3,
    ("scan", 1): None,
    ("busy scan", 1): None,
}
CHANGES = "change, to a follower's stream"
IMPORT = "import, documents"
TCP = "plain TCP"
WAY = "the way of a write"
DURING_SNAPSHOT, WITHOUT_SNAPSHOT = "during a snapshot", "without a snapshot"


def request_row(kind: str, connections: int) -> str:
    return f"{KINDS[kind]}, {connections}"


def distance_rows(options: argparse.Namespace) -> list[str]:
    what = ("documents of 100 KB", "the same through a follower", "a snapshot")
    return [f"{row}, over {options.link_ms} ms" for row in what]


def memory_row(documents: int) -> str:
    return f"{documents:,} documents"


def overwrite_row(options: argparse.Namespace) -> str:
    return f"{options.few_documents:,} documents overwritten for {options.overwrite_seconds:g} s"


def kills_row(options: argparse.Namespace) -> str:
    return f"SIGKILL with {options.documents:,} documents"


class Figures:
    """The value of each round, by row, contestant and quantity. NaN stands for a round without a value."""

    def __init__(self) -> None:
        self.rows: dict[str, dict[str, dict[str, list[float]]]] = {}

    def add(self, row: str, contestant: str, **values: float) -> None:
        for quantity, value in values.items():
            self.rows.setdefault(row, {}).setdefault(contestant, {}).setdefault(quantity, []).append(value)

    def rounds(self, row: str, contestant: str, quantity: str) -> list[float]:
        return self.rows.get(row, {}).get(contestant, {}).get(quantity, [])

    def ratios(self, row: str, contestant: str, other: str, quantity: str) -> list[float]:
        return divided(self.rounds(row, contestant, quantity), self.rounds(row, other, quantity))


def divided(values: list[float], bases: list[float]) -> list[float]:
    return [value / base for value, base in zip(values, bases) if base > 0]


def known(values: list[float]) -> list[float]:
    return [value for value in values if not math.isnan(value)]


def number(value: float) -> str:
    """Three significant digits: the spread allows no more."""
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.0f}" if rounded >= 100 else f"{rounded:.1f}" if rounded >= 10 else f"{rounded:.2f}"


def median_of(values: list[float]) -> str:
    return number(statistics.median(known(values))) if known(values) else ""


def with_spread(values: list[float]) -> str:
    values = known(values)
    return median_of(values) + (f" ({number(min(values))}–{number(max(values))})" if len(values) > 1 else "")


# ---- tables


def table(head: list[str], rows: list[list[str]]) -> str:
    """Padded, so that it reads in a terminal too. A column without any value is left out."""
    columns = [column for column in zip(head, *rows) if any(column[1:])]
    widths = [max(map(len, column)) for column in columns]
    lines = ["| " + " | ".join(map(str.ljust, cells, widths)) + " |" for cells in zip(*columns)]
    return "\n".join([lines[0], "|" + "|".join("-" * (width + 2) for width in widths) + "|", *lines[1:]])


def section(figures: Figures, title: str, quantities: dict[str, str], compared: dict[str, str]) -> list[str]:
    """A table of the rows that have the first quantity. `compared` names quantities whose ratios get a column."""
    lines = []
    for row, contestants in figures.rows.items():
        for place, (name, values) in enumerate(contestants.items()):
            if next(iter(quantities)) not in values:
                continue
            cells = [with_spread(values.get(quantity, [])) for quantity in quantities]
            cells += [with_spread(figures.ratios(row, "Coracle", name, q)) if place else "" for q in compared]
            lines.append(["" if place else row, name, *cells])
    if not lines:
        return []
    return [f"### {title}", table(["what", "server", *quantities.values(), *compared.values()], lines)]


def failover_section(figures: Figures) -> list[str]:
    lines = [
        [row, name, str(len(took_ms)), with_spread(took_ms)]
        for row, contestants in figures.rows.items()
        for name in contestants
        if (took_ms := figures.rounds(row, name, "failover_ms"))
    ]
    head = ["signal to the leader", "server", "rounds", "ms to the next accepted write"]
    return ["### Failover", table(head, lines)] if lines else []


def way_section(figures: Figures) -> list[str]:
    """A bar for each stage, on one scale. A stage lies within the one above it; where in it is not measured."""
    stages = {
        "client": "client: sent, until the answer is read",
        "request": "  leader: read, until answered",
        "commit": "    proposed, until a majority has it",
        "leader_sync": "      leader: write and sync",
        "follower_sync": "      a follower: write and sync",
    }
    lines = []
    for name, of in figures.rows.get(WAY, {}).items():
        lines.append(f"{name}: {with_spread(of['per_sync'])} writes per sync")
        for stage, label in stages.items():
            bar = "#" * round(statistics.median(known(of[stage]) or [0]) / WAY_US_A_MARK)
            lines.append(f"{label:40}{with_spread(of[stage]) + ' µs':26}{bar[:WAY_MARKS_MAX]}")
    title = f"### Stages of a write at {CONNECTIONS} connections (mean times)"
    return [title, "\n".join(["```text", *lines, "```"])] if lines else []


# ---- targets


def targets(figures: Figures, options: argparse.Namespace, name: str) -> list[tuple[str, list[float], str, float]]:
    """What is wanted of one Coracle: the subject, its values, "at least", "at most" or "under", and the bound."""

    def ratio(kind: str, connections: int, other: str, quantity: str) -> list[float]:
        return figures.ratios(request_row(kind, connections), name, other, quantity)

    def of_put(kind: str, connections: int) -> tuple[str, list[float]]:
        base = "plain put" if (kind, connections) in CHECK_ROWS else "forwarded put" if "forwarded" in kind else "put"
        row, put = request_row(kind, connections), request_row(base, connections)
        return f"{row}, of PUT", divided(figures.rounds(row, name, "rate"), figures.rounds(put, name, "rate"))

    booking, busy = request_row("booking", CONNECTIONS), request_row("busy scan", 1)
    memory, overwrite, kills = memory_row(options.documents), overwrite_row(options), kills_row(options)
    peak_mb = [mib * 2**20 / 1e6 for mib in figures.rounds(overwrite, name, "peak_mib")]
    kills_ms = figures.rounds(kills, name, "failover_ms")
    tails = [figures.rounds(row, name, "p999_ms") for row in (DURING_SNAPSHOT, WITHOUT_SNAPSHOT)]
    time_of = "processor time of a {} at 64, leader, of the ceiling's".format
    return [
        ("writes at 256 connections, of the ceiling", ratio("write", 256, "ceiling", "rate"), "at least", 0.96),
        ("writes at 64 connections, of the ceiling", ratio("write", 64, "ceiling", "rate"), "at least", 0.92),
        ("writes at 256 connections, of Redis", ratio("write", 256, "Redis", "rate"), "at least", 1),
        *(
            (f"writes at {n}, of {other}", ratio("write", n, other, "rate") if name != other else [], "at least", 0.97)
            for other in list(options.coracles)[1:]
            for n in options.connections
        ),
        *((*of_put(*row), "at least", share) for row, share in (PATCH_ROWS | CHECK_ROWS).items() if share),
        ("conflicts between different rooms", [sum(n)] if (n := figures.rounds(booking, name, "refused")) else [],
         "at most", 0),
        ("checks refused beside steady writes", [sum(n)] if (n := figures.rounds(busy, name, "refused")) else [],
         "at most", 0),
        ("those writes, a second", figures.rounds(busy, name, "writes_beside"), "at least", 0.95 * BUSY_WRITES),
        (f"{CHANGES}, of etcd's time", figures.ratios(CHANGES, name, "etcd", "median_ms"), "at most", 0.7),
        *(
            (f"{row}, of {TCP}", figures.ratios(row, name, TCP, "mb"), "at least", 0.7)
            for row in distance_rows(options)
        ),
        (time_of("write"), ratio("write", 64, "ceiling", "leader_us"), "at most", 1.1),
        (time_of("stale read"), ratio("stale", 64, "ceiling", "leader_us"), "at most", 1.25),
        (time_of("linearizable read"), ratio("linearizable", 64, "ceiling", "leader_us"), "at most", 1.35),
        (f"{memory}, of Redis's memory", figures.ratios(memory, name, "Redis", "leader_mib"), "at most", 0.85),
        (f"{overwrite}: peak MB", peak_mb, "under", 30),
        ("import: documents a second", figures.rounds(IMPORT, name, "rate"), "at least", 200_000),
        (f"{kills}: median ms to the next write", kills_ms, "at most", 5),
        (f"the same, worst of {options.kills}", [max(kills_ms)] if kills_ms else [], "at most", 50),
        (f"p99.9 of writes during a snapshot of {options.documents:,}, of that without", divided(*tails), "at most", 3),
    ]


def verdict(values: list[float], relation: str, bound: float) -> str:
    if not known(values):
        return UNMEASURED
    median = statistics.median(known(values))
    is_met = {"at least": median >= bound, "at most": median <= bound, "under": median < bound}[relation]
    return with_spread(values) + ("" if is_met else ", missed")


def targets_section(figures: Figures, options: argparse.Namespace) -> list[str]:
    lines = []
    for of_each in zip(*(targets(figures, options, name) for name in options.coracles)):
        subject, _, relation, bound = of_each[0]
        if any(known(values) for _, values, _, _ in of_each):
            lines.append([subject, *(verdict(*target[1:]) for target in of_each), f"{relation} {bound:,g}"])
    return ["### Targets", table(["what", *options.coracles, "wanted"], lines)] if lines else []


# ---- the whole text


def hardware(folder: Path) -> str:
    """`folder` is on the file system that the servers used."""
    lines = Path("/proc/cpuinfo").read_text().splitlines()
    model = next((line.split(":")[1].strip() for line in lines if line.startswith("model name")), platform.machine())
    is_virtual = any(line.startswith("flags") and "hypervisor" in line.split() for line in lines)
    memory_gib = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    file_system = subprocess.check_output(["df", "--output=fstype", str(folder)], text=True).split()[-1]
    return (
        f"{len(os.sched_getaffinity(0))} {'virtual ' if is_virtual else ''}cores of {model}, "
        f"{memory_gib:.0f} GiB, {file_system}, Linux {'.'.join(platform.release().split('.')[:2])}"
    )


def text(figures: Figures, options: argparse.Namespace, versions: list[str], folder: Path) -> str:
    notes = [
        f"Measured on {', '.join([hardware(folder), *versions])}.",
        f"Rounds: {options.rounds}, with {options.seconds:g} s of load each. Figures are medians (lowest–highest).",
        "Ratios are taken within a round. The number after a request counts its connections.",
    ]
    names = {name for contestants in figures.rows.values() for name in contestants}
    if "Redis" in names:
        notes.append("Redis answers a write after its own sync, and does not wait for its replicas.")
    if "etcd" in names:
        notes.append("etcd is asked through its JSON gateway, which is slower than gRPC.")
    if figures.rounds(request_row("counter", CONNECTIONS), "etcd", "rate"):
        notes.append("etcd has no increment, so its counter is a conditional write; only successes are counted.")
    rates = {"rate": "per second", "median_ms": "median ms", "leader_us": "leader µs", "follower_us": "follower µs"}
    rate_ratios = {"rate": "rate: Coracle ÷ server", "leader_us": "leader µs: Coracle ÷ server"}
    memory = {"leader_mib": "leader MiB", "follower_mib": "follower MiB", "peak_mib": "peak MiB of any node"}
    tails = {"writes": "writes", "p50_ms": "median ms", "p999_ms": "p99.9 ms", "slowest_ms": "slowest ms"}
    return "\n\n".join([
        "\n".join(notes),
        *section(figures, "Rates, and processor time for each request", rates, rate_ratios),
        *way_section(figures),
        *section(figures, f"Links of {options.link_mbit} Mbit/s", {"mb": "MB a second"}, {"mb": "Coracle ÷ server"}),
        *section(figures, "Resident memory", memory, {"leader_mib": "leader MiB: Coracle ÷ server"}),
        *section(figures, f"Writes at {CONNECTIONS} connections to {options.documents:,} documents", tails, {}),
        *failover_section(figures),
    ])  # fmt: skip


# ---- the picture

PANELS = [
    ("Writes a second, 64 connections", "more", request_row("write", 64), "rate"),
    ("Writes a second, 256 connections", "more", request_row("write", 256), "rate"),
    ("Leader's µs a write, 64 connections", "less", request_row("write", 64), "leader_us"),
    ("Leader's µs a stale read, 64 connections", "less", request_row("stale", 64), "leader_us"),
    ("Leader's µs a linearizable read, 64 connections", "less", request_row("linearizable", 64), "leader_us"),
    ("Imported documents a second", "more", IMPORT, "rate"),
    ("MiB for a million documents", "less", memory_row(MILLION), "leader_mib"),
    ("ms from SIGKILL to the next write", "less", "SIGKILL", "failover_ms"),
]
PANEL_WIDTH, LABEL_WIDTH, BAR_WIDTH, LINE_HEIGHT, MARGIN = 430, 70, 270, 22, 20  # pixels

# The picture has its own background, since a page's theme may differ from the one that the browser reports.
STYLE = """
text { font: 13px system-ui, sans-serif; fill: #1f2328 } .title { font-weight: 600 } .note { fill: #59636e }
.back { fill: #ffffff } .ours { fill: #0969da } .other { fill: #afb8c1 } line { stroke: #1f2328 }
@media (prefers-color-scheme: dark) {
  text { fill: #e6edf3 } .note { fill: #9198a1 }
  .back { fill: #0d1117 } .ours { fill: #4493f8 } .other { fill: #59636e } line { stroke: #e6edf3 }
}
"""


def panel(title: str, better: str, bars: dict[str, list[float]], left: int, top: int) -> list[str]:
    scale = BAR_WIDTH / max(max(values) for values in bars.values())
    shapes = [
        f'<text x="{left}" y="{top + 14}"><tspan class="title">{escape(title)}</tspan>'
        f'<tspan class="note" dx="8">{"▲" if better == "more" else "▼"}</tspan></text>'
    ]
    for place, (name, values) in enumerate(bars.items(), 1):
        x, y = left + LABEL_WIDTH, top + place * LINE_HEIGHT
        low, high = x + min(values) * scale, x + max(values) * scale
        shapes += [
            f'<text x="{left}" y="{y + 13}">{escape(name)}</text>',
            f'<rect class="{"ours" if name == "Coracle" else "other"}" x="{x}" y="{y}" '
            f'width="{max(1, statistics.median(values) * scale):.1f}" height="16"/>',
            f'<line x1="{low:.1f}" x2="{high:.1f}" y1="{y + 8}" y2="{y + 8}"/>',
            f'<text x="{high + 6:.1f}" y="{y + 13}">{median_of(values)}</text>',
        ]
    return shapes


def picture(figures: Figures, folder: Path) -> str:
    """Bars in two columns of panels. Each panel has its own scale, which starts at zero."""
    panels = []
    for title, better, row, quantity in PANELS:
        bars = {name: known(figures.rounds(row, name, quantity)) for name in figures.rows.get(row, {})}
        if bars := {name: values for name, values in bars.items() if values}:
            panels.append((title, better, bars))
    shapes, top = [], MARGIN
    for pair in (panels[at:at + 2] for at in range(0, len(panels), 2)):
        for column, (title, better, bars) in enumerate(pair):
            shapes += panel(title, better, bars, MARGIN + column * PANEL_WIDTH, top)
        top += (2 + max(len(bars) for _, _, bars in pair)) * LINE_HEIGHT
    for note in (
        "▲ More is better. ▼ Less is better. A bar is the median, and its line spans the rounds.",
        "Redis does not wait for its replicas. etcd is asked through its JSON gateway.",
        f"All servers and the client share {hardware(folder)}.",
    ):
        shapes.append(f'<text class="note" x="{MARGIN}" y="{top + 10}">{escape(note)}</text>')
        top += LINE_HEIGHT
    width, height = 2 * PANEL_WIDTH + MARGIN, top + MARGIN // 2
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}">',
        "<title>Coracle beside other servers</title>",
        f"<style>{STYLE}</style>",
        f'<rect class="back" width="{width}" height="{height}" rx="6"/>',
        *shapes,
        "</svg>\n",
    ])  # fmt: skip


# ---- the page


def has_markers(page: Path) -> bool:
    return page.is_file() and END in page.read_text().partition(BEGIN)[2]


def write(page: Path, tables: str, drawing: str) -> None:
    before, _, rest = page.read_text().partition(BEGIN)
    after = rest.partition(END)[2]
    picture_file = PICTURE if page.resolve() == PAGE else page.with_name(PICTURE.name)
    image = f"![Bars for the main figures of the tables below]({os.path.relpath(picture_file, page.parent)})"
    picture_file.write_text(drawing)
    page.write_text(f"{before}{BEGIN}\n\n{image}\n\n{tables}\n\n{END}{after}")
