"""Reads the metrics of the manual and packaging/monitoring/, so that tests can compare them with real nodes."""

import json
import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
GUIDE = ROOT / "docs/monitoring.md"
PAGE = ROOT / "docs/reference/metrics.md"
RULES = ROOT / "packaging/monitoring/alerts.yml"
DASHBOARD = ROOT / "packaging/monitoring/dashboard.json"

NAME = re.compile(r"\b(?:coracle|process)_[a-z_]+")
LINE = re.compile(r'^([a-z_]+)(?:\{(.*)\})? (\S+)$')
LABEL = re.compile(r'([a-z_]+)="((?:[^"\\]|\\.)*)"')


def parse(text):
    """({name: type}, {(name, labels as a sorted tuple of pairs): value}) of an answer to GET /metrics."""
    types, values = {}, {}
    for line in text.splitlines():
        if line.startswith("# TYPE "):
            _, _, name, kind = line.split()
            assert name not in types, f"{name} comes twice"
            types[name] = kind
        elif not line.startswith("# HELP "):
            name, labels, value = LINE.match(line).groups()
            key = name, tuple(sorted(LABEL.findall(labels or "")))
            assert key not in values, f"{line} comes twice"
            values[key] = float(value)
    return types, values


def series(types):
    """All names that queries may use."""
    parts = ("_bucket", "_sum", "_count")
    return {name + part for name, kind in types.items() for part in (parts if kind == "histogram" else ("",))}


def documented():
    """The names in the tables."""
    return set(NAME.findall(PAGE.read_text()))


def configuration():
    """The whole prometheus.yml."""
    return re.search(r"^```yaml\n(.*?)^```", GUIDE.read_text(), re.MULTILINE | re.DOTALL).group(1)


def queries():
    """{where it stands: PromQL}, of the dashboard, with a value for each of its variables."""
    found = {}
    for panel in json.loads(DASHBOARD.read_text())["panels"]:
        for target in panel.get("targets", []):
            query = target["expr"].replace("$job", "coracle").replace("$instance", ".*")
            found[f"{panel['title']} {target['refId']}"] = query.replace("$__rate_interval", "1m")
    return found
